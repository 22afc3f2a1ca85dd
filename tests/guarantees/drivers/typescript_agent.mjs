// An application of the TypeScript package. It starts each call without awaiting earlier ones.
//
//   node typescript_agent.mjs PACKAGE ID TTL URL...
//
// Each input line is a call. Each output line is a reply with the id of its call.

import { createInterface } from "node:readline";

const [module, name, ttl, ...url] = process.argv.slice(2);
const { Agent, WaggleError } = await import(module);
const agent = await Agent.connect({ url, id: name, ttl, timeout: "20s" });

function describe(error) {
  if (!(error instanceof WaggleError)) throw error;
  return { ...error.reply, code: error.code, text: error.message };
}

for await (const line of createInterface(process.stdin)) {
  const { op, id, ...args } = JSON.parse(line);
  const answered = agent.call(op, args).catch(describe);
  answered.then((reply) => console.log(JSON.stringify({ ...reply, id })));
}
await agent.close();
