// Claims that are held.

import { h } from "../core/dom.js";
import { duration } from "../core/format.js";
import { query } from "../core/queries.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { empty, timeAgo } from "../ui/widgets.js";

export function claims() {
  return [
    filters("Filter by pattern"),
    listing(query("claim_page", pageArgs(), { keep: true }), {
      idOf: (row) => row.pattern,
      columns: {
        Pattern: (row) => h("code", {}, row.pattern),
        Holder: (row) => row.holder,
        "Fencing token": (row) => row.token,
        "Time to live": (row) => duration(row.ttl_ms),
        Updated: (row) => timeAgo(row.since_ms),
      },
      none: empty(
        "No claims are held",
        "A claim gives exclusive write access to keys.",
        "waggle claim take 'route/*'",
      ),
    }),
  ];
}
