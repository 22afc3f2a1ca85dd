// Uses the dashboard in Chromium against real coordinators.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import test from "node:test";

import { Fixture, launchBrowser } from "./fixture.mjs";

const SOURCE = process.env.WAGGLE_SOURCE;
const MARKUP = "<img>&amp;";
const POLICIES = `
[[policy]]
prefix = "plan"
strategy = "manual"
[[policy]]
prefix = "nest"
strategy = "quorum"
quorum = "60%"
coverage = "100%"
otherwise = "lww"`;

const browser = await launchBrowser();

function scenario(name, body) {
  return test(name, async () => {
    const page = await browser.newPage({ reducedMotion: "reduce" });
    const site = new Fixture(page);
    try {
      await body(site, page);
    } finally {
      await site.close();
    }
  });
}

async function disagree(agents, key, values) {
  for (const [index, agent] of agents.entries()) await agent("offer", { key, ...values[index] });
  await agents[0]("sync", { keys: [key], timeout: "60s" });
}

await scenario("the demo fills every view, accessibly in both themes", async (site, page) => {
  const demo = site.start(
    "python3",
    ["-B", join(SOURCE, "examples/dashboard_demo.py"), "--port", "0"],
    "SIGTERM",
  );
  [site.url] = /http:\/\/[^/]+/.exec(await demo.nextLine());
  const requested = new Set();
  page.on("request", (request) =>
    requested.add(/v1\/(.*?)\??$/.exec(decodeURIComponent(request.url()))?.[1]),
  );
  await site.open("overview");
  await site.sees(/[1-9].*commits/, ".legend");
  await site.sees(/\d.*p99/, ".legend");
  await site.sees("checks passed");
  await site.sees(/^Oldest open workFor /, ".notes");
  const benchmarked = Object.keys(
    JSON.parse(readFileSync(join(SOURCE, "bench/dashboard_requests.json"))),
  );
  const history = `${benchmarked.find((name) => name.startsWith("metrics"))}&history=true`;
  assert.deepEqual(requested, new Set([undefined, "whoami", history, ...benchmarked]));

  await site.click("button", "Stop refreshing");
  const views = {
    overview: "nest/site",
    agents: "guard-fay",
    rounds: "Started by",
    "keys?id=nectar/clover": "History",
    conflicts: "Take C",
    "tasks?id=repair-comb": "out of wax",
    claims: "reports/scout-ada",
    "proposals?id=move-00000": "Threshold",
    "presence?id=bee-02": "pollen",
    "agents?id=scout-ada": "Latest writes",
    "trees?tree=map&id=clover": "metres",
    schedules: "Next run",
  };
  for (const [address, text] of Object.entries(views)) {
    await site.open(address);
    await site.sees(text);
    await page.locator(".loading").first().waitFor({ state: "detached" });
    await site.checkAccessibility();
  }
});

await scenario(
  "empty views explain themselves, and an outage keeps the data",
  async (site, page) => {
    await site.serve();
    await site.open("overview");
    await site.sees("This swarm is empty");
    const ada = await site.agent("ada");
    const hints = {
      3: "No rounds",
      5: "No parked",
      6: "No unfinished",
      7: "No claims",
      8: "No proposals",
      9: "No entities",
      4: "No keys",
      t: "No trees",
      s: "No schedules",
      r: "No receipts",
    };
    for (const [shortcut, hint] of Object.entries(hints)) {
      await page.keyboard.press(shortcut);
      await site.sees(hint);
    }
    await ada("put", { key: "k", value: "before" });
    await site.open("keys");
    await site.sees("before", "td");
    await page.context().setOffline(true);
    await site.sees("did not answer", "[role=alert]");
    await site.sees("before", "td");
    await ada("put", { key: "k", value: "after" });
    await page.context().setOffline(false);
    await site.sees("after", "td");
    await site.sees("live", ".badge");
  },
);

