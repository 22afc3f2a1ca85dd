// What an agent has set up on its server. When the membership ends, each item is restored in the next
// one, or an event names its end. The operation table says which; this class does no I/O.

import { WaggleError } from "./errors.js";
import type { AgentEvent } from "./events.js";
import { type HeldKind, type Holding, OPERATIONS } from "./generated/operations.js";
import type { OperationName, ResumeEntry } from "./generated/types.js";
import { inGroups, type JsonObject } from "./json.js";
import { entitiesOf } from "./privacy_guard.js";
import { RecentMap } from "./recent_map.js";
import { type Duration, durationText, millis } from "./values.js";

// Items of these kinds can expire unnoticed. The server limits the others.
const KEPT_MAX: Record<string, number> = {
  claim: 10_000,
  entity: 2_000_000,
  ephemeral_key: 1_000_000,
  unread_offer: 200_000,
};
const BUILT_IN_SUBSCRIPTION = "~proposals";

const ROWS = Object.values(OPERATIONS).flatMap(({ holds }) => holds);
const BY_KIND = new Map(ROWS.map((row) => [row.kind, row]));
const BY_END_EVENT = new Map(ROWS.map((row) => [row.event, row]));

interface Item {
  /** The call that restores it. */
  line?: JsonObject;
  expires?: number;
  /** Of a claim. */
  token?: number;
  outlivesMembership?: boolean;
  renewedByApplication?: boolean;
  /** Of an area watch. */
  space?: string;
}

/** The fields of each kind's end event. */
const END_FIELDS: Record<HeldKind, (name: string, item: Item, text: string) => object> = {
  area_watch: (watch, { space }) => ({ watch, space }),
  claim: (pattern, { token }) => ({ pattern, token, cause: "lost" }),
  entity: (name) => ({ space: name.split("/")[0], entity: name.split("/")[1] }),
  ephemeral_key: (key) => ({ key }),
  offer: (key) => ({ key, took: false, version: 0, round: "0".repeat(16) }),
  realtime_watch: (category, _, ended) => ({
    category,
    server_tick: 0,
    entities: [],
    removed: [],
    ended,
  }),
  subscription: (name) => ({ name }),
};

/** A line for a new membership, and what to call if that refuses it. */
export interface Restoration {
  line: JsonObject;
  /** The membership does not work without it, so it is repeated. */
  required?: boolean;
  onRefusal?: (text: string) => void;
}

function namesIn({ kind, named_by }: Holding, fields: JsonObject, reply?: JsonObject): string[] {
  if (kind === "entity") return entitiesOf({ ...fields, ...reply });
  const valueOf = (name: string) => reply?.[name] ?? fields[name];
  const field = named_by.find(valueOf);
  return field ? [`${field === "task_id" ? "~task/" : ""}${[valueOf(field)].flat()[0]}`] : [];
}

function tableOf<T>(tables: Map<string, RecentMap<T>>, kind: string): RecentMap<T> {
  return tables.getOrInsertComputed(kind, () => new RecentMap(KEPT_MAX[kind] ?? Infinity));
}

export class Holdings {
  private readonly items = new Map<HeldKind, RecentMap<Item>>();
  /** From the server's "resume" events. */
  private readonly states = new Map<ResumeEntry["kind"], RecentMap<string>>();

  /** `emit` takes the end events. It also gets an error if the item should have been restored. */
  constructor(private readonly emit: (event: AgentEvent, loss?: WaggleError) => void) {}

  tokenOf(pattern: string): number | undefined {
    return tableOf(this.items, "claim").get(pattern)?.token;
  }

  names(kind: HeldKind): string[] {
    return [...tableOf(this.items, kind).keys()];
  }

  /** If the application renews a claim itself, that tells it of the loss. */
  isRenewedByServer(pattern: string): boolean {
    const claim = tableOf(this.items, "claim").get(pattern);
    return claim !== undefined && !claim.renewedByApplication;
  }

  /** The tokens of the tasks that outlive the membership, by pattern. */
  tasks(): JsonObject {
    const tasks = [...tableOf(this.items, "claim")].filter(([, one]) => one.outlivesMembership);
    return Object.fromEntries(tasks.map(([pattern, { token }]) => [pattern, token!]));
  }

  /** Takes any call that has succeeded. */
  note(op: OperationName, args: JsonObject, reply: JsonObject): void {
    for (const row of OPERATIONS[op].holds) {
      const { kind, flag } = row;
      if (flag && !args[flag]) continue;
      // The server describes them in its "resume" events, or stores them.
      if (kind === "entity") continue;
      const releases = row.releases || args.durable;
      const item: Item = {
        line: row.rejoin === "restored" ? { ...args, op } : undefined,
        expires: performance.now() + (millis((args.ttl ?? 0) as Duration) || Infinity),
        token: reply.token as number | undefined,
        outlivesMembership: Boolean(args.survive_rejoin),
        renewedByApplication: args.renew === false,
        space: args.space as string | undefined,
      };
      for (const name of namesIn(row, args, reply))
        if (releases && name !== BUILT_IN_SUBSCRIPTION) this.forget(kind, name, args.token);
        else tableOf(this.items, kind).set(name, item);
    }
  }

