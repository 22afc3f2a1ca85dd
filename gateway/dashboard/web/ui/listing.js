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
 * Tabs that map labels to the values of one parameter of the address.
 * @type {(param: string, values: Record<string, string>) => Content}
 */
function tabs(param, values) {
  const current = route().params[param] ?? "";
  const links = Object.entries(values).map(([name, value]) =>
    h(
      "a",
      { href: linkWith({ [param]: value, after: "" }), "aria-current": value === current },
      name,
    ),
  );
  return links.length > 0 && h("div.tabs", {}, links);
}

/**
 * A text filter, and tabs for states and for sort orders.
 * @type {(label: string, states?: Record<string, string>, orders?: Record<string, string>, more?: Content) => VNode}
 */
export function filters(label, states = {}, orders = {}, more = undefined) {
  const { match = "" } = route().params;
  const search = h("input", {
    type: "search",
    placeholder: label,
    "aria-label": label,
    value: match,
    oninput: (event) => setParams({ match: event.target.value, after: "" }),
  });
  return h("div.toolbar", {}, search, tabs("state", states), tabs("order", orders), more);
}

/**
 * `none` is shown if there are no rows and no filter applies.
 * @template Row
 * @param {Loading<Page<Row>>} result
 * @param {{idOf: (row: Row) => string, columns: Columns<Row>, none: Content}} options
 */
export function listing(result, { idOf, columns, none }) {
  const filtered = Object.values(pageArgs()).some(Boolean) || route().params.group;
  const nothing = filtered ? empty("Nothing matches", "Change or clear the filter.") : none;
  return card(
    "",
    loaded(result, (page) => [
      page.items.length ? table(page.items, idOf, columns) : nothing,
      pager(page),
    ]),
  );
}
