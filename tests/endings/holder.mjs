// The TypeScript program that holders.py describes.
// usage: node holder.mjs PACKAGE TTL URL SWARM ENDING TIMEOUT_SECONDS WRITES

import { createInterface } from "node:readline";

const [module, ttl, url, swarm, ending, seconds, writes] = process.argv.slice(2);
const { Agent } = await import(module);
const agent = await Agent.connect({ url, swarm, id: "holder", ttl, timeout: `${seconds}s` });
const model = new Blob(["a".repeat(2 ** 20), "b".repeat(2 ** 20)]);

async function follow(events) {
  for await (const { event, ...fields } of events) console.error(event, JSON.stringify(fields));
}

/** Without this handler, Node would report the first rejection by ending the process. */
function start(key, write) {
  write.catch(({ code, message }) =>
    console.error(`write of '${key}' failed: ${code}: ${message}`),
  );
}

const commands = {
  async prefetch() {
    for (let i = 0; i < 4; i++) {
      const options = { batch: 10, ttl: "10m", renew: false, survive_rejoin: true }; // as in work()
      const { pattern } = await agent.taskClaim(options);
      await agent.taskDone(pattern.slice("~task/".length));
    }
  },
  upload() {
    start("model", agent.putStream("model", model));
  },
  edit() {
    for (const key of ["doc/changed", "doc/unchanged"])
      start(key, agent.put(key, "mine", { if_unchanged: true }));
  },
  write() {
    for (const key of ["lock", "taken"]) start(key, agent.put(key, "mine"));
    for (let i = 0; i < Number(writes); i++) start("count", agent.incr("count"));
  },
};

void follow(agent.events());
await agent.subscribe({ pattern: "news/*" });
await agent.get("doc/changed");
await agent.get("doc/unchanged");
await agent.offer("bid", "mine");
await agent.claim("lock", { ttl: "10m" });
await agent.put("status", "mine", { ephemeral: true });
await agent.presenceSet("yard", { entity: "van", position: [0, 0], status: "busy" });
await agent.presenceSet("yard", { entity: "van", position: [3, 4] });
await agent.presenceSet("yard", { entity: "cart", position: [0, 0] });
await agent.presenceWatch("street", { watch: "gate", position: [0, 0], radius: 5 });
await agent.realtimeWatch("arena");
console.error("holding");

for await (const command of createInterface({ input: process.stdin })) {
  if (command === "end") break;
  await commands[command]();
  console.log(JSON.stringify({ event: command }));
}
if (ending === "exception") throw new Error("planned exception");
if (ending === "scope") {
  await using scoped = agent;
  void scoped;
} else await agent.close();