await scenario(
  "keys are paged, searched and compared, and markup stays text",
  async (site, page) => {
    await site.serve();
    const agent = await site.agent(MARKUP);
    await agent("import", {
      records: Array.from({ length: 60 }, (_, n) => ({ key: `job/${100 + n}`, value: n })),
    });
    for (const value of ["same\nold", `same\n${MARKUP}`])
      await agent("put", { key: MARKUP, value });
    await site.open("keys");
    await site.click("link", MARKUP);
    await site.sees("old", "del");
    await site.sees(MARKUP, "ins");
    assert.equal(await page.locator("main img").count(), 0);

    await site.click("link", "job/");
    await site.click("link", "Next page");
    await site.sees("159", "td");
    assert.equal(await page.locator("tbody tr").count(), 10);
    await page.keyboard.press("/");
    await page.keyboard.type("*7\n");
    await page.getByRole("link", { name: "107" }).press("ArrowDown");
    await page.keyboard.press("Enter");
    await site.sees("job/117", "h2");

    await agent("delete", { key: MARKUP });
    await site.open(`keys?match=${encodeURIComponent(MARKUP)}`);
    await site.click("link", `Look for a deleted key named ${MARKUP}`);
    await site.click("link", "Search for versions before a deletion");
    await site.sees(MARKUP, "del");
  },
);

await scenario(
  "rounds are explained and conflicts are resolved without losing writes",
  async (site, page) => {
    await site.serve(POLICIES);
    const agents = [await site.agent("ada"), await site.agent("bob")];
    await disagree(agents, "nest", [
      { value: "oak", timestamp: "2020-01-02T00:00:00Z" },
      { value: "barn", timestamp: "2020-01-01T00:00:00Z" },
    ]);
    await site.open("rounds");
    await site.sees(/No value reached the quorum of 60%.*latest timestamp.*offer of ada/);
    await site.sees(/oak.*won.*ada/, ".answer");
    await site.sees(/barn.*bob/, ".answer");
    await site.click("link", "Receipts");
    await site.sees("Latest rule");
    await site.click("link", "nest");
    await site.sees(/ada.*won.*oak/, ".answer");
    await site.sees(/bob.*barn/, ".answer");
    await site.checkAccessibility();

    const [ada] = agents;
    await ada("put", { key: "plan1", value: "stay" });
    await disagree(agents, "plan1", [{ value: "north" }, { value: "south" }]);
    await ada("put", { key: "plan2", type: "json", base64: btoa('{"id":9007199254740993,"n":0}') });
    await disagree(agents, "plan2", [{ value: { n: 1 } }, { value: { n: 2 } }]);
    await site.open("conflicts");
    const takeBob = page.locator(".sides .card", { hasText: "south" }).getByRole("button");
    await takeBob.waitFor();
    await ada("put", { key: "plan1", value: "unseen" });
    await page.waitForResponse("**/conflict_page*"); // polling must not accept the new version
    await takeBob.click();
    await site.sees(/The key has changed since.*unseen/);
    assert.equal(site.stored("plan1"), "unseen");
    await takeBob.click();
    await site.sees("Resolved C1", "[role=status]");
    assert.equal(site.stored("plan1"), "south");

    await site.click("link", "plan2");
    await site.sees("Conflict C2");
    await page.getByText("Write a different value").click();
    const editor = page.getByLabel("New value");
    const edited = (await editor.inputValue()).replace('"n": 0', '"n": 3');
    await editor.fill("{");
    await site.click("button", "Resolve with this value");
    await site.sees("not JSON", "[role=status]");
    assert.equal(await editor.inputValue(), "{");
    await editor.fill(edited);
    await site.click("button", "Resolve with this value");
    await site.sees("No parked conflicts");
    assert.equal(site.stored("plan2"), '{"id":9007199254740993,"n":3}');
  },
);

await scenario("a choice applies only to the conflict that was chosen", async (site, page) => {
  await site.serve(POLICIES);
  const agents = [await site.agent("ada"), await site.agent("bob")];
  const park = async (key, ancestor, current, other) => {
    const { revision } = await agents[0]("put", { key, value: ancestor });
    await agents[1]("get", { key, at_least: revision });
    await agents[0]("put", { key, value: current });
    await agents[1]("offer", { key, value: other });
    await agents[1]("sync", { keys: [key], timeout: "60s" });
  };
  await park("plan1", "old", "north", "south");
  await park("plan2", "old", "a\r\nb\r\nc", "other");
  await park("plan3", { a: 1, b: 1 }, { a: 2, b: 1 }, { a: 1, b: 2 });
  const takeB = page.getByRole("button", { name: "Take B" });
  await site.open("conflicts");
  await site.sees("Conflict C1");
  await page.getByLabel("Filter by key").fill("plan2");
  await takeB.waitFor({ state: "detached" });
  await page.getByLabel("Filter by key").fill("");
  await takeB.click();
  await page.getByRole("link", { name: "plan1" }).first().waitFor({ state: "detached" });
  await page.waitForResponse("**/conflict_page*");
  assert.equal(await takeB.count(), 0);

  await site.click("link", "plan2");
  await page.getByText("Write a different value").click();
  await page.getByLabel("New value").fill("a\nB\nc");
  await site.click("button", "Resolve with this value");
  await site.sees("Resolved C2", "[role=status]");
  assert.equal(site.stored("plan2"), "a\r\nB\r\nc");

  await site.click("link", "plan3");
  await site.click("button", "Merge the sides");
  await site.sees("Resolved C3", "[role=status]");
  assert.equal(site.stored("plan3"), '{"a":2,"b":2}');
});

