// Claims that are held.

import { h } from "../core/dom.js";
import { duration } from "../core/format.js";
import { query } from "../core/queries.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { agentLink, empty, taskLink, timeAgo } from "../ui/widgets.js";

/** @type {Columns<Claim>} */
export const CLAIM_COLUMNS = {
  Pattern: ({ pattern }) =>
    h(
      "code.name",
      {},
      pattern.startsWith("~task/") ? taskLink(pattern.slice("~task/".length), pattern) : pattern,
    ),
  "Fencing token": (row) => h("span.nowrap", {}, row.token),
  "Time to live": (row) => duration(row.ttl_ms),
  Updated: (row) => timeAgo(row.since_ms),
};

export function claims() {
  const { Pattern, ...terms } = CLAIM_COLUMNS;
  return [
    filters("Filter by pattern"),
    listing(query("claim_page", pageArgs(), { keep: true }), {
      idOf: (row) => row.pattern,
      columns: { Pattern, Holder: (row) => agentLink(row.agent, row.holder), ...terms },
      none: empty(
        "No claims are held",
        "A claim gives exclusive write access to keys.",
        "waggle claim take 'route/*'",
      ),
    }),
  ];
}
