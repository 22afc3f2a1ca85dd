// Tables with server-side filters and paging.

import { h } from "../core/dom.js";
import { linkWith, route, setParams } from "../core/route.js";
import { card, empty, loaded } from "./widgets.js";

/** @type {<Row>(rows: Row[], idOf: (row: Row) => string, columns: Columns<Row>) => VNode} */
export function table(rows, idOf, columns) {
  const headings = Object.keys(columns).map((name) => h("th", { scope: "col" }, name));
  const cells = Object.entries(columns);
  const body = rows.map((row) =>
    h(
      "tr",
      { key: idOf(row) },
      cells.map(([name, cell]) => h("td", { "data-label": name }, cell(row))),
    ),
  );
  return h("table", {}, h("thead", {}, h("tr", {}, headings)), h("tbody", {}, body));
}

/**
 * Each page is an entry in the browser's history, so Back returns to the previous one.
 * @type {(page: Page<unknown>, param?: string) => Content}
 */
export function pager({ next }, param = "after") {
  const first =
    route().params[param] &&
    h("a.button", { key: "first", href: linkWith({ [param]: "" }) }, "First page");
  const more =
    next && h("a.button", { key: "next", href: linkWith({ [param]: String(next) }) }, "Next page");
  return (first || more) && h("div.pager", {}, first, more);
}

/** The arguments of a paged operation for the current address. */
export function pageArgs() {
  const { match, state, after } = route().params;
  return { match, state, after };
}

/**
 * A text filter, and tabs that map labels to states.
 * @type {(label: string, states?: Record<string, string>) => VNode}
 */
export function filters(label, states = {}) {
  const { match = "", state = "" } = route().params;
  const tabs = Object.entries(states).map(([name, value]) =>
    h("a", { href: linkWith({ state: value, after: "" }), "aria-current": value === state }, name),
  );
  const search = h("input", {
    type: "search",
    placeholder: label,
    "aria-label": label,
    value: match,
    oninput: (event) => setParams({ match: event.target.value, after: "" }),
  });
  return h("div.toolbar", {}, search, tabs.length > 0 && h("div.tabs", {}, tabs));
}

/**
 * `none` is shown if there are no rows and no filter applies.
 * @template Row
 * @param {Loading<Page<Row>>} result
 * @param {{idOf: (row: Row) => string, columns: Columns<Row>, none: Content}} options
 */
export function listing(result, { idOf, columns, none }) {
  const filtered = Object.values(pageArgs()).some(Boolean);
  const nothing = filtered ? empty("Nothing matches", "Change or clear the filter.") : none;
  return card(
    "",
    loaded(result, (page) => [
      page.items.length ? table(page.items, idOf, columns) : nothing,
      pager(page),
    ]),
  );
}