await scenario("tasks and maps follow the chosen swarm", async (site, page) => {
  await site.serve();
  const ada = await site.agent("ada", "--swarm", "fleet");
  await ada("task_add", { task_id: "dock", title: MARKUP });
  await ada("task_add", { task_id: "unload", title: "Empty the hold", after: ["dock"] });
  await ada("task_claim");
  await ada("task_fail", { task_id: "dock", retry: false, output: `no berth ${MARKUP}` });
  await site.open("tasks");
  await page.getByLabel("Swarm").selectOption("fleet");
  await site.sees(/dock.*unload/, "tbody");
  await site.click("link", "Newest first");
  await site.sees(/unload.*dock/, "tbody");
  await page.getByLabel("Filter by id or title").fill("EMPTY");
  await site.sees(/^unload(?!.*dock)/, "tbody");
  await page.getByLabel("Filter by id or title").fill("");
  await site.click("link", "dock");
  await site.sees(/ada.*failed.*Took/, ".attempt");
  await site.sees(`no berth ${MARKUP}`, ".attempt pre");
  await site.click("link", "unload");
  await site.sees(/Runs after.*dock.*dead/, ".card");
  await ada("task_cancel", { task_id: "unload" });
  await site.click("link", "dock");
  await site.click("button", "Retry");
  await site.sees("ready", ".badge");
  page.once("dialog", (dialog) => dialog.accept());
  await site.click("button", "Cancel task");
  await site.sees("cancelled", ".badge");

  await ada("presence_set", { space: "air", entity: "drone", position: [1, 2, 3] });
  await ada("presence_set", { space: "sea", entity: "ferry", lat: 54, lon: 111 });
  await site.click("link", "Presence");
  await site.sees("drone", ".map");
  await page.getByLabel("Space").selectOption("sea");
  await site.click("link", "ferry");
  await page.locator(".map").press("+");
  await ada("presence_set", { space: "sea", entity: "ferry", lat: 55, lon: 111 });
  await site.sees("0 in view");
  await site.click("button", "Fit");
  await site.sees("55.00000°, 111.00000°");
});

await scenario("a group is paused and resumed, and its task is changed", async (site, page) => {
  await site.serve();
  const ada = await site.agent("ada");
  const draft = { title: "greet", group: "mail", rate: "1/h" };
  await ada("task_add", { ...draft, task_id: "email:1" });
  await ada("task_add", { ...draft, task_id: "email:2", not_before: "1h" });
  await ada("task_claim", { ttl: "1h" });
  await site.open("tasks");
  await site.click("button", "Pause group");
  await site.sees(/mail.*paused.*1\/h/, "tbody");
  await site.checkAccessibility();
  await site.click("button", "Resume group");
  await site.sees(/mail.*throttled/, "tbody");
  await site.click("link", "email:2");
  page.once("dialog", (dialog) => dialog.accept("7"));
  await site.click("button", "Change priority");
  await site.sees(/Priority\s*7/);
  await site.click("button", "Start now");
  await site.sees("throttled", ".badge");
});

