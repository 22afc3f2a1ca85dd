// Trees, steps and fenced work.

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { promisify } from "node:util";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { OWN_COORDINATOR, PATIENCE, scenario, until } from "./fixture.mjs";

await scenario("a retry skips its steps, and gets the same children", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("plan", { task_id: "r", backoff: 0, budget: "2.50" });
  const runs = [];
  const work = async (task) => {
    if (task.parent) return void task.charge(0.1);
    const topics = await task.step("plan", () => (runs.push("plan"), ["a", "b"]));
    await assert.rejects(task.step("plan", assert.fail), waggle.PermanentFailure);
    const ids = await Promise.all(topics.map((name) => task.spawn("search", { name })));
    assert.deepEqual(ids, ["r.a", "r.b"]);
    const send = () => (runs.push("mail"), Promise.reject(new Error("no answer")));
    await task.step("mail", send, { once: true }).catch((error) => {
      if (!(error instanceof waggle.MayHaveHappened)) throw error;
    });
  };
  assert.deepEqual(await ada.work(work, { workers: 2 }), { done: 3, failed: 1 });
  assert.equal(swarm.errors.splice(0).length, 1);
  assert.deepEqual(runs, ["plan", "mail"]);
  assert.equal((await ada.taskWait("r", { tree: true })).tasks[0].spent, 0.2);
});

await scenario("a task ends after the steps and spawns that it has not awaited", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("plan", { task_id: "r" });
  await ada.nextTask((task) =>
    ["a", "b"].forEach(async (name) => {
      await task.step(name, () => new Promise((done) => setTimeout(done, 50)));
      await task.spawn("search", { name });
    }),
  );
  assert.equal((await ada.taskTree("r")).tasks.length, 3);
});

await scenario("charges and steps count once through a kill of the server", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("plan", { task_id: "r" });
  const work = async (task) => {
    const charged = Promise.all(Array.from({ length: 200 }, () => task.charge("0.01")));
    await task.step("first", () => 1, { once: true });
    await swarm.restart();
    await task.step("second", () => 2, { once: true });
    await charged;
  };
  assert.deepEqual(await ada.work(work, { ttl: PATIENCE }), { done: 1 });
  assert.equal((await ada.taskShow("r")).cost, 2);
  swarm.errors.splice(0);
});

await scenario("a charge counts after an outage that has ended its claim", async (swarm) => {
  const ada = await swarm.agent("ada", { timeout: "2s" });
  await ada.taskAdd("plan", { task_id: "r" });
  const work = async (task) => {
    await swarm.kill();
    await Promise.all([task.charge(1), task.charge(2)]);
  };
  await assert.rejects(ada.nextTask(work, { ttl: "2s" }));
  await swarm.serve();
  const client = swarm.client();
  await until(async () => (await client.taskShow("r")).cost === 3);
  swarm.errors.splice(0);
});

await scenario("replaced work writes only where it says so", async (swarm) => {
  const [ada, bob, client] = [await swarm.agent("ada"), await swarm.agent("bob"), swarm.client()];
  await ada.taskAdd("t", { task_id: "t" });
  let handle;
  await ada.nextTask(async (task) => {
    handle = task.agent;
    await ada.put("early", 1);
    await ada.claimRelease(task.pattern);
    await bob.taskClaim();
    for (const write of [
      () => ada.put("k", 1),
      () => client.incr("n"),
      () => ada.update("early", () => 2),
      () => ada.putStream("k", new Blob(["x"])),
      () => ada.taskAdd("next"),
      () => task.step("late", assert.fail),
    ])
      await assert.rejects(write, { reason: "stale_token" });
    await waggle.unfenced(() => ada.put("log", 1));
    const library = import.meta.resolve("../../bindings/typescript/dist/index.js");
    const script = `const { Client, unfenced } = await import("${library}");
      const client = new Client(${swarm.optionsText()});
      console.log(await client.put("k", 1).catch((error) => error.reason));
      await unfenced(() => client.put("log", 2));`;
    const child = await promisify(execFile)(process.execPath, ["-e", script]);
    assert.equal(child.stdout, "stale_token\n");
    for (const env of [undefined, {}])
      assert.equal(`${execFileSync(process.execPath, ["-e", script], { env })}`, "stale_token\n");
  });
  await assert.rejects(handle.put("k", 1), waggle.Denied);
  await ada.put("after", 1);
});

await scenario(
  "an attempt that a restore has undone cannot write",
  async (swarm) => {
    const client = swarm.client();
    await client.taskAdd("plan");
    swarm.saveSnapshot();
    const { fence: attempt } = await client.taskClaim();
    await client.put("k", 1, { attempt });
    await swarm.restoreSnapshot();
    await assert.rejects(client.put("k", 2, { attempt }), { reason: "stale_token" });
  },
  OWN_COORDINATOR,
);
