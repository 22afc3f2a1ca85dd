// The handle of a shared text, without a browser.

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import test from "node:test";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { editsBetween, moveIndex } from "../../bindings/typescript/dist/text_edits.js";
import { byTier, OWN_COORDINATOR, scenario, seeded, until } from "./fixture.mjs";

function applied(text, edits) {
  for (const edit of edits)
    text = text.slice(0, edit.index) + edit.text + text.slice(edit.index + edit.count);
  return text;
}

/** Also ends the streams that loseAnswerTo() has stalled. */
async function restart(swarm) {
  swarm.disconnect();
  await swarm.restart();
  swarm.offline = false;
}

async function open(swarm, id, options, agentOptions) {
  const agent = await swarm.agent(id, agentOptions);
  return [await agent.sharedText("notes", options), agent];
}

await test("the edits between two texts turn one into the other, and split no emoji", () => {
  const random = seeded(1);
  const letters = ["a", "b", " ", "🐝", "🐞", "🠝"];
  const draw = () => Array.from({ length: random(200) }, () => letters[random(6)]).join("");
  for (let round = 0; round < 500; round++) {
    const [before, after] = [draw(), draw()];
    const edits = editsBetween(before, after);
    assert.equal(applied(before, edits), after);
    for (const { index, count, text } of edits)
      assert.doesNotMatch(`${before.slice(index, index + count)} ${text}`, /\p{Surrogate}/u);
  }
});

await test("a caret between two distant edits keeps its place", () => {
  const lines = Array.from({ length: 5000 }, (_, number) => `this is line ${number}\n`);
  const before = lines.join("");
  const after = ["pasted ".repeat(3000), ...lines.slice(0, 4000), ...lines.slice(4500)].join("");
  const caret = moveIndex(before.indexOf("line 2500"), editsBetween(before, after));
  assert.equal(caret, after.indexOf("line 2500"));
});

// Every character is unique, so the stored text shows where each edit has landed.
for (const seed of byTier([1, 2], [1, 2, 3]))
  await scenario(`three typists keep every edit in its place (seed ${seed})`, async (swarm) => {
    const random = seeded(seed);
    const [expected, seen, texts, screens] = [new Set(), new Set(), [], ["", "", ""]];
    let typed = 0;
    const fresh = () => String.fromCodePoint((random(2) ? 0x4e00 : 0x20000) + typed++);
    for (const number of screens.keys()) {
      const onChange = ({ value }) => (screens[number] = value);
      texts.push((await open(swarm, `typist${number}`, { onChange }))[0]);
    }
    swarm.latency = 3;
    for (let turn = 0; turn < 300; turn++) {
      if (turn === 100) swarm.loseAnswerTo(seed % 2 ? "insert" : "erase", () => restart(swarm));
      if (turn === 200) await Promise.all(texts.map((text) => text.saved()));
      const number = random(3);
      const [text, characters] = [texts[number], [...screens[number]]];
      const at = random(characters.length + 1);
      const added = Array.from({ length: random(3) }, fresh);
      const erased = characters.splice(at, random(4) ? 0 : random(4), ...added);
      const index = characters.slice(0, at).join("").length;
      screens[number] = characters.join("");
      if (random(2)) {
        text.set(screens[number], index + added.join("").length);
      } else {
        text.erase(index, erased.join("").length);
        text.insert(index, added.join(""));
      }
      assert.equal(text.value, screens[number]);
      for (const one of added) expected.add(one);
      for (const one of erased) expected.delete(one);
      seen.add(text.value);
      await (random(4) ? setImmediate() : sleep(random(30)));
    }
    await Promise.all(texts.map((text) => text.saved()));
    const stored = await swarm.client().get("notes");
    assert.deepEqual([...stored].sort(), [...expected].sort());
    for (const screen of seen) {
      const places = [...screen].map((one) => stored.indexOf(one)).filter((place) => place >= 0);
      assert.deepEqual(
        places,
        [...places].sort((a, b) => a - b),
      );
    }
    await until(() => screens.every((screen) => screen === stored));
  });

