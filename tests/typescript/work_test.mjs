// work() as a pool, and aborted waits. tests/lifecycle has what all workers share.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { runPool } from "../../bindings/typescript/dist/worker_pool.js";
import { aborted, OWN_COORDINATOR, PATIENCE, scenario, until } from "./fixture.mjs";

const PACKAGE = new URL("../../bindings/typescript/dist/index.js", import.meta.url);

await scenario("workers run at once, and wait for what they make ready", async (swarm) => {
  const ada = await swarm.agent("ada");
  for (const task_id of ["a", "b", "c", "bad"]) await ada.taskAdd("add", { task_id, retries: 0 });
  await ada.taskAdd("sum", { task_id: "sum", after: ["a", "b", "c"] });
  let started = 0;
  const work = async ({ id, results }) => {
    assert.notEqual(id, "bad");
    started++;
    await until(() => started >= 3);
    return Object.values(results).reduce((sum, one) => sum + one, 1);
  };
  assert.deepEqual(await ada.work(work, { workers: 3 }), { done: 4, failed: 1 });
  assert.equal((await ada.taskShow("sum")).result, 4);
  assert.equal(swarm.errors.splice(0).length, 1);
  for (const wrong of [{ workers: 0 }, { count: 1.5 }, { ttl: 0 }, { batch: 0 }])
    await assert.rejects(ada.work(assert.fail, wrong), waggle.Rejected);
});

await scenario("a failure holds no part of a secret variable", async (swarm) => {
  const ada = await swarm.agent("ada");
  const variables = {
    MODEL_API_KEY: "Zq/".repeat(20),
    PGPASSWORD: 'say "hi"',
    MAX_TOKENS: "4096",
    ssh_key2: "first line\r\n  second line",
    GIT_AUTHOR_NAME: "Ada Lovelace",
    DATABASE_URL: "postgres://ada:hunter2@db:5432/a@b",
  };
  Object.assign(process.env, variables);
  const failure = async (work) => {
    const { id } = await ada.taskAdd("call", { retries: 0 });
    await ada.work(work, { of: id });
    swarm.errors.splice(0);
    return (await ada.taskShow(id)).failures[0];
  };
  const thrown = await failure(() => assert.fail(`${variables.MODEL_API_KEY} `.repeat(500)));
  for (const text of [thrown.why, thrown.output]) assert(/\*\*\*/.test(text) && !/Zq/.test(text));
  const why = `${"Zq%2F".repeat(20)} say \\"hi\\" second line hunter2 4096 Ada Lovelace db:5432`;
  const reported = await failure(({ id }) => ada.taskFail(id, { why }));
  assert.equal(reported.why, "*** *** *** *** 4096 Ada Lovelace db:5432");
  for (const name of Object.keys(variables)) delete process.env[name];
});

await scenario("a throttled task is free, and its delay is kept or named", async (swarm) => {
  const ada = await swarm.agent("ada");
  const failWith = async (error, retryAfter, options) => {
    const { id } = await ada.taskAdd("ask", { backoff: "1h", ...options });
    const work = (task) => {
      task.retryAfter = retryAfter;
      throw error;
    };
    const ended = await ada.work(work, { of: id }).catch((thrown) => thrown);
    assert.equal(ended instanceof waggle.HeldBack, error instanceof waggle.Throttled);
    const said = [...swarm.errors.splice(0), ended].join("\n");
    return { outcomes: ended.outcomes, task: await ada.taskShow(id), said };
  };
  assert.equal((await failWith(new Error("429"), "120")).task.retry_after_ms, 120_000);
  const date = new Date(Date.now() + 600_000);
  const headers = { "retry-after-ms": "600000", "retry-after": "1" };
  const ofSdks = [
    Object.assign(new Error("429"), { headers: new Headers(headers) }),
    Object.assign(new Error("429"), { headers }),
    { response: { headers: { "Retry-After": "600" } } },
    new Headers(headers),
  ];
  for (const delay of ["600", 600_000, date, date.toUTCString(), ...ofSdks]) {
    const { outcomes, task, said } = await failWith(new waggle.Throttled(delay));
    assert.deepEqual([outcomes, task.attempts], [{ throttled: 1 }, undefined]);
    assert.match(said, /^[^\n]*held back: '\w+' is throttled for another \d+ s$/);
    assert(task.retry_after_ms > 400_000 && task.retry_after_ms <= 600_000);
  }
  const unclear = await failWith(new waggle.Throttled("soon"));
  assert.deepEqual(unclear.outcomes, { throttled: 1 });
  for (const text of [unclear.said, unclear.task.failures[0].why])
    assert.match(text, /not a delay/);
  const { said } = await failWith(new waggle.Throttled(null), undefined, { group: "api" });
  assert.match(said, /HeldBack: tasks are held back/);
});

