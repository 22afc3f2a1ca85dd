// What an agent has set up is restored after a rejoin, or an event names its end.

import assert from "node:assert/strict";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { OWN_COORDINATOR, PATIENCE, scenario, take, until } from "./fixture.mjs";

const ROUND = { timeout: PATIENCE };

/** The agent is cut off from before the restart until `meanwhile` has ended. */
async function rejoin(swarm, agent, meanwhile = () => {}) {
  const rejoined = agent.events("rejoined");
  swarm.disconnect();
  await swarm.restart();
  await meanwhile(swarm.client({ url: swarm.directUrl }));
  swarm.offline = false;
  await take(rejoined, 1);
}

await scenario("a round that awaits the agent gets its restored offers", async (swarm) => {
  const ada = await swarm.agent("ada");
  for (const key of ["nest", "gone"]) await ada.offer(key, "barn");
  await ada.withdraw("gone");
  const settled = ada.events("offer_settled");
  await rejoin(swarm, ada);
  let round;
  await rejoin(swarm, ada, (other) => void (round = other.sync(["nest", "gone"], ROUND)));
  await round;
  assert.deepEqual(await ada.getAll(), { nest: "barn" });
  assert.equal((await take(settled, 1))[0].outcome, "taken");
});

await scenario("an offer whose outcome was missed is not used again", async (swarm) => {
  const ada = await swarm.agent("ada");
  const other = swarm.client({ url: swarm.directUrl });
  await ada.offer("seen", ["oak"], { crdt: "set" });
  const settled = ada.events("offer_settled");
  swarm.disconnect();
  const { round } = await other.sync(["seen"], ROUND);
  await other.remove("seen", ["oak"]);
  // The server's agent has the outcome, but its last heartbeat must not confirm that.
  const { headers } = ada.membership.latest;
  await fetch(`${swarm.directUrl}/v1/members`, { method: "DELETE", headers });
  await rejoin(swarm, ada);
  await ada.sync(["seen"], ROUND);
  assert.equal((await take(settled, 1))[0].round, round);
  assert.deepEqual(await ada.get("seen"), []);
});

await scenario("an offer that may have been replaced ends with an event", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.offer("nest", "oak");
  const settled = ada.events("offer_settled");
  swarm.loseAnswerTo("offer", () => swarm.restart());
  await assert.rejects(ada.offer("nest", "elm"), waggle.Timeout);
  const [{ key, outcome }] = await take(settled, 1);
  await ada.sync(["nest"], ROUND);
  assert.deepEqual([key, outcome, await ada.get("nest")], ["nest", undefined, undefined]);
  assert.match(swarm.errors.pop().message, /offer 'nest' .* unknown/);
});

await scenario("puts keep their order with the offers before a rejoin", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.put("merge/spent", { x: 0 });
  await ada.offer("merge/spent", { x: 1 });
  await ada.sync(["merge/spent"], ROUND);
  for (const key of ["unread", "read"]) await ada.offer(key, "offered");
  await ada.get("read");
  await rejoin(swarm, ada);
  const settled = ada.events("offer_settled");
  await ada.put("merge/spent", { x: 0 });
  for (const key of ["read", "unread"]) await ada.put(key, "put");
  const [{ key, outcome }] = await take(settled, 1);
  assert.deepEqual([key, outcome], ["unread", "superseded"]);
  assert.deepEqual(await ada.get("merge/spent"), { x: 0 });
  await ada.withdraw("read");
});

await scenario("a repeated report still loses to a changed one", async (swarm) => {
  let alarm = "none";
  const north = await swarm.agent("north", { onStateRequest: () => ({ alarm }) });
  const south = await swarm.agent("south", { onStateRequest: () => ({ alarm: "none" }) });
  await south.sync(["alarm"], ROUND);
  alarm = "fire";
  await rejoin(swarm, south);
  await north.status();
  await north.sync(["alarm"], ROUND);
  assert.equal(await north.get("alarm"), "fire");
});

