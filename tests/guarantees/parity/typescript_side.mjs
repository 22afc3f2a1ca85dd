// Evaluates the TypeScript column of the table, one expression per input line.
//
//   node typescript_side.mjs PACKAGE

import { createInterface } from "node:readline";
import { runInThisContext } from "node:vm";

const waggle = await import(process.argv[2]);

globalThis.waggle = waggle;
globalThis.fail = (error) => {
  throw error;
};
globalThis.first = async (feed) => {
  for await (const item of feed) return item;
};

// Claims and area watches end with their membership, as tests/endings checks.
globalThis.rejoin = async (agent) => {
  if (["claim", "area_watch"].some((kind) => agent.holdings.names(kind).length > 0)) return;
  await Promise.all([globalThis.first(agent.events("rejoined")), agent.membership.leave()]);
};

function plain(name, value) {
  if (value instanceof Uint8Array) return { bytes: [...value] };
  return typeof value === "bigint" ? { integer: String(value) } : value;
}

async function outcomeOf(expression) {
  try {
    return { result: (await runInThisContext(`(async () => ${expression})()`)) ?? null };
  } catch (error) {
    if (!(error instanceof waggle.WaggleError))
      return { error: error instanceof TypeError ? error.stack : "thrown" };
    return { error: error.name, reason: error.reason, text: error.message };
  }
}

for await (const line of createInterface(process.stdin))
  console.log(JSON.stringify(await outcomeOf(JSON.parse(line).expression), plain));
