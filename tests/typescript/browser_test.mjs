// The package in Chromium, on a page whose origin differs from the coordinator's.

import assert from "node:assert/strict";

import { launchBrowser } from "../dashboard/fixture.mjs";
import { PATIENCE, scenario, until } from "./fixture.mjs";
import { serveSite } from "./site.mjs";

const [allowed, foreign] = [await serveSite(), await serveSite()];
const flags = () => ["--http-allowed-origins", allowed];
const browser = await launchBrowser();
const profile = await browser.newContext();

async function openTab(swarm, origin = allowed) {
  const page = await profile.newPage();
  page.on("pageerror", (error) => swarm.errors.push(error));
  await page.goto(origin);
  return page;
}

await scenario(
  "a page is a full agent, and survives a kill of the coordinator",
  async (swarm) => {
    const page = await openTab(swarm);
    const options = { url: swarm.url, id: "page", timeout: PATIENCE };
    await page.evaluate(async (given) => {
      window.agent = await window.waggle.Agent.connect({
        ...given,
        onStateRequest: () => [{ key: "pages", value: 2, crdt: "counter" }],
        onProposal: () => true,
      });
      window.copy = await window.agent.localCopy();
    }, options);
    await swarm.restart();
    await page.evaluate(() => window.agent.incr("visits", 2n ** 60n + 1n));

    const node = await swarm.agent("node", { onProposal: () => true });
    assert.equal(await node.get("visits"), 2n ** 60n + 1n);
    await node.offer("pages", 40, { crdt: "counter" });
    await node.sync(["pages"], { timeout: PATIENCE });
    const { id } = await node.propose("go on", { threshold: "unanimous" });
    assert.deepEqual((await node.decision(id)).votes, { node: "for", page: "for" });
    await page.waitForFunction(() => window.copy.get("pages") === 42);

    await page.evaluate(() => window.agent.claim("plan", { ttl: "1h" }));
    await page.goto("about:blank");
    // Without the page's farewell, its membership would last 30 s.
    await until(() => swarm.requests.some(({ method }) => method === "DELETE"));
    await node.hold("plan", () => {}, { wait: PATIENCE });
    await page.close();
  },
  flags,
);

await scenario(
  "a write applies once although the browser repeats its request after a restart",
  async (swarm) => {
    const page = await openTab(swarm);
    const connect = async (options) => {
      window.agent = await window.waggle.Agent.connect(options);
      await window.agent.put("visits", 0); // it repeats a request only on a reused connection
    };
    await page.evaluate(connect, { url: swarm.url, timeout: PATIENCE });
    swarm.loseAnswerTo("incr", () => swarm.restart());
    const outcome = await page.evaluate(() => window.agent.incr("visits").then(({ code }) => code));
    assert.deepEqual([outcome, await swarm.client().get("visits")], ["committed", 1]);
    await page.close();
  },
  flags,
);

await scenario(
  "the async functions of a page lose no conditional increment",
  async (swarm) => {
    const page = await openTab(swarm);
    const count = async (options) => {
      const agent = await window.waggle.Agent.connect(options);
      const add = async () => {
        for (;;) {
          const number = (await agent.get("count")) ?? 0;
          try {
            return await agent.put("count", number + 1, { if_unchanged: true });
          } catch (error) {
            if (!(error instanceof window.waggle.Conflict)) throw error;
          }
        }
      };
      await Promise.all(Array.from({ length: 20 }, add));
    };
    await page.evaluate(count, { url: swarm.url, timeout: PATIENCE });
    assert.equal(await swarm.client().get("count"), 20);
    await page.close();
  },
  flags,
);