await scenario(
  "entities return as they were, unless they were removed or have expired",
  async (swarm) => {
    const [ada, other] = [await swarm.agent("ada"), swarm.client()];
    const set = (entity, fields) => ada.presenceSet("yard", { entity, ...fields });
    const fleet = ["van", "cart", "removed", "taken"].map((entity) => ({
      entity,
      position: [1, 1],
    }));
    await ada.presenceSet("yard", { entities: fleet, status: "busy" });
    await set("van", { attributes: { load: 3 } });
    await set("van", { position: [2, 1], velocity: [1, 0] });
    await set("cart", { position: [5, 5], predicted: true, confidence: 0.5, predicted_for: "1h" });
    await set("secret", { position: [0, 0], privacy: { hidden: ["status"], precision: 10 } });
    await set("expired", { position: [0, 0], ttl: "100ms", status: "away" });
    await ada.presenceRemove("yard", "removed");
    const look = async (reader) => {
      const { entities } = await reader.presenceNear("yard");
      const shown = entities.map((one) => [
        one.entity,
        [one.position, one.velocity, one.status, one.attributes, one.confidence],
      ]);
      return { ...Object.fromEntries(shown), taken: undefined };
    };
    await until(async () => !(await look(ada)).expired);
    const before = [await look(ada), await look(other)];
    const lost = ada.events("entity_lost");
    await rejoin(swarm, ada, (rival) =>
      rival.presenceSet("yard", { entity: "taken", position: [0, 0] }),
    );
    assert.equal((await take(lost, 1))[0].entity, "taken");
    await rejoin(swarm, ada);
    assert.deepEqual([await look(ada), await look(other)], before);
    await set("expired", { position: [0, 0], ttl: "1h" });
    assert.equal((await look(ada)).expired[2], "away");
  },
);

await scenario("an entity whose removal lost its answer does not return", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.presenceSet("yard", { entity: "van", position: [1, 1] });
  swarm.loseAnswerTo("presence_remove", () => swarm.restart());
  await assert.rejects(ada.presenceRemove("yard", "van"), waggle.Timeout);
  assert.deepEqual((await ada.presenceNear("yard")).entities, []);
});

await scenario(
  "onError gets the losses that no feed takes, and the claims that stay",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    await ada.claim("lost");
    await rejoin(swarm, ada);
    assert.match(swarm.errors.pop().message, /claim_lost: 'lost'/);
    await ada.claim("left");
    swarm.disconnect();
    await ada.close();
    await until(() => swarm.errors.length > 0);
    assert.match(swarm.errors.pop().message, /1 unreleased claim: 'left'/);
  },
);

await scenario(
  "restored watches say which keys are gone",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    const [changes, frames] = [ada.events("change"), ada.events("realtime")];
    await ada.put("plan/a", 1);
    await ada.subscribe({ pattern: "plan/*" });
    await ada.realtimeSet("arena", "ball", 1);
    await ada.realtimeWatch("arena");
    await Promise.all([take(changes, 1), take(frames, 1)]);
    swarm.coordinator.process.kill("SIGTERM");
    await swarm.coordinator.exited;
    await rejoin(swarm, ada, (other) => other.delete("plan/a"));
    assert.equal((await take(changes, 1))[0].cleared, true);
    assert.deepEqual((await take(frames, 1))[0].removed, ["ball"]);
    await ada.put("plan/b", 2);
    await ada.realtimeSet("arena", "puck", 1);
    assert.equal((await take(changes, 1))[0].changes[0].key, "plan/b");
    assert.equal((await take(frames, 1))[0].entities[0].key, "puck");
  },
  OWN_COORDINATOR,
);

await scenario("claims, area watches and ephemeral keys end with one event each", async (swarm) => {
  const ada = await swarm.agent("ada");
  for (const name of ["kept", "ended"]) {
    await ada.claim(name);
    await ada.presenceWatch("yard", { watch: name });
    await ada.put(`cursor/${name}`, 1, { ephemeral: true });
  }
  await ada.claimRelease("ended");
  await ada.presenceUnwatch("ended");
  await ada.delete("cursor/ended", { ephemeral: true });
  await ada.taskAdd("job");
  await ada.taskDone((await ada.taskClaim()).task_id);
  const events = ada.events("claim_lost", "watch_ended", "ephemeral_lost", "rejoined");
  await rejoin(swarm, ada);
  const ends = (await take(events, 4)).map((one) => one.pattern ?? one.watch ?? one.key ?? "~");
  assert.deepEqual(ends.sort(), ["cursor/kept", "kept", "kept", "~"]);
});