await scenario("an edit whose answer is lost in a restart applies once", async (swarm) => {
  const [text] = await open(swarm, "ada");
  const [twin] = await open(swarm, "ada"); // the log has one name for both instances
  text.insert(0, "🐝 a");
  await text.saved();
  await until(() => twin.value === "🐝 a");
  swarm.loseAnswerTo("insert", async () => {
    await restart(swarm);
    twin.insert(0, "a ");
  });
  for (const letter of "aab") text.insert(text.value.length, letter);
  await text.saved();
  await twin.saved();
  assert.equal(await swarm.client().get("notes"), "a 🐝 aaab");
});

await scenario(
  "a text follows a store that has started anew",
  async (swarm) => {
    const [text] = await open(swarm, "ada");
    for (const letter of "old") await (text.insert(0, letter), text.saved());
    await swarm.kill();
    rmSync(swarm.coordinator.store, { recursive: true });
    await swarm.serve();
    await swarm.client().append("notes", { text: "new" });
    await until(() => text.value === "new");
    text.insert(3, "!");
    await text.saved();
    assert.equal(await swarm.client().get("notes"), "new!");
    assert.match(String(swarm.errors.pop()), /writes_lost/);
  },
  OWN_COORDINATOR,
);

await scenario("a text opens again while its handle closes", async (swarm) => {
  const [text, ada] = await open(swarm, "ada");
  text.insert(0, "hello");
  void text.close();
  void ada.sharedText("notes").then((mounted) => mounted.close());
  assert.equal((await ada.sharedText("notes")).value, "hello");
});

await scenario("indexes are those of JavaScript, and bad ones change nothing", async (swarm) => {
  const [text, ada] = await open(swarm, "ada");
  text.insert(0, "🐝 hello world");
  text.erase(text.value.indexOf("hello"), 6);
  for (const index of [-1, 1, 2.5, 9])
    assert.throws(() => text.insert(index, "x"), waggle.Rejected);
  assert.throws(() => text.erase(0), waggle.Rejected);
  assert.throws(() => text.insert(0, "\ud83d"), waggle.Rejected);
  await assert.rejects(ada.append("notes", { text: "x" }), waggle.Rejected);
  await assert.rejects(ada.sharedText("notes"), waggle.Rejected);
  await text.close();
  assert.throws(() => text.insert(0, "x"), waggle.Rejected);
  assert.equal((await ada.sharedText("notes")).value, "🐝 world");
});

await scenario("closing the agent stores the queued edits", async (swarm) => {
  const [text, ada] = await open(swarm, "ada");
  for (const letter of "abc") text.insert(text.value.length, letter);
  await ada.close();
  assert.equal(await swarm.client().get("notes"), "abc");
});

await scenario("a key of another type is refused", async (swarm) => {
  const [text, ada] = await open(swarm, "ada");
  await ada.incr("notes");
  text.insert(0, "x");
  await assert.rejects(text.saved(), { reason: "type_mismatch" });
  assert.deepEqual([text.value, swarm.errors.pop().reason], ["", "type_mismatch"]);
  await text.close();
  await assert.rejects(ada.sharedText("notes"), { reason: "type_mismatch" });
});

await scenario("denied edits are reported and undone, and later ones work", async (swarm) => {
  const bob = await swarm.agent("bob");
  await bob.append("notes", { text: "hello" });
  await bob.claim("notes");
  const shown = [];
  const [text] = await open(swarm, "ada", { onChange: ({ value }) => shown.push(value) });
  text.insert(0, "oh, ");
  text.erase(4, 2);
  await assert.rejects(text.saved(), waggle.Denied);
  await assert.rejects(text.saved(), waggle.Denied); // until the next edit
  assert.deepEqual([shown, swarm.errors.pop().name], [["hello"], "Denied"]);
  await bob.claimRelease("notes");
  text.insert(5, "!");
  await text.saved();
  assert.equal(await bob.get("notes"), "hello!");
});

await scenario("others' edits appear while own ones are pending", async (swarm) => {
  const [text] = await open(swarm, "ada");
  text.set("A\nB");
  assert(text.pending);
  await text.saved();
  assert(!text.pending);
  // Each batch is held until the next letter is queued, so the typist never pauses.
  let held = swarm.hold("insert");
  text.insert(3, "x");
  const [other] = await open(swarm, "bob");
  for (let batch = 0; batch < 3; batch++) {
    const deliver = await held;
    if (batch === 0) await (other.insert(1, "HELLO"), other.saved());
    text.insert(text.value.length, "x");
    held = swarm.hold("insert");
    await deliver();
  }
  const deliver = await held;
  await until(() => text.value === "AHELLO\nBxxxx");
  assert(text.pending);
  await deliver();
  await text.saved();
  assert.equal(await swarm.client().get("notes"), text.value);
});

