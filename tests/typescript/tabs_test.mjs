// Pages with a storage in Chromium. The argument is the number of reloads under faults.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";

import { launchBrowser } from "../dashboard/fixture.mjs";
import { scenario, seeded, until } from "./fixture.mjs";
import { serveSite } from "./site.mjs";

const RELOADS = Number(process.argv[2] ?? 9);
const example = (name) =>
  readFile(new URL(`${name}.html`, import.meta.url), "utf8").then(serveSite);
const origins = await Promise.all([serveSite(), example("checklist"), example("shared_text")]);
const [plain, checklist, sharedText] = origins;
const flags = () => ["--http-allowed-origins", origins.join(",")];
const browser = await launchBrowser();

async function openTab(swarm, context, origin) {
  const page = await context.newPage();
  page.on("pageerror", (error) => swarm.errors.push(error));
  await page.goto(`${origin}/?url=${swarm.url}`);
  return page;
}

/** Gives the page `agent` and `copy`. */
function connect(swarm, page) {
  const start = async (url) => {
    const onError = (error) => (localStorage.errors += `${error.message}\n`);
    localStorage.errors ??= "";
    window.agent = await window.waggle.Agent.connect({ url, id: "ada", storage: "app", onError });
    window.copy = await window.agent.localCopy();
  };
  return page.evaluate(start, swarm.url);
}

function inContext(name, body) {
  const run = async (swarm) => {
    await using context = await browser.newContext();
    await body(swarm, context);
  };
  return scenario(name, run, flags, 1 + RELOADS / 20);
}

const shows = (page, selector, text) =>
  until(async () => (await page.textContent(selector)) === text);

await inContext(
  "each stored write applies once, through reloads, cuts and kills",
  async (swarm, context) => {
    const [random, stored] = [seeded(1), []];
    const pages = await Promise.all([0, 1, 2].map(() => openTab(swarm, context, plain)));
    const write = async ([tab, numbers]) => {
      const writes = numbers.map((number) => {
        void window.agent.incr("total");
        return window.agent.append(`log/${tab}`, { elements: [`${number}`] });
      });
      await writes[1].stored; // the third may or may not be stored
      return window.copy.get(`log/${tab}`);
    };
    const use = async (tab) => {
      let handedOver = 0;
      for (let turn = 0; turn < RELOADS / pages.length; turn++) {
        const numbers = [0, 1, 2].map((one) => 3 * turn + one);
        const shown = await pages[tab].evaluate(write, [tab, numbers]);
        stored[tab] = [...(stored[tab] ?? []), ...numbers.slice(0, 2).map(String)];
        assert.deepEqual(
          stored[tab].slice(handedOver).filter((one) => !shown.includes(one)),
          [],
        );
        assert.equal(new Set(shown).size, shown.length);
        await sleep(random(2) * random(100));
        const leftAt = Date.now();
        await pages[tab].reload();
        await connect(swarm, pages[tab]);
        // After that long, another tab sends its writes, and they show once they have committed.
        if (Date.now() - leftAt > 5_000) handedOver = stored[tab].length;
      }
    };
    await Promise.all(pages.map((page) => connect(swarm, page)));
    let isDone = false;
    const disturb = async () => {
      while (!isDone) {
        await sleep(random(1_500));
        if (random(2)) await swarm.restart();
        else await (swarm.disconnect(), sleep(random(1_500)));
        swarm.offline = false;
      }
    };
    const used = Promise.all(pages.map((_, tab) => use(tab))).finally(() => (isDone = true));
    await Promise.all([used, disturb()]);

    // The remaining tab sends what the others have left.
    await Promise.all(pages.slice(1).map((page) => page.close()));
    const client = swarm.client();
    const isComplete = async (tab) =>
      (await client.get(`log/${tab}`))?.includes(stored[tab].at(-1));
    for (const tab of pages.keys()) await until(() => isComplete(tab));
    await until(() => pages[0].evaluate(() => window.agent.pending === 0));
    const { total, ...logs } = await client.getAll();
    for (const [tab, log] of Object.values(logs).entries()) {
      assert.deepEqual(
        log,
        [...new Set(log)].sort((a, b) => a - b),
      );
      assert.deepEqual(
        stored[tab].filter((one) => !log.includes(one)),
        [],
      );
    }
    assert.equal(total, Object.values(logs).flat().length);
    await until(() => pages[0].evaluate((all) => window.copy.get("total") === all, total));
    assert.equal(await pages[0].evaluate(() => localStorage.errors), "");
  },
);

