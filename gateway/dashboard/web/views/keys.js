// The key browser, with each key's value, history and diffs.

import { h } from "../core/dom.js";
import { valueText } from "../core/format.js";
import { ONCE, query, refreshQueries } from "../core/queries.js";
import { linkTo, linkWith, route, setParams } from "../core/route.js";
import { listing, pager, table } from "../ui/listing.js";
import { diffBlock, titledValue, valueBlock } from "../ui/values.js";
import {
  agentLink,
  card,
  empty,
  facts,
  itemLink,
  loaded,
  muted,
  split,
  textForm,
  timeAgo,
} from "../ui/widgets.js";

const HISTORY_PAGE = 8;

/** @param {string} prefix */
function breadcrumbs(prefix) {
  const folders = [...prefix.matchAll(/[^/]*\//g)].map(({ 0: name, index }) =>
    h("a", { href: linkTo("keys", { prefix: prefix.slice(0, index) + name }) }, name),
  );
  return h("div.tabs", {}, h("a", { href: linkTo("keys") }, "All keys"), folders);
}

/** @type {(prefix: string, match: string) => Content} */
function keyList(prefix, match) {
  const { after } = route().params;
  // A glob can scan every key, so it is not polled.
  const isGlob = /[*?]/.test(match);
  const args = isGlob ? { prefix, glob: match, after } : { prefix: prefix + match, after };
  const page = query("key_page", args, isGlob ? ONCE : {});
  if (match && !isGlob && !after && page.data?.items.length === 0) {
    const link = itemLink(prefix + match, `Look for a deleted key named ${prefix}${match}`);
    return card("", h("div.empty", {}, h("strong", {}, "Nothing matches"), link));
  }
  return listing(page, {
    idOf: (row) => row.key,
    columns: {
      Key: ({ key, type }) => {
        const name = key.slice(prefix.length) || key;
        return type === "folder"
          ? h("a.item.folder", { href: linkTo("keys", { prefix: key }) }, name)
          : itemLink(key, name);
      },
      Type: (row) => h("span.muted.nowrap", {}, row.type),
      Value: (row) => h("code.preview", {}, row.preview),
    },
    none: empty("No keys here", "Write one:", "waggle state put plan 'go north'"),
  });
}

/** @param {KeyRecord} record */
function currentValue(record) {
  if (!record.exists) return muted("This key does not exist. It may have been deleted.");
  return [
    facts({
      Type: record.type,
      Version: record.ephemeral ? "ephemeral" : record.version,
      Writer: record.writer && agentLink(record.writer),
      Written: record.committed_at && timeAgo(record.committed_at),
    }),
    valueBlock(valueText(record)),
    titledValue("Metadata", record.metadata),
  ];
}

/** @type {(key: string, version: number) => Content} */
function change(key, version) {
  const result = query("key_history", { key, version, limit: 1, values: true }, ONCE);
  return [
    h("h3", {}, `Changes in version ${version}`),
    loaded(result, ({ items: [item], before, after }) => {
      if (!item) return muted("This version is no longer kept.");
      const expired = item.parent_version > 0 && !before?.exists;
      return [
        expired && muted("The previous value is no longer kept."),
        diffBlock(valueText(before), valueText(after)),
      ];
    }),
  ];
}

/** @param {string} key */
function versions(key) {
  const { version, older, scan } = route().params;
  const args = {
    key,
    limit: HISTORY_PAGE,
    version: Number(older) || undefined,
    scan: Boolean(scan),
  };
  return loaded(query("key_history", args, scan || older ? ONCE : { every: 5000 }), (page) => {
    // The selection is fixed, so that a new write does not replace the diff being read.
    if (!version && page.items.length) setParams({ version: String(page.items[0].revision) });
    const list = table(page.items, (row) => String(row.revision), {
      Version: ({ revision }) =>
        h(
          "a.item",
          {
            href: linkWith({ version: String(revision) }),
            "aria-current": revision === Number(version),
          },
          revision,
        ),
      Change: (row) => [muted(`${row.op} by `), row.writer],
      When: (row) => timeAgo(row.time),
    });
    const listed = [
      page.items.length ? list : muted("No versions found."),
      pager(page, "older"),
      !page.next &&
        !scan &&
        h("a", { href: linkWith({ scan: "yes" }) }, "Search for versions before a deletion"),
    ];
    return h(
      "div.history",
      {},
      h("div.stack", {}, listed),
      version && h("div.stack", {}, change(key, Number(version))),
    );
  });
}

export function keys() {
  const { prefix = "", match = "", id } = route().params;
  const search = textForm(
    (text) => {
      setParams({ match: text, after: "" });
      refreshQueries();
    },
    h("input", {
      key: prefix,
      name: "text",
      type: "search",
      value: match,
      placeholder: "Prefix, or a glob like *north*",
      "aria-label": "Find keys",
    }),
    h("button", {}, "Find"),
  );
  return [
    h("div.toolbar", {}, search, breadcrumbs(prefix)),
    split(
      keyList(prefix, match),
      id && [
        card(
          id,
          loaded(query("get", { key: id }), currentValue),
          h("a", { href: linkTo("receipts", { key: id }) }, "Receipts of this key"),
        ),
        card("History", versions(id)),
      ],
    ),
  ];
}
