// The writes that are pending when Chromium closes, reloads or leaves their page.

import assert from "node:assert/strict";

import { launchBrowser } from "../dashboard/fixture.mjs";
import { PATIENCE, scenario, until } from "./fixture.mjs";
import { serveSite } from "./site.mjs";

const origin = await serveSite();
const flags = () => ["--http-allowed-origins", origin];
const browser = await launchBrowser({ pageLifecycle: true });

/** The page has `agent` and `client`. Their errors outlive it in localStorage. */
async function openTab(swarm) {
  const page = await (await browser.newContext()).newPage();
  page.on("pageerror", (error) => swarm.errors.push(error));
  await page.goto(origin);
  const connect = async (given) => {
    localStorage.errors = "";
    const options = { ...given, onError: (error) => (localStorage.errors += error.message) };
    window.agent = await window.waggle.Agent.connect({ ...options, ttl: "1h" });
    window.client = new window.waggle.Client(options);
  };
  await page.evaluate(connect, { url: swarm.url, timeout: PATIENCE });
  return page;
}

function stored(swarm, key, value) {
  const client = swarm.client();
  return until(async () => (await client.get(key)) === value);
}

const errorsOf = (page) => page.evaluate(() => localStorage.errors);

const ENDINGS = {
  reloaded: (page) => page.reload(),
  left: (page) => page.goto(`${origin}/other`),
  closed: (page) => page.close({ runBeforeUnload: true }),
};

for (const [name, end] of Object.entries(ENDINGS))
  await scenario(
    `a page that is ${name} saves in its own handlers, and frees its claim`,
    async (swarm) => {
      const page = await openTab(swarm);
      await page.evaluate(async () => {
        const { agent, client } = window;
        await agent.claim("draft", { ttl: "1h" });
        addEventListener("pagehide", () => void agent.put("draft", "é".repeat(20_000)));
        addEventListener("pagehide", () => void client.incr("visits"));
        document.addEventListener("visibilitychange", () => void agent.put("hidden", true));
      });
      await end(page);
      await stored(swarm, "draft", "é".repeat(20_000));
      await stored(swarm, "hidden", true);
      await stored(swarm, "visits", 1);
      await (await swarm.agent("next")).hold("draft", () => {}, { wait: PATIENCE });
      if (name !== "closed") assert.equal(await errorsOf(page), "");
    },
    flags,
  );

await scenario(
  "the calls behind a request that never arrives are sent, in order",
  async (swarm) => {
    const page = await openTab(swarm);
    await page.evaluate(async () => void (window.notes = await window.agent.sharedText("notes")));
    const held = swarm.delay("put");
    await page.evaluate(() => void window.agent.put("draft", "first"));
    await held;
    await page.evaluate(() => {
      void window.agent.put("draft", "second");
      for (const letter of "abc") window.notes.insert(window.notes.value.length, letter);
    });
    await page.reload();
    await stored(swarm, "notes", "abc");
    assert.equal(await swarm.client().get("draft"), "second");
    assert.equal(await errorsOf(page), "");
  },
  flags,
);

await scenario(
  "both halves of a replacement are sent",
  async (swarm) => {
    await swarm.client().append("notes", { text: "old" });
    const page = await openTab(swarm);
    await page.evaluate(async () => void (window.notes = await window.agent.sharedText("notes")));
    const held = swarm.delay("insert");
    await page.evaluate(() => window.notes.set("new"));
    await held;
    await page.reload();
    await stored(swarm, "notes", "new");
    assert.equal(await errorsOf(page), "");
  },
  flags,
);

await scenario(
  "what cannot be sent is reported",
  async (swarm) => {
    const page = await openTab(swarm);
    const held = swarm.delay("incr");
    await page.evaluate(() => void window.agent.incr("visits"));
    await held;
    await page.evaluate(() => {
      for (const key of ["fits", "beyond"]) void window.agent.put(key, "x".repeat(40_000));
    });
    await page.reload();
    await stored(swarm, "fits", "x".repeat(40_000));
    assert.equal(await errorsOf(page), "the page closed with 1 unsent write: 'beyond'");

    const other = await openTab(swarm);
    const first = swarm.delay("put");
    await other.evaluate(() => [1, 2].forEach((value) => window.client.put("plan", value)));
    await first;
    await other.reload();
    await stored(swarm, "plan", 1);
    assert.equal(await errorsOf(other), "the page closed with 1 unsent write: 'plan'");
  },
  flags,
);

await scenario(
  "a page from the back/forward cache goes on, and repeats no write",
  async (swarm) => {
    const page = await openTab(swarm);
    await page.evaluate(async () => {
      const notes = (window.notes = await window.agent.sharedText("notes"));
      addEventListener("pagehide", () => {
        void window.agent.incr("visits");
        for (const letter of "abc") notes.insert(notes.value.length, letter);
      });
      addEventListener("pageshow", async () => {
        notes.insert(3, "d");
        await notes.saved();
        await window.client.put("errors", localStorage.errors);
      });
    });
    await page.goto(`${origin}/other`);
    await stored(swarm, "notes", "abc");
    await page.evaluate(() => void setTimeout(() => history.back()));
    await stored(swarm, "errors", "");
    assert.deepEqual(await swarm.client().getAll(), { errors: "", notes: "abcd", visits: 1 });
  },
  flags,
);

await scenario(
  "a page asks before it leaves with a write that it cannot send",
  async (swarm) => {
    const page = await openTab(swarm);
    await page.mouse.click(1, 1); // a browser asks only a user who has used the page
    await swarm.kill();
    await page.evaluate(() => void window.agent.put("draft", "kept"));
    await until(() => page.evaluate(() => !window.agent.online));
    const asked = page.waitForEvent("dialog");
    await page.evaluate(() => void setTimeout(() => location.reload()));
    await (await asked).dismiss();
    await swarm.serve();
    await stored(swarm, "draft", "kept");
    await page.close();
  },
  flags,
);

await browser.close();