await scenario(
  "assigning a checkpoint throws, and names the call that stores one",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    const assign = (claim) => void (claim.checkpoint = "step 3");
    await ada.taskAdd("research");
    await assert.rejects(ada.nextTask(assign), /claimRenew/);
    await assert.rejects(ada.hold("k", assign), /claimRenew/);
  },
);

await scenario(
  "a worker stays in its swarm if the server's default changes",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    await ada.taskAdd("ask");
    swarm.coordinator.flags.push("--swarm", "other");
    await swarm.restart();
    assert.deepEqual(await ada.work(() => 1, { count: 1, wait: PATIENCE }), { done: 1 });
    assert.equal(ada.swarm, "default");
  },
  OWN_COORDINATOR,
);

await scenario("a draining worker is listed as such", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("ask");
  const stop = new AbortController();
  const work = async () => {
    stop.abort();
    await until(async () => (await ada.taskWorkers()).workers[0].state === "draining");
  };
  assert.deepEqual(await ada.work(work, { signal: stop.signal, grace: "1h" }), { done: 1 });
});

await scenario("short tasks run in order, and a long one keeps none from others", async (swarm) => {
  const [ada, bob] = [await swarm.agent("ada"), await swarm.agent("bob")];
  const ids = Array.from({ length: 60 }, (_, number) => `t${100 + number}`);
  for (const task_id of ids) await ada.taskAdd("short", { task_id });
  const [ran, attempts] = [[], []];
  const work = async ({ id }) => {
    if (ran.push(id) === 30)
      await bob.work(({ attempt }) => attempts.push(attempt), { count: 30, wait: PATIENCE });
  };
  assert.deepEqual(await ada.work(work, { batch: 10 }), { done: 30 });
  assert.deepEqual(ran, ids.slice(0, 30));
  assert.deepEqual(attempts, Array(30).fill(1));
});

await scenario("work() stays for a task whose grant a restart has lost", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("missed", { backoff: 1 });
  swarm.loseAnswerTo("task_claim", () => swarm.restart());
  assert.deepEqual(await ada.work(() => 1, { ttl: 4000 }), { done: 1 });
});

await scenario("a pool takes one task ahead of an unanswered report, and no more", async () => {
  const [waits, answers] = [[], []];
  const attempt = async (_, completing) => {
    await sleep(0);
    completing();
    return new Promise((resolve) => answers.push(resolve));
  };
  const limits = { workers: 1, count: 3, batch: 1, wait: 5000 };
  const stop = new AbortController().signal;
  const next = async (wait) => (waits.push(wait), { grant: {} });
  const outcomes = runPool({ next, extra: assert.fail }, attempt, limits, stop);
  await until(() => answers.length === 2);
  assert.deepEqual(waits.slice(1), [0]);
  answers[0]("done");
  await until(() => answers.length === 3);
  for (const answer of answers) answer("done");
  assert.deepEqual(await outcomes, { done: 3 });
});

await scenario("a pool asks for all its free slots at once, within its count", async () => {
  for (const [workers, count, expected] of [
    [8, 20, 7],
    [8, 3, 2],
  ]) {
    const stop = new AbortController();
    const asked = [];
    const source = {
      next: async () => ({ grant: { ready: 100 } }),
      extra: () => new Promise((resolve) => asked.push(resolve)),
    };
    const attempt = () => aborted(stop.signal).then(() => "done");
    const outcomes = runPool(source, attempt, { workers, count, batch: 1, wait: 0 }, stop.signal);
    await until(() => asked.length > 0);
    assert.equal(asked.length, expected);
    for (const grant of asked) grant({ grant: {} });
    await sleep(0);
    stop.abort();
    assert.deepEqual(await outcomes, { done: expected + 1 });
  }
});

await scenario(
  "an idle pool outlasts a restart, and its signal returns the task",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    const controller = new AbortController();
    const work = async ({ signal }) => {
      controller.abort();
      await aborted(signal);
      signal.throwIfAborted();
    };
    const outcomes = ada.work(work, { workers: 2, wait: Infinity, signal: controller.signal });
    await swarm.restart();
    await swarm.client().taskAdd("job", { task_id: "a", retries: 0 });
    assert.deepEqual(await outcomes, { "given back": 1 });
    const { stage, attempts = 0 } = await ada.taskShow("a");
    assert.deepEqual([stage, attempts], ["ready", 0]);
  },
);

