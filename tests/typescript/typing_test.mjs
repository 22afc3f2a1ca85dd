// People type into the example page in Chromium.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";

import { launchBrowser } from "../dashboard/fixture.mjs";
import { scenario, until } from "./fixture.mjs";
import { serveSite } from "./site.mjs";
import { SlowLink } from "./slow_link.mjs";

const example = await readFile(new URL("shared_text.html", import.meta.url), "utf8");
const origin = await serveSite(example.replace(/(agent|notes) = await/g, "window.$1 = $&"));
const flags = () => ["--http-allowed-origins", origin];
const browser = await launchBrowser();

async function openExample(swarm, url) {
  const page = await (await browser.newContext()).newPage();
  page.on("pageerror", (error) => swarm.errors.push(error));
  await page.goto(`${origin}/?url=${url}`);
  await page.click("textarea");
  return page;
}

/** "<" stands for the backspace key. */
async function type(page, keys, delay) {
  for (const key of keys)
    await (key === "<"
      ? page.keyboard.press("Backspace", { delay })
      : page.keyboard.type(key, { delay }));
}

await scenario(
  "no keystroke is refused, lost or out of place",
  async (swarm) => {
    await swarm.client().append("notes", { text: "🐝 first: \n🌻 second: " });
    const link = await SlowLink.open(swarm.url, 1e7, 100);
    const pages = await Promise.all([openExample(swarm, link.url), openExample(swarm, link.url)]);
    const [ada, bob] = pages;
    await ada.keyboard.press("Control+Home");
    await ada.keyboard.press("End");
    await bob.keyboard.press("Control+End");
    const agreeOn = async (expected) => {
      for (const page of pages)
        await until(async () => (await page.inputValue("textarea")) === expected);
      await until(async () => (await swarm.client().get("notes")) === expected);
    };

    // Ada types faster than a round trip, and Bob pauses long enough to see her edits.
    await Promise.all([type(ada, "the quick 🦊🐞< brwo<<own fox", 60), type(bob, "🐝🐝 ok", 450)]);
    await agreeOn("🐝 first: the quick 🦊 brown fox\n🌻 second: 🐝🐝 ok");

    swarm.loseAnswerTo("insert", async () => {
      link.cut();
      await swarm.restart();
    });
    await Promise.all([
      type(ada, " jumps ovre<<er the 🐕 lazy dog", 90),
      type(bob, "<<buzz 🍯 buzz all day long", 110),
    ]);
    const text =
      "🐝 first: the quick 🦊 brown fox jumps over the 🐕 lazy dog\n🌻 second: 🐝🐝 buzz 🍯 buzz all day long";
    await agreeOn(text);
    assert(
      swarm.requests.filter(
        ({ method, url }) => method === "POST" && url.startsWith("/v1/members?"),
      ).length >= 2,
      "both have rejoined",
    );
    for (const page of pages) assert.equal(await page.textContent("[role=alert]"), "");

    await type(bob, " bye", 0);
    await bob.evaluate(() => window.agent.waitStored());
    await bob.goto("about:blank");
    await until(async () => (await ada.inputValue("textarea")) === `${text} bye`);
    await ada.close();
  },
  flags,
);

await scenario(
  "another's edit does not disturb an input method",
  async (swarm) => {
    const client = swarm.client();
    await client.append("notes", { text: "[] " });
    const page = await openExample(swarm, swarm.url);
    await page.keyboard.press("Control+Home");
    await page.keyboard.press("ArrowRight");
    const input = await page.context().newCDPSession(page);
    const compose = (text) =>
      input.send("Input.imeSetComposition", { text, selectionStart: 1, selectionEnd: 1 });
    await compose("にほ");
    await client.insert("notes", 0, { text: "B" });
    await until(() => page.evaluate(() => window.notes.value === "B[] "));
    await compose("にほん");
    await input.send("Input.insertText", { text: "日本" });
    await page.keyboard.type("!");
    assert.equal(await page.inputValue("textarea"), "B[日本!] ");
    await until(async () => (await client.get("notes")) === "B[日本!] ");
    await page.close();
  },
  flags,
);

await scenario(
  "carriage returns stay, and do not move the caret",
  async (swarm) => {
    const client = swarm.client();
    await client.append("notes", { text: "a\r\nb\r\nc\r\nd" });
    const page = await openExample(swarm, swarm.url);
    await page.keyboard.press("Control+End");
    await page.keyboard.press("ArrowLeft");
    await client.insert("notes", 7, { text: "🐝" });
    await until(async () => (await page.inputValue("textarea")) === "a\nb\nc🐝\nd");
    await type(page, "<^", 0);
    await until(async () => (await client.get("notes")) === "a\r\nb\r\nc🐝^d");
    await page.close();
  },
  flags,
);

await scenario(
  "unsaved text is shown as such",
  async (swarm) => {
    const page = await openExample(swarm, swarm.url);
    const showsStatus = (text) =>
      until(async () => (await page.textContent("[role=status]")) === text);
    await swarm.kill();
    await type(page, "draft", 0);
    await showsStatus("offline, saving");
    await swarm.serve();
    await showsStatus("online");
    assert.equal(await swarm.client().get("notes"), "draft");
    await page.close();
  },
  flags,
);

await browser.close();
