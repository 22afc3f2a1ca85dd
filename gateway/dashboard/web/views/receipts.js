// Receipts: the stored record of what each decision chose from.

import { h } from "../core/dom.js";
import { compact, valueText } from "../core/format.js";
import { ONCE, query } from "../core/queries.js";
import { linkTo, route, setParams } from "../core/route.js";
import { listing } from "../ui/listing.js";
import { explainRule } from "../ui/rules.js";
import { valueBlock } from "../ui/values.js";
import {
  agentLink,
  badge,
  card,
  empty,
  facts,
  itemLink,
  keyLink,
  loaded,
  muted,
  split,
  textForm,
  timeAgo,
} from "../ui/widgets.js";

// Receipts are read from the store.
const RECEIPT_POLLING = { every: 10_000 };
const HASH_DIGITS = 12;

/** @param {string} hash */
const shortHash = (hash) => h("code", { title: hash }, hash.slice(0, HASH_DIGITS));

/** @type {(input: ReceiptInput, receipt: Receipt) => VNode} */
function inputItem(input, { output, electorate }) {
  return h(
    "div.answer.stack",
    {},
    h(
      "div.heading",
      {},
      input.agent ? agentLink(input.agent) : muted("Unknown writer"),
      input.votes && electorate && muted(`${compact((100 * input.votes) / electorate)}% of votes`),
      input.ancestor ? badge("ancestor") : input.committed && badge("previous_value"),
      !input.ancestor && input.hash === output && badge("won"),
    ),
    input.type
      ? valueBlock(valueText(input))
      : muted(["The value is not shown. Its hash is ", shortHash(input.hash ?? ""), "."]),
  );
}

/** @param {Receipt} receipt */
function details(receipt) {
  const { round } = receipt;
  return card(
    `Receipt ${receipt.at}.${receipt.number}`,
    facts({
      Key: keyLink(receipt.key, receipt.version),
      Version: receipt.version,
      Decided: timeAgo(receipt.decided_at),
      In: round ? h("a", { href: linkTo("rounds", { id: round }) }, "a sync round") : "a write",
      Hash: shortHash(receipt.hash),
      "Previous hash": /[^0]/.test(receipt.previous) && shortHash(receipt.previous),
    }),
    h("p", {}, explainRule(receipt.rule)),
    receipt.inputs.map((input) => inputItem(input, receipt)),
  );
}

/** @type {Columns<ReceiptSummary>} */
const DECISION_COLUMNS = {
  Rule: (row) => row.rule,
  Decided: (row) => timeAgo(row.decided_ms),
};

/** @param {Loading<Page<ReceiptSummary>>} page */
const latestByKey = (page) =>
  listing(page, {
    idOf: (row) => row.key,
    columns: {
      Key: ({ key, receipt }) =>
        h("a.item", { href: linkTo("receipts", { key, id: receipt }) }, key),
      Receipts: (row) => row.count,
      "Latest rule": DECISION_COLUMNS.Rule,
      Decided: DECISION_COLUMNS.Decided,
    },
    none: empty("No receipts", "A receipt is stored when a rule decides between values."),
  });

/** @type {(key: string, page: Loading<Page<ReceiptSummary>>) => VNode} */
function receiptsOfKey(key, page) {
  const { id } = route().params;
  const list = listing(page, {
    idOf: (row) => row.receipt,
    columns: { Receipt: (row) => itemLink(row.receipt, row.receipt), ...DECISION_COLUMNS },
    none: empty("No receipts", "No rule has decided between values of this key."),
  });
  return split(list, id && loaded(query("receipt_show", { key, receipt: id }, ONCE), details));
}

export function receipts() {
  const { key, after } = route().params;
  const page = query("receipt_page", { key, after }, RECEIPT_POLLING);
  const search = textForm(
    (text) => setParams({ key: text, after: "", id: "" }),
    h("input", {
      key,
      name: "text",
      type: "search",
      placeholder: "A key's full name",
      "aria-label": "Find the receipts of a key",
    }),
    h("button", {}, "Find"),
  );
  const breadcrumbs = h(
    "div.tabs.path",
    {},
    h("a", { href: linkTo("receipts") }, "All keys"),
    key && h("a", { href: linkTo("receipts", { key }) }, key),
  );
  return [
    h("div.toolbar", {}, search, breadcrumbs),
    key ? receiptsOfKey(key, page) : latestByKey(page),
  ];
}