  /** Takes a call that may have taken effect. What it may have replaced or removed must not return. */
  noteDoubt(op: OperationName, args: JsonObject): void {
    for (const row of OPERATIONS[op].holds)
      for (const name of row.rejoin === "restored" ? namesIn(row, args) : [])
        if (row.kind === "offer") delete tableOf(this.items, "offer").get(name)?.line;
        else if (row.releases) this.discard(row.kind, name);
  }

  /** The membership may end before the server has learned of this read. */
  noteRead(key: string): void {
    this.states.get("unread_offer")?.delete(key);
  }

  /** With a token, only that claim. */
  forget(kind: HeldKind, name: string, token?: unknown): void {
    const items = tableOf(this.items, kind);
    if (kind !== "claim" || !token || items.get(name)?.token === Number(token)) items.delete(name);
  }

  save(entries: ResumeEntry[]): void {
    for (const { kind, names, state } of entries)
      for (const name of names)
        if (state) tableOf(this.states, kind).set(name, state);
        else tableOf(this.states, kind).delete(name);
  }

  onEvent(event: AgentEvent): void {
    const [row, fields] = [BY_END_EVENT.get(event.event), event as JsonObject];
    if (event.event === "claim_gained")
      tableOf(this.items, "claim").set(event.pattern, { token: event.token });
    if (!row || (event.event === "realtime" && event.ended === undefined)) return;
    // A task may have been renewed through another node.
    for (const name of namesIn(row, fields))
      if (fields.cause !== "lost" || !tableOf(this.items, row.kind).get(name)?.outlivesMembership)
        this.forget(row.kind, name, fields.token);
  }

  /** Ends what cannot outlast its membership. */
  onMembershipLost(text: string): void {
    for (const [kind, items] of this.items)
      for (const [name, item] of BY_KIND.get(kind)!.rejoin === "ends" ? items : [])
        if (!item.outlivesMembership) this.end(kind, name, text);
  }

  /** The lines for a new membership, in order. Ends what it cannot restore. */
  *restore(received: Iterable<JsonObject>): Generator<Restoration> {
    for (const kind of this.items.keys())
      if (kind !== "offer" && BY_KIND.get(kind)!.rejoin === "restored") yield* this.repeat(kind);
    for (const line of received) yield { line };
    for (const kind of ["unread_offer", "report", "entity_settings", "entity"] as const)
      yield* this.resume(kind);
    const offers = tableOf(this.items, "offer");
    const stamps = tableOf(this.states, "offer");
    for (const [key, { line }] of offers)
      if (line && stamps.has(key)) line.resume = stamps.get(key)!;
      else this.lose("offer", key, "its outcome is unknown");
    for (const key of stamps.keys()) if (!offers.has(key)) stamps.delete(key);
    yield* this.repeat("offer");
    yield { line: { resumed: true }, required: true };
  }

  private *repeat(kind: HeldKind): Generator<Restoration> {
    const items = tableOf(this.items, kind);
    for (const [name, item] of items) {
      const left = item.expires! - performance.now();
      const onRefusal = (text: string) => items.get(name) === item && this.lose(kind, name, text);
      if (left < 1) this.end(kind, name, "its ttl has passed");
      else if (left === Infinity) yield { line: item.line!, onRefusal };
      else yield { line: { ...item.line, ttl: durationText(left) }, onRefusal };
    }
  }

  private *resume(kind: ResumeEntry["kind"]): Generator<Restoration> {
    const byState = new Map<string, string[]>();
    for (const [name, state] of tableOf(this.states, kind))
      byState.getOrInsert(state, []).push(name);
    const entries = [...byState].flatMap(([state, all]) =>
      [...inGroups(all)].map((names) => ({ kind, names, state })),
    );
    for (const resume of inGroups(entries)) {
      const onRefusal = (text: string) => {
        for (const name of resume.flatMap(({ names }) => names)) this.lose("entity", name, text);
      };
      yield { line: { resume }, onRefusal: kind === "entity" ? onRefusal : undefined };
    }
  }

  private discard(kind: HeldKind, name: string): void {
    this.forget(kind, name);
    if (kind === "entity" || kind === "offer") this.states.get(kind)?.delete(name);
  }

  private lose(kind: HeldKind, name: string, cause: string): void {
    const text = `the ${kind.replace("_", " ")} '${name}' ended with its membership: ${cause}`;
    this.end(kind, name, text, new WaggleError(text));
  }

  private end(kind: HeldKind, name: string, text: string, loss?: WaggleError): void {
    const fields = END_FIELDS[kind](name, tableOf(this.items, kind).get(name) ?? {}, text);
    this.emit({ event: BY_KIND.get(kind)!.event, ...fields, text } as AgentEvent, loss);
    this.discard(kind, name);
  }
}
