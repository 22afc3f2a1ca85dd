// Proposals and their votes.

import { h } from "../core/dom.js";
import { compact, roughDuration } from "../core/format.js";
import { query } from "../core/queries.js";
import { route } from "../core/route.js";
import { filters, listing, pageArgs } from "../ui/listing.js";
import { titledValue } from "../ui/values.js";
import {
  agentLink,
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

/**
 * An approved proposal can still fail to make its writes.
 * @param {Proposal} proposal
 */
const outcome = ({ state, applied }) =>
  h("span.toolbar", {}, badge(state), applied === false && badge("writes_failed"));

/** @param {ProposalDetail} proposal */
function problems({ applied, not_applied, refused = {}, equivocators = {} }) {
  return [
    applied === false &&
      h("p.banner.bad", {}, h("strong", {}, "Approved, but nothing was written."), not_applied),
    Object.entries(refused).map(([agent, why]) =>
      h("p.banner.warn", {}, `The vote of ${agent} was not counted: ${why}`),
    ),
    Object.keys(equivocators).map((agent) =>
      h("p.banner.warn", {}, `${agent} signed two different votes, so neither counts.`),
    ),
  ];
}

/**
 * Once an option is chosen, only its writes join those of the proposal.
 * @param {ProposalDetail} proposal
 */
function writes({ state, applied, options = [], chosen, writes: common }) {
  const title = applied
    ? "Writes made"
    : state === "open"
      ? "Writes on approval"
      : "Writes not made";
  return [
    titledValue(title, common),
    options.map(
      (option) =>
        typeof option === "object" &&
        (chosen ?? option.name) === option.name &&
        titledValue(`${title}, for ${option.name}`, option.writes),
    ),
  ];
}

/** @param {ProposalDetail} proposal */
function details(proposal) {
  const left = Math.max(0, proposal.opened_at + proposal.timeout_ms - Date.now());
  return card(
    proposal.title,
    facts({
      Id: proposal.id,
      State: outcome(proposal),
      Proposer: agentLink(proposal.by),
      Threshold: proposal.threshold && `${compact(100 * proposal.threshold)}%`,
      "Closes in": proposal.state === "open" && roughDuration(left),
      Chosen: proposal.chosen,
    }),
    problems(proposal),
    ballots(proposal),
    titledValue("Body", proposal.body),
    titledValue("Depends on versions", proposal.depends_on),
    writes(proposal),
  );
}

export function proposals() {
  const { id } = route().params;
  const list = listing(query("proposal_page", pageArgs(), { keep: true }), {
    idOf: (row) => row.id,
    columns: {
      Proposal: (row) => itemLink(row.id, row.title),
      State: outcome,
      Opened: (row) => timeAgo(row.opened_at),
    },
    none: empty("No proposals", "Put one to a vote:", "waggle propose 'go north'"),
  });
  return [
    filters("Filter by id", { All: "", Open: "open", Closed: "closed" }),
    split(list, id && loaded(query("proposal_show", { proposal_id: id }), details)),
  ];
}