await scenario(
  "more streams and waits than six connections, in two tabs, block nothing",
  async (swarm) => {
    const tabs = [await openTab(swarm), await openTab(swarm)];
    const connect = async (options) => {
      window.agent = await window.waggle.Agent.connect(options);
      const copies = Array.from({ length: 4 }, () => window.agent.localCopy("total"));
      window.copies = await Promise.all(copies);
    };
    const count = async (wait) => {
      const { agent } = window;
      const add = async () => agent.put("total", ((await agent.get("total")) ?? 0) + 1);
      await Promise.all(Array.from({ length: 4 }, () => agent.hold("total", add, { wait })));
    };
    for (const tab of tabs)
      await tab.evaluate(connect, { url: swarm.directUrl, timeout: PATIENCE });
    await Promise.all(tabs.map((tab) => tab.evaluate(count, PATIENCE)));
    for (const tab of tabs) {
      const complete = () => window.copies.every((copy) => copy.get("total") === 8);
      await tab.waitForFunction(complete, null, { polling: 50 });
      await tab.close();
    }
  },
  flags,
);

await scenario(
  "eight tabs write while they wait, and keep their places in a queue",
  async (swarm) => {
    const node = await swarm.agent("node");
    const start = async (options) => {
      const agent = await window.waggle.Agent.connect(options);
      await agent.localCopy();
      const client = new window.waggle.Client(options);
      window.waits = Promise.all([
        agent.messageReceive({ wait: "10m" }),
        client.taskWait("job"),
        agent.hold("order", () => agent.append("order", { elements: [agent.id] }), { wait: "10m" }),
      ]);
      await agent.incr("tabs");
    };
    await node.taskAdd("job", { task_id: "job" });
    await node.claim("order");
    const tabs = new Map();
    for (const id of "abcdefgh") {
      tabs.set(id, await openTab(swarm));
      await tabs.get(id).evaluate(start, { url: swarm.directUrl, id, timeout: PATIENCE });
      await until(async () => (await node.claimList()).waiters?.length === tabs.size);
    }
    await node.claimRelease("order");
    await node.nextTask(() => {});
    for (const id of tabs.keys()) await node.messageSend(id, "go");
    for (const tab of tabs.values()) await tab.evaluate(() => window.waits);
    assert.deepEqual(await node.getAll(), { order: [...tabs.keys()], tabs: 8 });
    for (const tab of tabs.values()) await tab.close();
  },
  flags,
);

await scenario(
  "a page of another origin changes nothing, and is told why",
  async (swarm) => {
    const page = await openTab(swarm, foreign);
    const put = (url) => new window.waggle.Client({ url, timeout: "1s" }).put("plan", 1);
    await assert.rejects(page.evaluate(put, swarm.directUrl), /--http-allowed-origins/);
    assert.equal(await swarm.client().get("plan"), undefined);
    await page.close();
  },
  flags,
);

await scenario(
  "an offline page opens its saved copy, and is told that it is offline",
  async (swarm) => {
    const page = await openTab(swarm);
    await swarm.client().put("plan", "north");
    const saved = (await swarm.client().localCopy()).save();
    await swarm.client().put("plan", "south");
    await profile.setOffline(true);
    await page.waitForFunction(() => !navigator.onLine);
    const open = async ({ url, text }) => {
      window.client = new window.waggle.Client({ url, timeout: "1s" });
      window.copy = await window.client.localCopy("*", { saved: text });
      return window.copy.get("plan");
    };
    assert.equal(await page.evaluate(open, { url: swarm.directUrl, text: saved }), "north");
    const message = await page.evaluate(() => window.client.get("plan").catch(String));
    assert.match(message, /this device is offline$/);
    await profile.setOffline(false);
    await page.waitForFunction(() => window.copy.get("plan") === "south");
    await page.close();
  },
  flags,
);

await scenario(
  "a page uploads a large value in parts",
  async (swarm) => {
    const page = await openTab(swarm);
    const put = (options) => new window.waggle.Client(options).put("large", "é".repeat(200_000));
    await page.evaluate(put, { url: swarm.directUrl, timeout: PATIENCE });
    assert.equal(await swarm.client().get("large"), "é".repeat(200_000));
    await page.close();
  },
  flags,
);

await browser.close();