await scenario(
  "tasks are counted, filtered by group and retried, and a schedule is run",
  async (site, page) => {
    await site.serve();
    const ada = await site.agent("ada");
    for (const group of ["mail", "post"]) {
      await ada("task_add", { title: "greet", task_id: `${group}1`, group });
      await ada("task_claim", {});
      await ada("task_fail", { task_id: `${group}1`, retry: false });
    }
    await ada("task_add", { title: "train", task_id: "train", needs: ["gpu"] });
    await ada("task_claim", { can: ["gpu"] });
    await site.open("tasks");
    await site.sees(/Held 1.*Dead 2/, ".tabs");
    await site.sees(/ada.*busy.*gpu.*train/, "tbody");
    await page.getByLabel("Filter by group").fill("mail");
    await site.sees(/Held 0.*Dead 1/, ".tabs");
    await site.checkAccessibility();
    page.once("dialog", (dialog) => dialog.accept());
    await site.click("button", "Retry all dead");
    await site.sees(/Ready 1.*Dead 0/, ".tabs");
    await site.sees("back in the queue: 1", ".banner");
    assert.equal((await ada("task_show", { task_id: "post1" })).result.state, "dead");

    await ada("schedule_add", { name: "report", task: "report", cron: "@yearly" });
    await site.open("schedules");
    await site.click("button", "Run now");
    await site.sees("report-run", "section");
    await site.click("button", "Pause schedule");
    await site.sees(/Next run\s*paused/);
    await site.click("button", "Resume schedule");
    await site.sees("Pause schedule", "button");
  },
);

await scenario("a tree is shown with its cost, and is cancelled whole", async (site, page) => {
  await site.serve();
  const ada = await site.agent("ada");
  await ada("task_add", { title: "plan", task_id: "r", budget: 0.5 });
  await ada("task_add", { title: "publish", task_id: "publish", after_tree: ["r"] });
  const { token } = await ada("task_claim", {});
  for (const name of ["bees", "wasps"])
    await ada("task_spawn", { parent: "r", title: MARKUP, name, token, group: "api" });
  await ada("task_done", { task_id: "r" });
  await ada("task_claim", {});
  await ada("task_charge", { task_id: "r.bees", amount: 0.75 });
  await ada("task_fail", { task_id: "r.bees", why: "no answer", retry: false });
  await site.open("tasks?match=bees");
  await site.sees(/Waiting 0.*Dead 1/, ".tabs");
  await site.sees(/r.bees.*dead.*api.*no answer/, "tbody");
  await site.open("tasks?id=r");
  await site.sees(/0.75 of 0.5.*r.bees.*dead.*0.75.*r.wasps.*over budget/);
  await site.checkAccessibility();
  page.once("dialog", (dialog) => dialog.accept("2"));
  await site.click("button", "Change budget");
  await site.sees(/0.75 of 2.*r.wasps.*ready/);
  page.once("dialog", (dialog) => dialog.accept());
  await site.click("button", "Cancel task");
  await site.sees(/r.bees.*cancelled.*r.wasps.*cancelled/, "tbody");
  assert.equal((await ada("task_show", { task_id: "publish" })).result.state, "cancelled");
});

await scenario("failures and invisible characters are shown", async (site, page) => {
  await site.serve();
  const [ada, second] = [await site.agent("ada"), await site.agent("ada~2")];
  const disguised = "report\u202etxt.exe";
  await second("put", { key: disguised, value: "a\u200bb" });
  await second("claim", { pattern: "door" });
  const writes = [{ key: disguised, value: "new", if_version: 0 }];
  await ada("propose", { proposal_id: "p", title: disguised, electorate: ["ada"], writes });
  await ada("vote", { proposal_id: "p", vote: "for" });
  await site.open("proposals?id=p");
  await site.sees(/reportU\+202Etxt.exe.*approved.*writes failed/, "tr");
  await site.sees(/nothing was written.*reportU\+202E/, ".banner");
  assert.doesNotMatch(await page.content(), /\u202e/);

  await site.open("claims");
  await site.click("link", "ada~2");
  await site.sees(/ada~2.*healthy.*door/);
  await site.click("link", "reportU+202Etxt.exe");
  await site.sees("aU+200Bb", "pre");
  assert.doesNotMatch(await page.content(), /[\u202e\u200b]/);
});

await scenario("charts show an outage, and a crashed agent stays listed", async (site, page) => {
  await site.serve('[timing]\nheartbeat = "200ms"');
  (await site.agent("ada")).crash();
  await site.open("overview");
  await site.sees(/\d.*commits/, ".legend");
  await page.context().setOffline(true);
  await site.sees("no data", ".legend");
  await site.sees("–commits", ".legend");
  await page.context().setOffline(false);
  await site.open("agents?state=failed");
  await site.click("link", "ada");
  await site.sees(/disappeared without leaving.*failed/);
});