await scenario("a task whose grant was lost returns, and a running one stays", async (swarm) => {
  const ada = await swarm.agent("ada");
  for (const task_id of ["a", "b"]) await ada.taskAdd("job", { task_id, retries: 0 });
  const options = { ttl: "1h" };
  const first = async ({ id }) => {
    swarm.loseAnswerTo("task_claim", () => swarm.restart());
    return [id, await ada.nextTask((second) => [second.id, second.attempt], options)];
  };
  assert.deepEqual(await ada.nextTask(first, options), ["a", ["b", 1]]);
});

await scenario("tree reads, listings and own edits still count as received", async (swarm) => {
  const [ada, other] = [await swarm.agent("ada"), swarm.client()];
  await other.nodeCreate("notes", "list", { content: "a\nb\nc\n" });
  for (const node of ["shared", "own"]) await other.nodeCreate("notes", node);
  await ada.treeShow("notes");
  await ada.nodeCreate("notes", "draft", { parent: "own" });
  await ada.getAll("plan/*");
  await other.nodeUpdate("notes", "list", { content: "A\nb\nc\n" });
  await other.nodeCreate("notes", "unseen", { parent: "shared" });
  await ada.put("doc", { status: "open", budget: 100 });
  await other.patch("doc", { budget: 5 });
  await ada.getRecord("doc", { field: "status" });
  await other.put("plan/new", 1);
  await ada.nodeMove("notes", "shared", { parent: "list" });
  await rejoin(swarm, ada);
  await assert.rejects(ada.nodeDelete("notes", "shared", { hard: true }), waggle.Conflict);
  await ada.nodeDelete("notes", "own", { hard: true });
  await assert.rejects(other.nodeGet("notes", "draft"), waggle.NotFound);
  await ada.nodeUpdate("notes", "list", { content: "a\nb\nC\n" });
  assert.equal((await other.nodeGet("notes", "list")).content, "A\nb\nC\n");
  await assert.rejects(ada.put("doc", {}, { if_unchanged: true }), waggle.Conflict);
  await ada.setfield("doc", "status", "done", { if_unchanged: true });
  await ada.put("plan/free", 2, { if_unchanged: true });
  await assert.rejects(ada.put("plan/new", 2, { if_unchanged: true }), waggle.Conflict);
});

await scenario("a write that waits for the rejoin keeps the version of its call", async (swarm) => {
  const [ada, other] = [await swarm.agent("ada"), swarm.client()];
  await ada.subscribe({ pattern: "plan" });
  const [changes, offline] = [ada.events("change"), ada.events("offline")];
  await other.put("plan", "north");
  // A function without a read of its own refers to what the agent has received.
  await Promise.resolve().then(() => take(changes, 1));
  await other.put("plan", "south");
  await ada.delta();
  let refused;
  await rejoin(swarm, ada, async () => {
    await take(offline, 1);
    refused = assert.rejects(ada.put("plan", "east", { if_unchanged: true }), waggle.Conflict);
    await take(changes, 1);
  });
  await refused;
  await ada.put("plan", "west", { if_unchanged: true });
});

await scenario(
  "a write that waits for the rejoin keeps the absence in a listing",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    await ada.subscribe({ pattern: "plan/*" });
    const [changes, offline] = [ada.events("change"), ada.events("offline")];
    await ada.getAll("plan/*");
    await swarm.client().put("plan/a", "theirs");
    await ada.delta();
    let refused;
    await rejoin(swarm, ada, async () => {
      await take(offline, 1);
      refused = assert.rejects(ada.put("plan/a", "mine", { if_unchanged: true }), waggle.Conflict);
      await take(changes, 1);
    });
    await refused;
  },
);

await scenario(
  "an agent answers rounds after a proxy has refused its restoration",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    swarm.forbidden = "resumed";
    const rejoined = rejoin(swarm, ada);
    await until(() => swarm.errors.pop());
    swarm.forbidden = undefined;
    await rejoined;
    assert.deepEqual((await ada.sync(["nest"], ROUND)).answered, ["ada"]);
  },
);

await scenario("an agent and a copy say when they are offline", async (swarm) => {
  const [ada, told] = [await swarm.agent("ada"), []];
  const copy = await swarm.client().localCopy("*", { onCaughtUp: (now) => told.push(now) });
  const events = ada.events("offline", "online");
  for (const online of [false, true]) {
    if (online) swarm.offline = false;
    else swarm.disconnect();
    assert.equal((await take(events, 1))[0].event, online ? "online" : "offline");
    assert.equal(ada.online, online);
    await until(() => copy.caughtUp === online);
  }
  assert.deepEqual(told, [true, false, true]);
});
