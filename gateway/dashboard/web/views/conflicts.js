// Parked conflicts, with their sides next to each other.

import { withLineEndings } from "../core/diff.js";
import { h } from "../core/dom.js";
import { valueText, words } from "../core/format.js";
import { ONCE, query } from "../core/queries.js";
import { route, setParams } from "../core/route.js";
import { act, actionButton } from "../ui/actions.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { diffBlock, valueBlock } from "../ui/values.js";
import {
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

/** @typedef {(choice: {take: string} | {value: string}) => Promise<void>} Resolve */

/** @type {(side: Side, base: TypedValue, resolve: Resolve) => VNode} */
function sideCard(side, base, resolve) {
  const before = valueText(base.exists === false ? side : base);
  return h(
    "section.card",
    { key: side.side },
    h(
      "div.heading",
      {},
      h("h3", {}, side.side, side.agent && ` · ${side.agent}`),
      side.committed && badge("committed"),
    ),
    side.written_at && muted(["Written ", timeAgo(side.written_at)]),
    side.exists ? diffBlock(before, valueText(side)) : muted("No value"),
    actionButton(`Take ${side.side}`, () => resolve({ take: side.side }), true),
  );
}

/** @type {(conflict: Conflict, resolve: Resolve) => VNode} */
function otherChoices({ sides }, resolve) {
  // A new value gets the type of the committed side.
  const type = sides[0].type ?? "text";
  const editable = sides.find(
    (side) => side.type === type && ["text", "json"].includes(type) && side.value !== undefined,
  );
  const editor = h("textarea", { name: "text", rows: 8, spellcheck: "false" }, valueText(editable));
  return card(
    "",
    h(
      "div.toolbar",
      {},
      actionButton("Merge the sides", () => resolve({ take: "merged" })),
      actionButton("Dismiss and keep the current value", () => resolve({ take: "dismiss" })),
    ),
    editable &&
      h(
        "details",
        {},
        h("summary", {}, "Write a different value"),
        textForm(
          (value) => resolve({ value: withLineEndings(valueText(editable), value) }),
          h("label.field", {}, "New value", editor),
          h("button", {}, "Resolve with this value"),
        ),
      ),
  );
}

/** @type {(conflict: Conflict, current: KeyRecord) => Content} */
function details(conflict, current) {
  const { conflict: id, key, sides, ancestor } = conflict;
  const version = current.version ?? 0;
  const overwritten = version !== (sides[0].exists ? sides[0].version : 0);
  /** @type {Resolve} */
  const resolve = async (choice) => {
    // The write fails if the key no longer has the version on screen, or the sides have changed.
    const args = { conflict: id, if_version: version, if_state: conflict.state, ...choice };
    if (!(await act("conflict_resolve", args, `Resolved ${id} on ${key}.`))) return;
    if (route().params.id === id) setParams({ id: "", resolved: id });
  };
  return h(
    "div.stack",
    { key: id },
    card(
      `Conflict ${id}`,
      facts({
        Key: keyLink(key),
        Kind: words(conflict.kind),
        Parked: timeAgo(conflict.parked_at),
        "Compared with": ancestor ? "the common ancestor" : "side A",
      }),
      overwritten && [
        h(
          "p.banner.warn",
          {},
          "The key has changed since. Taking a side replaces this newer value:",
        ),
        valueBlock(current.exists ? valueText(current) : "(deleted)"),
      ],
    ),
    h(
      "div.sides",
      {},
      sides.map((side) => sideCard(side, ancestor ?? sides[0], resolve)),
    ),
    otherChoices(conflict, resolve),
  );
}

export function conflicts() {
  const { id, match, resolved } = route().params;
  const page = query("conflict_page", pageArgs(), { keep: Boolean(match) });
  const listed = page.data?.items.map((row) => row.conflict) ?? [];
  // After a resolution, opening the next conflict would put its buttons under the pointer.
  if (!id && !resolved && listed.length) setParams({ id: listed[0] });
  const list = listing(page, {
    idOf: (row) => row.conflict,
    columns: {
      Key: (row) => itemLink(row.conflict, row.key),
      Parked: (row) => timeAgo(row.parked_ms),
    },
    none: empty("No parked conflicts", "Conflicts wait here when a key's policy is manual."),
  });
  // Not polled: a choice must apply to the values that the user has read.
  const selected =
    id &&
    (!match || listed.includes(id)) &&
    loaded(query("conflict_show", { conflict: id }, ONCE), (conflict) =>
      loaded(query("get", { key: conflict.key }, ONCE), (current) => details(conflict, current)),
    );
  return [filters("Filter by key"), split(list, selected)];
}
