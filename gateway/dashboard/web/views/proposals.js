// Proposals and their votes.

import { h } from "../core/dom.js";
import { compact, roughDuration } from "../core/format.js";
import { query } from "../core/queries.js";
import { route } from "../core/route.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { titledValue } from "../ui/values.js";
import {
  badge,
  card,
  empty,
  facts,
  itemLink,
  loaded,
  meter,
  muted,
  split,
  timeAgo,
  toneOf,
} from "../ui/widgets.js";

/**
 * Groups the electorate by ballot, with each group's share of the weight.
 * @param {ProposalDetail} proposal
 */
function ballots({ electorate, votes }) {
  /** @param {string[]} agents */
  const weigh = (agents) => agents.reduce((sum, agent) => sum + (electorate[agent].weight ?? 1), 0);
  const voters = Object.keys(electorate);
  const groups = Map.groupBy(voters, (agent) =>
    Object.hasOwn(votes, agent) ? [votes[agent]].flat().join(", ") : "not voted",
  );
  const total = weigh(voters);
  const largestFirst = [...groups].sort(([, a], [, b]) => weigh(b) - weigh(a));
  return largestFirst.map(([ballot, agents]) => {
    const share = weigh(agents) / total;
    return h(
      "div.answer",
      {},
      h(
        "div.heading",
        {},
        h("strong", {}, ballot),
        h("span.nowrap", {}, `${compact(100 * share)}%`, meter(share, toneOf(ballot))),
      ),
      muted(agents.join(", ")),
    );
  });
}

/** @param {ProposalDetail} proposal */
function details(proposal) {
  const left = Math.max(0, proposal.opened_at + proposal.timeout_ms - Date.now());
  return card(
    proposal.title,
    facts({
      Id: proposal.id,
      State: badge(proposal.state),
      Proposer: proposal.by,
      Threshold: proposal.threshold && `${compact(100 * proposal.threshold)}%`,
      "Closes in": proposal.state === "open" && roughDuration(left),
      Chosen: proposal.chosen,
    }),
    ballots(proposal),
    titledValue("Body", proposal.body),
    titledValue("Writes on approval", proposal.writes),
  );
}

export function proposals() {
  const { id } = route().params;
  const list = listing(query("proposal_page", pageArgs(), { keep: true }), {
    idOf: (row) => row.id,
    columns: {
      Proposal: (row) => itemLink(row.id, row.title),
      State: (row) => badge(row.state),
      Opened: (row) => timeAgo(row.opened_at),
    },
    none: empty("No proposals", "Put one to a vote:", "waggle propose 'go north'"),
  });
  return [
    filters("Filter by id", { All: "", Open: "open", Closed: "closed" }),
    split(list, id && loaded(query("proposal_show", { proposal_id: id }), details)),
  ];
}
