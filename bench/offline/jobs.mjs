// The measured work, which runs unchanged in Node and in a page.
//
// A place is { side, url, swarm, storage }. Without `storage`, it stands for the server's data.
// A range is { count, first, step, edition }: which keys, and which of their values.

import PouchDB from "./durable_pouch.mjs";
import { Agent } from "./waggle/dist/index.js";

const BATCH = 1_000; // PouchDB replicates more slowly with its default of 100
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export const now = () => performance.now();

function entriesOf({ count, first = 0, step = 1, edition = 0 }) {
  return Array.from({ length: count }, (_, index) => {
    const number = first + index * step;
    const title = `Note ${number}, which has about one hundred bytes with its other fields`;
    return [`p/${String(number).padStart(7, "0")}`, { done: false, edition, number, title }];
  });
}

async function until(condition) {
  for (const deadline = now() + 120_000; !condition(); await sleep(1))
    if (now() > deadline) throw new Error(`not in time: ${condition}`);
}

async function openWaggle({ url, swarm, storage }) {
  const agent = await Agent.connect({ url, swarm, storage, timeout: "2m" });
  let copy;
  const put = (entry) => (storage ? agent.put(...entry).stored : agent.put(...entry));
  const load = async () => (copy = await agent.localCopy("p/*", { offline: true }));
  return {
    put,
    load,
    putAll: (entries) => Promise.all(entries.map(put)),
    send: () => until(() => agent.pending === 0).then(() => agent.waitStored()),
    catchUp: () => until(() => copy.caughtUp).then(() => agent.waitStored()),
    read: (keys) => load().then(() => [copy.size, keys.map((key) => copy.get(key))]),
    close: () => agent.close(),
  };
}

async function openPouch({ url, swarm, storage }) {
  const remote = `${url}/${swarm}`;
  const db = new PouchDB(storage ?? remote);
  await db.info();
  return {
    put: ([_id, value]) => db.put({ _id, value }),
    load() {},
    async putAll(entries) {
      const old = storage ? undefined : await db.allDocs({ keys: entries.map(([key]) => key) });
      await db.bulkDocs(
        entries.map(([_id, value], at) => ({ _id, _rev: old?.rows[at].value?.rev, value })),
      );
    },
    // Only the client keeps a checkpoint, which saves a request and a sync per batch.
    send: () => db.replicate.to(remote, { batch_size: BATCH, checkpoint: "source" }),
    catchUp: () => db.replicate.from(remote, { batch_size: BATCH, checkpoint: "target" }),
    async read(keys) {
      const { rows } = await db.allDocs({ keys, include_docs: true });
      return [(await db.info()).doc_count, rows.map(({ doc }) => doc?.value)];
    },
    close: () => db.close(),
  };
}

/** Returns the milliseconds that `body` took, without and with opening the place. */
async function timeAt(place, body, prepare) {
  const start = now();
  const store = await (place.side === "Waggle" ? openWaggle : openPouch)(place);
  await prepare?.(store);
  const opened = now();
  await body(store);
  const end = now();
  await store.close();
  return { alone: end - opened, withOpening: end - start };
}

export function storeAll(place, range) {
  const entries = entriesOf(range);
  return timeAt(place, (store) => store.putAll(entries));
}

export function storeEach(place, range) {
  const entries = entriesOf(range);
  return timeAt(place, async (store) => {
    for (const entry of entries) await store.put(entry);
  });
}

export const send = (place) => timeAt(place, (store) => store.send());
export const catchUp = (place) =>
  timeAt(
    place,
    (store) => store.catchUp(),
    (store) => store.load(),
  );

/** Throws unless the place has `total` keys, among them those of the range with their values. */
export function verify(place, range, total = range.count) {
  const entries = entriesOf(range);
  return timeAt(place, async (store) => {
    const [size, values] = await store.read(entries.map(([key]) => key));
    const wrong = entries.filter(([, value], at) =>
      Object.keys(value).some((field) => values[at]?.[field] !== value[field]),
    );
    if (size !== total || wrong.length > 0)
      throw new Error(`${JSON.stringify(place)}: ${size} of ${total} keys, ${wrong.length} wrong`);
  });
}

let finish, typists; // of the job that is open between two calls

/** Notes when each value of the key "tick" shows in a local copy. */
export async function watch(url) {
  const agent = await Agent.connect({ url, storage: "idle" });
  const shown = [];
  await agent.localCopy("tick", { onChange: (_, copy) => (shown[copy.get("tick")] ??= now()) });
  finish = (count) =>
    until(() => shown[count - 1])
      .then(() => agent.close())
      .then(() => shown);
}

export const endWatch = (count) => finish(count);

export async function openText(key, size, urls) {
  const shown = []; // by the length of the follower's text beyond `size`
  const note = ({ value }) => {
    while (shown.length < value.length - size) shown.push(now());
  };
  const agents = await Promise.all(
    urls.map((url, at) => Agent.connect({ url, storage: `${key} ${at}` })),
  );
  const writer = await agents[0].sharedText(key);
  const follower = await agents[1].sharedText(key, { onChange: note });
  if (writer.value.length !== size) throw new Error(`'${key}' has another length than ${size}`);
  typists = { agents, writer, follower, shown, size };
}

/** Types in the middle of the text. Returns how long each keystroke took to show at the follower. */
export async function type(count, interval) {
  const { writer, follower, shown, size } = typists;
  const [typed, before] = [[], shown.length];
  for (let at = 0; at < count; at++) {
    typed.push(now());
    writer.insert(size / 2 + before + at, "keystroke"[at % 9]);
    await sleep(interval);
  }
  await until(() => !writer.pending && follower.value === writer.value);
  return typed.map((time, at) => shown[before + at] - time);
}

export async function closeText() {
  for (const agent of typists.agents) await agent.close();
}
