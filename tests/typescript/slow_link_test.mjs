// The package with its default timeout, on a link where each transfer takes longer than that.
// The default cannot be scaled down, so the scenarios run at the same time.

import assert from "node:assert/strict";
import { describe } from "node:test";

import * as waggle from "../../bindings/typescript/dist/index.js";
import { scenario, until } from "./fixture.mjs";
import { SlowLink } from "./slow_link.mjs";

const RATE = 30_000;
const LARGE = "x".repeat(14 * RATE);

/**
 * `body` also gets the link, the options that use it, and a client that avoids it. Without
 * `durable`, the coordinator has no disk, whose syncs can outlast the timeout on a busy machine.
 */
function slowScenario(name, body, { durable = false } = {}) {
  const run = async (swarm) => {
    const link = await SlowLink.open(swarm.directUrl, RATE, 50);
    const direct = swarm.client({ url: swarm.directUrl });
    await body({ swarm, link, direct, slow: { url: link.url, timeout: undefined } });
  };
  scenario(name, run, () => (durable ? [] : ["--memory"]));
}

function assertSentOnce({ bytes }) {
  assert(bytes < 1.5 * LARGE.length, `${bytes} bytes for a value of ${LARGE.length}`);
}

/** Runs a round, and outlasts the claim and the membership, while `transfer` is in progress. */
async function assertStaysMember({ swarm, direct, slow }, direction, transfer, options) {
  const onStateRequest = () => [{ key: "pages", value: 40, crdt: "counter" }];
  const ada = await swarm.agent("ada", { ...slow, ttl: "8s", onStateRequest, ...options });
  const round = async () => {
    await until(() => direction.bytes > RATE);
    await direct.sync(["pages"], { timeout: "8s" });
  };
  await ada.hold("plan", () => Promise.all([transfer(ada), round()]), { ttl: "8s" });
  assert.equal(await direct.get("pages"), 40);
  assertSentOnce(direction);
}

describe("on a slow link", { concurrency: true }, () => {
  slowScenario("an agent stays a member during its upload", async (given) => {
    await assertStaysMember(given, given.link.up, (ada) => ada.put("large", LARGE));
    assert.equal(await given.direct.get("large"), LARGE);
  });

  for (const [how, longRequests] of Object.entries({ streamed: Infinity, polled: 0 }))
    slowScenario(`an agent stays a member during its ${how} download`, async (given) => {
      await given.direct.put("large", LARGE);
      const read = async (ada) => assert.equal(await ada.get("large"), LARGE);
      await assertStaysMember(given, given.link.down, read, { longRequests });
    });

  slowScenario("a reply that an agent first polls for is sent once", async (given) => {
    await given.direct.put("large", LARGE);
    const ada = await given.swarm.agent("ada", given.slow);
    assert.equal(await ada.get("large"), LARGE);
    assertSentOnce(given.link.down);
  });

  slowScenario("a task is held while its grant arrives", async ({ swarm, direct, slow }) => {
    const half = LARGE.slice(LARGE.length / 2);
    for (const id of ["a", "b"]) await direct.taskAdd(id, { task_id: id });
    await (await swarm.agent("bob", { url: swarm.directUrl })).work(() => half);
    await direct.taskAdd("join", { after: ["a", "b"], retries: 0 });
    const ada = await swarm.agent("ada", slow);
    const join = ({ results }) => assert.equal(results.a + results.b, LARGE);
    assert.deepEqual(await ada.work(join, { ttl: "10s" }), { done: 1 });
  });

  slowScenario("many writes that are made at once arrive", async ({ swarm, direct, slow }) => {
    const [ada, client] = [await swarm.agent("ada", slow), swarm.client(slow)];
    const small = Array.from({ length: 200 }, (_, n) => ada.put(`a/${n}`, "x".repeat(1000)));
    const medium = Array.from({ length: 16 }, (_, n) => client.put(`c/${n}`, "é".repeat(6000)));
    await Promise.all([...small, ...medium]);
    assert.equal(Object.keys(await direct.getAll()).length, 216);
    assert.equal(await direct.get("c/15"), "é".repeat(6000));
  });

  slowScenario("a client's upload resumes after a cut", async ({ swarm, link, direct, slow }) => {
    const written = swarm.client(slow).put("large", LARGE);
    await until(() => link.up.bytes > 0.7 * LARGE.length);
    link.cut();
    await written;
    assert.equal(await direct.get("large"), LARGE);
    assertSentOnce(link.up);
  });

  slowScenario(
    "an upload starts again after a restart has lost its parts",
    async (given) => {
      const { swarm, link, slow } = given;
      link.port = new URL(swarm.url).port; // which outlasts the restart
      const value = "x".repeat(3 * RATE);
      const written = swarm.client(slow).put("large", value);
      await until(() => link.up.bytes > 1.5 * RATE);
      await swarm.restart();
      await written;
      assert.equal(await swarm.client().get("large"), value);
    },
    { durable: true },
  );

  slowScenario("a slow server is kept while the other addresses refuse", async (given) => {
    // The first answer takes 4.4 s, and 3.75 s count as silence. The call needs 6.6 s of its 10.
    given.link.delay = 1_100;
    const down = await SlowLink.open(given.swarm.directUrl, RATE, 0);
    await down.close();
    const client = given.swarm.client({ ...given.slow, url: [given.link.url, down.url] });
    await client.put("plan", "north");
    assert.equal(await given.direct.get("plan"), "north");
  });

  slowScenario("a client's listing arrives", async ({ swarm, link, direct, slow }) => {
    await direct.put("large", LARGE);
    assert.deepEqual(await swarm.client(slow).getAll(), { large: LARGE });
    assertSentOnce(link.down);
  });

  slowScenario("a local copy loads", async ({ swarm, link, direct, slow }) => {
    await direct.put("large", LARGE);
    assert.equal((await swarm.client(slow).localCopy()).get("large"), LARGE);
    assertSentOnce(link.down);
  });

  slowScenario("a client with several addresses takes none for dead", async (given) => {
    given.link.delay = 800;
    const client = given.swarm.client({ ...given.slow, url: Array(3).fill(given.link.url) });
    await client.put("plan", "north");
    assert.equal(await given.direct.get("plan"), "north");
  });

  slowScenario("a timeout that is given ends a transfer", async ({ swarm, direct, slow }) => {
    await direct.put("large", LARGE);
    const options = { ...slow, timeout: "5s" };
    const callers = [swarm.client(options), await swarm.agent("ada", options)];
    await Promise.all(callers.map((one) => assert.rejects(one.get("large"), waggle.WaggleError)));
  });

  slowScenario("the default timeout ends a transfer that has stopped", async (given) => {
    const written = given.swarm.client(given.slow).put("large", LARGE);
    await until(() => given.link.up.bytes > RATE);
    given.swarm.coordinator.process.kill("SIGSTOP");
    await assert.rejects(written, waggle.Timeout);
  });
});
