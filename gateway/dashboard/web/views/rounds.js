// Recent sync rounds: who answered what, and why a value won.

import { h } from "../core/dom.js";
import { duration, number, plural } from "../core/format.js";
import { ONCE, query } from "../core/queries.js";
import { linkTo, route, setParams } from "../core/route.js";
import { table } from "../ui/listing.js";
import { explainRule } from "../ui/rules.js";
import {
  badge,
  card,
  empty,
  facts,
  keyLink,
  loaded,
  meter,
  muted,
  split,
  timeAgo,
} from "../ui/widgets.js";

/** @type {Record<string, string>} */
const ANSWERS = {
  same: "Holds the current value",
  absent: "Has no value",
  behind: "No vote",
  differs: "Has a damaged replica",
  offer: "Offered a value; the key has since been deleted",
};

/** @param {DecidedKey} key */
function explain({ rule, winner, outcome }) {
  if (!rule)
    return outcome === "unchanged" ? "No agent offered anything new." : "No value was chosen.";
  return explainRule(rule) + (winner && ` The offer of ${winner} was taken.`);
}

/** @param {AgentSample} sample */
function agentNames({ count, names }) {
  return (
    names.join(", ") + (count > names.length ? ` and ${number(count - names.length)} more` : "")
  );
}

/** @type {(answer: Answer, expected: number) => VNode} */
function answerItem({ answer, agents, won, excerpt, offered_ms }, expected) {
  const value = excerpt === undefined ? h("span", {}, ANSWERS[answer]) : h("code", {}, excerpt);
  const time = offered_ms
    ? ` · offered ${new Date(offered_ms).toISOString().slice(11, -1)} UTC`
    : "";
  return h(
    "div.answer",
    {},
    h(
      "div.heading",
      {},
      value,
      won && badge("won"),
      h(
        "span.nowrap",
        {},
        `${agents.count} of ${expected}`,
        meter(agents.count / expected, won ? "good" : "plain"),
      ),
    ),
    muted(agentNames(agents) + time),
  );
}

/** @type {(key: DecidedKey, expected: number) => VNode} */
function decision(key, expected) {
  return card(
    "",
    h("div.heading", {}, h("h3", {}, keyLink(key.key, key.version)), badge(key.outcome)),
    h("p", {}, explain(key)),
    key.answers.map((answer) => answerItem(answer, expected)),
    key.omitted_answers > 0 &&
      muted(`${plural(key.omitted_answers, "less common answer")} not shown`),
    key.unused_offers.map(({ agent, text }) => h("p.banner.warn", {}, `${agent}: ${text}`)),
  );
}

/** @param {RoundDetail} round */
function details(round) {
  const omitted = round.key_count - round.keys.length;
  return [
    card(
      `${round.dry_run ? "Dry run" : "Round"} ${round.round}`,
      facts({
        Outcome: badge(round.outcome),
        Ended: timeAgo(round.ended_ms),
        Took: duration(round.elapsed_ms),
        "Started by": round.scheduled ? "a schedule" : "a request",
        "Decided without": agentNames(round.missing),
        Note: round.text,
      }),
    ),
    round.keys.map((key) => decision(key, round.expected)),
    omitted > 0 && muted(`${plural(omitted, "more key")} not shown; see waggle receipt ls.`),
  ];
}

/** @param {Round[]} list */
export function roundTable(list) {
  if (!list.length)
    return empty("No rounds yet", "A round asks every member for its state.", "waggle sync --all");
  return table(list, (row) => row.round, {
    Keys: ({ round, first_key, first_asked, key_count }) => [
      h(
        "a.item",
        { href: linkTo("rounds", { id: round }), "aria-current": round === route().params.id },
        first_key ?? first_asked ?? "No keys",
      ),
      key_count > 1 && muted(` +${number(key_count - 1)}`),
    ],
    Outcome: (row) => badge(row.outcome),
    Answers: (row) => `${row.answered} of ${row.expected}`,
    Ended: (row) => timeAgo(row.ended_ms),
  });
}

export function rounds() {
  const { id } = route().params;
  return loaded(query("round_list"), ({ rounds: list }) => {
    if (!id && list.length) setParams({ id: list[0].round });
    return split(
      card("", roundTable(list)),
      id && loaded(query("round_show", { round: id }, ONCE), details),
    );
  });
}