await scenario("a report whose answer is lost in a restart counts as done", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("job");
  swarm.loseAnswerTo("task_done", () => swarm.restart());
  assert.equal(await ada.nextTask(() => 7), 7);
});

await scenario("closing returns a task that was taken before a restart", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("job", { task_id: "a", retries: 0 });
  const rejoined = ada.events("rejoined").next();
  const work = async () => {
    await swarm.restart();
    await rejoined;
    await ada.close();
  };
  await assert.rejects(ada.nextTask(work, { ttl: "10m" }), waggle.Unavailable);
  assert.equal((await swarm.client().taskShow("a")).stage, "ready");
});

await scenario("closing returns a task whose grant is on its way", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("job", { task_id: "a", retries: 0 });
  const claimed = assert.rejects(ada.nextTask(assert.fail, { ttl: "10m" }), waggle.Unavailable);
  await Promise.all([ada.close(), claimed]);
  assert.equal((await swarm.client().taskShow("a")).stage, "ready");
});

await scenario("a task outlasts an outage that is longer than the membership", async (swarm) => {
  const ada = await swarm.agent("ada", { ttl: "3s" });
  await ada.taskAdd("job");
  const work = async ({ signal }) => {
    await swarm.kill();
    await sleep(3500);
    await swarm.serve();
    return signal.aborted;
  };
  assert.equal(await ada.nextTask(work, { ttl: "10m" }), false);
});

await scenario("a refused write fails only the attempt", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("job", { task_id: "a", backoff: "1h" });
  await swarm.client().claim("k", { ttl: "10m" });
  const work = (task) => void (task.writes.k = 1);
  await assert.rejects(ada.nextTask(work), waggle.WaggleError);
  assert.equal((await ada.taskShow("a")).stage, "later");
});

await scenario(
  "closing after a cut connection returns a task whose grant was lost",
  async (swarm) => {
    const [ada, client] = [await swarm.agent("ada"), swarm.client({ url: swarm.directUrl })];
    await ada.taskAdd("job", { task_id: "a", retries: 0 });
    swarm.loseAnswerTo("task_claim", () => swarm.disconnect());
    const outcomes = ada.work(assert.fail, { ttl: "1h" });
    await until(() => swarm.offline && ada.membership.trouble);
    const closed = ada.close();
    await outcomes;
    await sleep(20);
    swarm.offline = false;
    await closed;
    await until(async () => (await client.taskShow("a")).stage === "ready");
  },
);

await scenario("work does not start until a missing result has been fetched", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("job", { task_id: "a" });
  const a = await ada.nextTask(() => "x".repeat(2000));
  await ada.taskAdd("job", { task_id: "b", after: ["a"], backoff: 0 });
  const [claim, wait] = [ada.taskClaim.bind(ada), ada.taskWait.bind(ada)];
  const errors = [new waggle.Timeout("away"), new waggle.Stale("gone")];
  ada.taskClaim = async (args) => ({ ...(await claim(args)), results: {}, results_omitted: ["a"] });
  ada.taskWait = (...args) => (errors.length > 0 ? Promise.reject(errors.shift()) : wait(...args));
  const outcomes = await ada.work((task) => [task.results, task.resultsOmitted]);
  assert.deepEqual(outcomes, { "given back": 1, failed: 1, done: 1 });
  assert.deepEqual((await ada.taskShow("b")).result, [{ a }, []]);
  assert.equal(swarm.errors.splice(0).length, 1);
});

await scenario("an aborted wait leaves the queue", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.claim("plan");
  const waiters = async () => (await ada.claimList()).waiters?.length ?? 0;
  for (const waiter of [await swarm.agent("bob"), swarm.client()]) {
    const controller = new AbortController();
    const waiting = waiter.claim("plan", { wait: "1h", signal: controller.signal });
    await until(async () => (await waiters()) === 1);
    controller.abort();
    await assert.rejects(waiting, { name: "AbortError" });
    await until(async () => (await waiters()) === 0);
  }
});

