// The page's frame: navigation, the choice of swarm and the state of the connection.

import { token } from "./core/api.js";
import { h, mount, redraw } from "./core/dom.js";
import { compact } from "./core/format.js";
import { ONCE, paused, query, renderWithQueries, togglePaused } from "./core/queries.js";
import { linkTo, route } from "./core/route.js";
import { METRIC_NAMES, coordinatorSeries, swarmSeries } from "./core/series.js";
import { clearNotice, noticeArea } from "./ui/actions.js";
import { VIEW_KEYS, onShortcut } from "./ui/keyboard.js";
import { signIn, switchToken } from "./ui/sign_in.js";
import { applyTheme, themePicker } from "./ui/theme.js";
import { badge, card, empty, loaded, muted, select } from "./ui/widgets.js";
import { agentCount, agents } from "./views/agents.js";
import { claims } from "./views/claims.js";
import { conflicts } from "./views/conflicts.js";
import { keys } from "./views/keys.js";
import { overview } from "./views/overview.js";
import { presence } from "./views/presence.js";
import { proposals } from "./views/proposals.js";
import { receipts } from "./views/receipts.js";
import { rounds } from "./views/rounds.js";
import { schedules } from "./views/schedules.js";
import { tasks } from "./views/tasks.js";
import { trees } from "./views/trees.js";

/** @type {Map<string, (summary: Summary) => Content>} */
const VIEWS = new Map(
  Object.entries({
    overview,
    agents,
    rounds,
    keys,
    conflicts,
    tasks,
    claims,
    proposals,
    presence,
    trees,
    schedules,
    receipts,
  }),
);

/** @param {string} view */
const titleOf = (view) => (VIEWS.has(view) ? view[0].toUpperCase() + view.slice(1) : "Not found");

/** @param {Summary | undefined} summary */
function navigation(summary) {
  /** @type {Record<string, unknown>} */
  const counts = summary ? { ...summary, agents: agentCount(summary) } : {};
  const links = [...VIEWS.keys()].map((view, index) => {
    const count = Number(counts[view] ?? 0);
    const needsAttention =
      view === "conflicts" || (view === "agents" && count !== summary?.agents.healthy);
    return h(
      "a",
      {
        href: linkTo(view),
        "aria-current": view === route().view && "page",
        "aria-keyshortcuts": VIEW_KEYS[index],
      },
      titleOf(view),
      count > 0 && h(needsAttention ? "span.badge.warn" : "span.count", {}, compact(count)),
    );
  });
  return h("nav", { "aria-label": "Views" }, links);
}

/** @type {(identity?: Replies["whoami"], summary?: Summary) => VNode} */
function sidebar(identity, summary) {
  const signOut = h(
    "button",
    { onclick: () => switchToken("") },
    `Sign out ${identity?.agent ?? ""}`,
  );
  return h(
    "header",
    {},
    h("button.skip", { onclick: () => document.querySelector("main")?.focus() }, "Skip to content"),
    h(
      "div.brand",
      {},
      h("img", { src: "icon.svg", alt: "", width: 28, height: 28 }),
      "Waggle",
      muted(identity?.version),
    ),
    navigation(summary),
    h("div.settings", {}, themePicker(), token() && signOut),
  );
}

/** @type {(swarm: string | undefined, connection: string) => VNode} */
function topBar(swarm, connection) {
  const status = query("coordinator_status", {}, { every: 15_000 });
  const names = status.data?.swarms.map((info) => info.swarm) ?? [];
  return h(
    "div.heading",
    {},
    h("h1", {}, titleOf(route().view)),
    badge(connection),
    swarm &&
      select("Swarm", names, swarm, (name) =>
        location.assign(linkTo(route().view, { swarm: name })),
      ),
    h("button", { onclick: togglePaused }, paused ? "Resume refreshing" : "Stop refreshing"),
  );
}

/** @param {Loading<Summary>} summary */
function connectionState({ data, error }) {
  if (error?.transient) return "disconnected";
  if (paused) return "not_refreshing";
  return data || error ? "live" : "connecting";
}

/** @param {Loading<Summary>} summary */
function content(summary) {
  const view = VIEWS.get(route().view);
  if (!view) return empty("There is no such page", "Choose one from the menu.");
  if (summary.error?.status !== 404) return loaded(summary, view);
  return card(
    "",
    empty(
      "This swarm is empty",
      "Choose another swarm, or start this one with an agent or a write.",
      "waggle state put plan 'go north'",
    ),
  );
}

/** @param {Failure} error */
function outageBanner(error) {
  return h(
    "p.banner.bad",
    { role: "alert" },
    h("strong", {}, error.message),
    "Retrying. The data shown may be out of date.",
  );
}

function app() {
  const { view, params } = route();
  document.title = `${titleOf(view)} · Waggle`;
  const summary = query("swarm_summary");
  if (summary.error?.status === 401) return signIn();
  const identity = query("whoami", {}, ONCE).data;
  // Sampled in every view, so that the charts have no gap when the user returns to them.
  swarmSeries.add(summary);
  coordinatorSeries.add(query("metrics", { names: METRIC_NAMES }));
  swarmSeries.prepend(query("swarm_summary", { history: true }, ONCE));
  coordinatorSeries.prepend(query("metrics", { names: METRIC_NAMES, history: true }, ONCE));
  return [
    sidebar(identity, summary.data),
    h(
      "main.stack",
      { tabindex: -1 },
      topBar(params.swarm ?? identity?.swarm, connectionState(summary)),
      summary.error?.transient && outageBanner(summary.error),
      h("div.stack", { key: view, "data-view": view }, content(summary)),
      noticeArea(),
    ),
  ];
}

let shown = route();

function onNavigation() {
  const { view, params } = route();
  // An agent or a task replaces its list. Other items open next to theirs.
  const paging = [
    "after",
    "tree",
    "under",
    "key",
    ...(/^(agents|tasks)$/.test(view) ? ["id"] : []),
  ];
  if (view !== shown.view || paging.some((name) => params[name] !== shown.params[name]))
    scrollTo(0, 0);
  else if (params.id !== shown.params.id)
    requestAnimationFrame(() =>
      document.querySelector(".details h2")?.scrollIntoView({ block: "nearest" }),
    );
  shown = route();
  clearNotice();
}

applyTheme();
addEventListener("hashchange", onNavigation);
addEventListener("keydown", (event) => onShortcut(event, [...VIEWS.keys()]));
document.addEventListener("visibilitychange", redraw);
mount(/** @type {Element} */ (document.getElementById("app")), () => renderWithQueries(app));