await scenario("queued edits in repeated text are left for the server to place", async (swarm) => {
  const [other] = await open(swarm, "bob");
  other.set("none\nnone\n");
  await other.saved();
  const [text] = await open(swarm, "ada");
  const held = swarm.hold("insert");
  text.insert(0, ">");
  text.insert(8, "!");
  const deliver = await held;
  other.insert(5, "none\n");
  await other.saved();
  await deliver();
  await text.saved();
  assert.equal(await swarm.client().get("notes"), ">none\nnone\nno!ne\n");
});

await scenario("edits queued across a restart keep their place in repeated text", async (swarm) => {
  await swarm.client().append("notes", { text: "none\nnone\n" });
  const [text] = await open(swarm, "ada");
  swarm.loseAnswerTo("insert", async () => {
    await swarm.client({ url: swarm.directUrl }).insert("notes", 6, { text: "none\n" });
    await restart(swarm);
  });
  text.insert(0, ">");
  text.insert(8, "!");
  text.erase(9, 2);
  await text.saved();
  assert.equal(await swarm.client().get("notes"), ">none\nnone\nno!\n");
});

await scenario("an edit keeps its place although its typist missed a change", async (swarm) => {
  await swarm.client().append("notes", { text: "none\nnone\n" });
  const [text] = await open(swarm, "ada");
  const held = swarm.hold("insert");
  text.insert(0, ">");
  text.insert(8, "!");
  const deliver = await held;
  swarm.stallStreams();
  await swarm.client().insert("notes", 5, { text: "none\n" });
  swarm.disconnect();
  await deliver();
  await until(async () => (await swarm.client({ url: swarm.directUrl }).get("notes"))[0] === ">");
  await restart(swarm);
  await text.saved();
  assert.equal(await swarm.client().get("notes"), ">none\nnone\nno!ne\n");
});

await scenario("a refused replacement keeps the old text", async (swarm) => {
  const [text] = await open(swarm, "ada");
  text.set("hello world");
  await text.saved();
  text.set("x".repeat(1_100_000));
  await assert.rejects(text.saved(), waggle.Rejected);
  assert.equal(swarm.errors.splice(0).length, 1);
  assert.deepEqual([text.value, await swarm.client().get("notes")], ["hello world", "hello world"]);
  text.set("hello bees");
  await text.saved();
  assert.equal(await swarm.client().get("notes"), "hello bees");
});

await scenario(
  "a full swarm is reported, and takes the edits once it has room",
  async (swarm) => {
    swarm.coordinator.config = '[limits]\nstate_bytes_max = "64KiB"\n';
    await swarm.restart();
    const [text, ada] = await open(swarm, "ada", {}, { timeout: "1s" });
    const links = ada.events("link");
    await swarm.client().put("padding", "x".repeat(100_000));
    for (const letter of "abc") text.insert(text.value.length, letter);
    for await (const link of links) if (link.writes_delayed) break;
    await sleep(1_500); // longer than the timeout
    await swarm.client().delete("padding");
    await text.saved();
    assert.equal(await swarm.client().get("notes"), "abc");
  },
  OWN_COORDINATOR,
);

await scenario(
  "a follower gets the edits of a text, and not the text",
  async (swarm) => {
    const [writer, text] = [swarm.client(), "🐝 buzz ".repeat(10_000)];
    await writer.append("notes", { text });
    const { cursor } = await writer.getRecord("notes");
    await writer.erase("notes", 2, { count: 5 });
    await writer.insert("notes", 1, { text: "🌻" });
    const { body } = await fetch(`${swarm.url}/v1/events?edits=true&since=${cursor}`);
    let events = "";
    for await (const part of body.pipeThrough(new TextDecoderStream()))
      if ((events += part).includes('"consistent"')) break;
    const { edits, value } = JSON.parse(/^data: (.*"edits".*)$/m.exec(events)[1]);
    assert.deepEqual([edits, value], [[1, "🌻", 1, -5, 69_993], undefined]);
  },
  OWN_COORDINATOR,
);