await scenario("an aborted wait for a task does not keep Node alive", async (swarm) => {
  await swarm.client().put("exists", true);
  const script = `
    import { Client } from "${PACKAGE}";
    const waiting = new Client(${swarm.optionsText()})
      .taskClaim({ wait: "1h", signal: AbortSignal.timeout(1000) });
    console.log(await waiting.catch((error) => error.name));`;
  const run = promisify(execFile);
  const args = ["--input-type=module", "--eval", script];
  assert.equal((await run("node", args, { timeout: PATIENCE })).stdout, "TimeoutError\n");
});

await scenario("work saves a checkpoint after a restart", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("job");
  const work = async ({ pattern }) => {
    await swarm.restart();
    return (await ada.claimRenew(pattern, { checkpoint: "half" })).checkpoint.value;
  };
  assert.equal(await ada.nextTask(work), "half");
});

await scenario("a task is renewed while its membership is out of reach", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.taskAdd("job", { retries: 0 });
  const work = async ({ signal }) => {
    swarm.refusesMembers = true;
    await sleep(11_000);
    swarm.refusesMembers = false;
    return signal.aborted;
  };
  assert.equal(await ada.nextTask(work, { ttl: "10s" }), false);
});

const WITHOUT_CLAIMS = `[[rule]]
agents = ["*"]
keys = ["~task/*"]
allow = ["read", "write", "claim"]
`;

await scenario(
  "a worker that may not read claims leaves no prefetched task behind",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    await Promise.all(Array.from({ length: 30 }, () => ada.taskAdd("job")));
    assert.deepEqual(await ada.work(() => {}, { ttl: "1h", batch: 10 }), { done: 30 });
  },
  (swarm) => ["--access-rules", swarm.file("rules.toml", WITHOUT_CLAIMS)],
);

async function addShort(agent, length) {
  const ids = Array.from({ length }, (_, number) => `t${100 + number}`);
  await Promise.all(ids.map((task_id) => agent.taskAdd("short", { task_id })));
  return ids;
}

await scenario(
  "short tasks share requests, and an invalid result fails only its own",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    const isShared = (name) =>
      swarm.requests.some(({ operations }) => operations.filter((one) => one === name).length > 1);
    await addShort(ada, 100);
    const outcomes = await ada.work(({ id }) => (id === "t150" ? NaN : id), { batch: 10 });
    assert.deepEqual(outcomes, { done: 99, failed: 1 });
    assert.equal(swarm.errors.splice(0).length, 1);
    assert(isShared("task_claim") && isShared("task_done"));
  },
);

await scenario(
  "by default, a task starts only after the last one's report is sent",
  async (swarm) => {
    const ada = await swarm.agent("ada");
    const ids = await addShort(ada, 40);
    const outcomes = await ada.work(({ id }) => {
      const sent = swarm.requests.flatMap(({ operations }) => operations);
      assert.equal(sent.filter((one) => one === "task_done").length, ids.indexOf(id));
    });
    assert.deepEqual(outcomes, { done: 40 });
  },
);

await scenario("a task sees the writes of the one before", async (swarm) => {
  const ada = await swarm.agent("ada");
  await ada.put("n", 0);
  await addShort(ada, 60);
  await ada.work(
    async ({ id, writes }) => {
      // The others let a batch begin.
      if (id.slice(1) % 20 >= 12) writes.n = (await ada.get("n")) + 1;
    },
    { batch: 10 },
  );
  assert.equal(await ada.get("n"), 24);
});

await scenario("work that has blocked the event loop holds up no more reports", async (swarm) => {
  const ada = await swarm.agent("ada");
  const ids = await addShort(ada, 40);
  const outcomes = await ada.work(
    ({ id }) => {
      const sent = swarm.requests.flatMap(({ operations }) => operations);
      if (id > "t115") assert(sent.filter((one) => one === "task_done").length >= ids.indexOf(id));
      if (id === "t115") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600);
    },
    { batch: 10 },
  );
  assert.deepEqual(outcomes, { done: 40 });
});

await scenario("a drain reports the finished short tasks and returns the others", async (swarm) => {
  const [ada, controller, ran] = [await swarm.agent("ada"), new AbortController(), []];
  const ids = await addShort(ada, 60);
  const work = ({ id, attempt }) => {
    assert.equal(attempt, 1);
    if (ran.push(id) === 35) controller.abort();
  };
  const options = { signal: controller.signal, grace: PATIENCE, ttl: "1h", batch: 10 };
  assert.deepEqual(await ada.work(work, options), { done: 35 });
  await until(async () => (await ada.claimList()).claims.length === 0);
  assert.deepEqual(await ada.work(work), { done: 25 });
  assert.deepEqual(ran, ids);
});