await inContext("an open tab sends the writes of one that has closed", async (swarm, context) => {
  const [stays, closes] = [
    await openTab(swarm, context, plain),
    await openTab(swarm, context, plain),
  ];
  swarm.disconnect();
  await connect(swarm, stays);
  await connect(swarm, closes);
  await closes.evaluate(() => window.agent.incr("visits", 5).stored);
  await closes.close();
  swarm.offline = false;
  await until(() => stays.evaluate(() => window.copy.get("visits") === 5));
});

await inContext("a write survives a dropped connection to IndexedDB", async (swarm, context) => {
  const page = await openTab(swarm, context, plain);
  await connect(swarm, page);
  const write = (failures) => {
    const { transaction } = IDBDatabase.prototype;
    IDBDatabase.prototype.transaction = function (...args) {
      if (args[1] === "readwrite" && failures-- > 0) this.close();
      return transaction.apply(this, args);
    };
    return window.agent.incr("visits").then(
      ({ code }) => code,
      ({ reason }) => reason,
    );
  };
  await page.evaluate(() => window.agent.waitStored());
  assert.deepEqual(
    [await page.evaluate(write, 1), await page.evaluate(write, 100)],
    ["committed", "storage"],
  );
  assert.equal(await swarm.client().get("visits"), 1);
});

await inContext("the checklist works offline", async (swarm, context) => {
  const page = await openTab(swarm, context, checklist);
  const add = async (title) => {
    await page.getByLabel("New item").fill(title);
    await page.keyboard.press("Enter");
  };
  await add("<b>roof</b>");
  await shows(page, "[role=status]", "online, 0 pending");
  await until(async () => Object.keys(await swarm.client().getAll()).length === 1);
  await swarm.kill();
  await add("walls");
  await page.getByLabel("<b>roof</b>").check();
  await page.reload();
  await shows(page, "[role=status]", "offline, 2 pending");
  assert.deepEqual(await page.locator("#items label").allTextContents(), ["<b>roof</b>", "walls"]);
  assert(await page.getByLabel("<b>roof</b>").isChecked());
  await swarm.serve();
  await shows(page, "[role=status]", "online, 0 pending");
  assert.deepEqual(Object.values(await swarm.client().getAll()), [
    { title: "<b>roof</b>", done: true },
    { title: "walls", done: false },
  ]);

  await swarm.client().claim("item/*");
  await add("door");
  await page.getByText("Dismiss").click();
  await shows(page, "#refused", "");
  assert.equal(await page.locator("#items li").count(), 2);
  await shows(page, "[role=alert]", "");
});

await inContext("the shared text opens while the coordinator is down", async (swarm, context) => {
  await swarm.client().append("notes", { text: "hello" });
  const page = await openTab(swarm, context, sharedText);
  const has = (text) => until(async () => (await page.inputValue("textarea")) === text);
  await has("hello");
  await swarm.kill();
  await page.reload();
  await page.click("textarea");
  await page.keyboard.type(" bees");
  await page.reload();
  await has("hello bees");
  await swarm.serve();
  await swarm.client().insert("notes", 0, { text: "oh, " });
  await has("oh, hello bees");
  await shows(page, "[role=status]", "online");

  const { token } = await swarm.client().claim("notes");
  await page.locator("textarea").press("x");
  await until(async () => (await page.textContent("[role=alert]")) !== "");
  await swarm.client().claimRelease("notes", { token });
  await page.locator("textarea").press("x");
  await shows(page, "[role=alert]", "");
});

await browser.close();