await scenario("charts start with the time before the page opened", async (site, page) => {
  await site.serve();
  const ada = await site.agent("ada");
  await ada("put", { key: "plan", value: "north" });
  await site.open("overview");
  await site.sees(/\d.*in$/, ".legend");
  await page.reload();
  // Nothing is written any more, so only the coordinator's samples have a commit.
  await page.getByRole("img", { name: /^Commits per second, peak (?!0$)/ }).waitFor();
});

await scenario("the overview says what is stuck, with links", async (site, page) => {
  await site.serve(POLICIES);
  const [ada, bob] = [await site.agent("ada"), await site.agent("bob")];
  await site.open("overview");
  await site.sees("No work is open");
  await ada("agent_describe", { status: MARKUP });
  await bob("message_send", { to: "ada", body: "hello" });
  await ada("task_add", { task_id: "train", title: "Train the model", retries: 0 });
  await ada("task_claim", {});
  await ada("task_fail", { task_id: "train" });
  await disagree([ada, bob], "plan", [{ value: "north" }, { value: "south" }]);
  await bob("claim", { pattern: MARKUP, ttl: "1h" });
  bob.crash();
  await site.sees(`waggle claim release '${MARKUP}' --token`, ".finding code");
  await site.checkAccessibility();
  const targets = {
    train: "Train the model",
    C1: "Take B",
    bob: "disappeared",
    [MARKUP]: "Holder",
  };
  for (const [link, text] of Object.entries(targets)) {
    await site.open("overview");
    await page.locator(".finding").getByRole("link", { name: link, exact: true }).first().click();
    await site.sees(text);
  }
  await site.open("agents");
  await site.sees(MARKUP, "td[data-label=Status]");
  await site.sees("1", "td[data-label=Unread]");
  await site.click("link", "ada");
  await site.sees("1 unread message");
});

await scenario("a relay is listed, and links to its agents", async (site, page) => {
  await site.serve("", "--accept-relays", "relay");
  await site.agent("direct");
  const addresses = ["--coordinator", site.endpoint, "--listen", "tcp://127.0.0.1:0"];
  const relay = site.start(process.env.WAGGLE_PROGRAM, ["relay", "--json", ...addresses]);
  site.endpoint = JSON.parse(await relay.nextLine()).endpoint;
  await site.agent("behind");
  // The page would wait 15 s before it asks for the relays again.
  const status = () => JSON.parse(site.run("status", "--json", "--coordinator", site.endpoint));
  for (let tries = 0; tries < 100 && !status().relays; tries++) await page.waitForTimeout(100);
  await site.open("agents");
  await site.sees(/^connected$/, "td[data-label=State]");
  await site.sees(site.endpoint, "td[data-label=Relay]");
  await page.locator("td[data-label=Address]").getByRole("link").click();
  await page.getByRole("link", { name: "direct", exact: true }).waitFor({ state: "detached" });
  await site.click("link", "behind");
  await site.sees(site.endpoint, "dd");
  relay.child.kill("SIGKILL");
  await site.open("agents");
  await site.sees("lost", "td[data-label=State]");
  await site.sees("–", "td[data-label='Agents in all swarms']");
});

await scenario("a round without a decided key shows what it asked for", async (site) => {
  await site.serve(POLICIES);
  const ada = await site.agent("ada");
  await ada("sync", { keys: ["nest/site"], min_offers: 2, timeout: "1s" });
  await site.open("rounds");
  await site.sees("no quorum", "td[data-label=Outcome]");
  await site.sees("nest/site", "td[data-label=Keys]");
});

await scenario("a token signs in and out, and the theme is remembered", async (site, page) => {
  const tokens = join(site.directory, "tokens");
  const token = site.run("token", "new", "operator", "--tokens", tokens);
  await site.serve("", "--http-tokens", tokens);
  await site.agent("ada");
  await site.open("agents");
  await page.getByLabel("Access token").fill("wrong");
  await site.click("button", "Sign in");
  await site.sees("did not accept");
  await site.checkAccessibility();
  await page.getByLabel("Access token").fill(token);
  await site.click("button", "Sign in");
  await site.sees(/ada.*member/, "tr");
  await page.getByLabel("Theme").selectOption("dark");
  await site.click("button", "Sign out operator");
  await site.sees("Sign in to Waggle");
  assert.equal(await page.evaluate("getComputedStyle(document.body).colorScheme"), "dark");
});

await browser.close();
