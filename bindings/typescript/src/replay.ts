// What a write makes of a value if nobody comes in between. The coordinator has the same rules, and
// tests/guarantees/offline_parity_test.py compares the two.

import { type Json, type JsonObject, sameJson, stringify } from "./json.js";
import { type Value, valueOf, withoutRoundingError } from "./values.js";

/** A key's value, and the type that its record names. */
export interface Typed {
  type: string;
  value: Value;
}

type Members = Record<string, Value>;
type Edit = (value: Value | undefined, args: JsonObject, inDocument: boolean) => Value | undefined;

const MISFIT = new Error("the coordinator would refuse this write");

function fit(condition: unknown): asserts condition {
  if (!condition) throw MISFIT;
}

function isObject(value: unknown): value is Members {
  return Object(value) === value && !Array.isArray(value) && !(value instanceof Uint8Array);
}

function memberOf(object: Members, name: string): Value | undefined {
  return Object.hasOwn(object, name) ? object[name] : undefined;
}

function withMember(object: Members, name: string, value: Value | undefined): Members {
  const copy = { ...object, [name]: value! };
  if (value === undefined) delete copy[name];
  return copy;
}

function mergePatch(value: Value | undefined, patch: Json): Value {
  if (!isObject(patch)) return patch;
  let merged = isObject(value) ? value : {};
  for (const [name, one] of Object.entries(patch as JsonObject))
    merged = withMember(
      merged,
      name,
      one === null ? undefined : mergePatch(memberOf(merged, name), one),
    );
  return merged;
}

function namesIn(pointer: Json | undefined): string[] {
  const names = String(pointer).split("/").slice(1);
  return names.map((name) => name.replaceAll("~1", "/").replaceAll("~0", "~"));
}

/** Replaces what the pointer names with `change` of it. With `adds`, it need not exist. */
function changeAt(
  value: Value | undefined,
  [name, ...rest]: string[],
  adds: boolean,
  change: (old: Value | undefined) => Value | undefined,
): Value | undefined {
  fit(value !== undefined || (adds && name === undefined));
  if (name === undefined) return change(value);
  if (isObject(value))
    return withMember(value, name, changeAt(memberOf(value, name), rest, adds, change));
  fit(Array.isArray(value) && /^(0|[1-9]\d*|-)$/.test(name));
  const at = name === "-" ? value.length : Number(name);
  fit(at <= value.length);
  const item = changeAt(value[at], rest, adds, change);
  const end = adds && rest.length === 0 ? at : at + 1;
  return [...value.slice(0, at), ...(item === undefined ? [] : [item]), ...value.slice(end)];
}

function patchStep(document: Value | undefined, step: JsonObject): Value | undefined {
  const { op, path, from } = step;
  let value: Value | undefined = step.value;
  if (op === "move" || op === "copy")
    document = changeAt(document, namesIn(from), false, (old) => {
      value = old;
      return op === "copy" ? old : undefined;
    });
  return changeAt(
    document,
    namesIn(path),
    op === "add" || op === "move" || op === "copy",
    (old) => {
      fit(op !== "test" || sameJson(old, value));
      return op === "remove" ? undefined : value;
    },
  );
}

function sum(total: Value | undefined = 0, amount: Json = 1): Value {
  fit(typeof total === "number" || typeof total === "bigint");
  if (![total, amount].every((one) => Number.isInteger(Number(one))))
    return withoutRoundingError(Number(total) + Number(amount));
  const whole = BigInt(total) + BigInt(typeof amount === "bigint" ? amount : Number(amount));
  return Number.isSafeInteger(Number(whole)) ? Number(whole) : whole;
}

function elementsOf({ elements }: JsonObject): Value[] {
  return valueOf({ type: "list", value: elements }) as Value[];
}

/** The order of a set: strings by code point, then bytes, then objects. */
function sorted(elements: Value[]): Value[] {
  const encoder = new TextEncoder();
  const rankOf = (one: Value) => {
    const [kind, bytes] =
      one instanceof Uint8Array
        ? ["1", one]
        : typeof one === "string"
          ? ["0", encoder.encode(one)]
          : ["2", encoder.encode(stringify(one))];
    return bytes.reduce((rank, byte) => rank + String.fromCharCode(byte), kind);
  };
  const ranked = elements.map((one) => [rankOf(one), one] as const);
  return ranked.sort(([a], [b]) => (a < b ? -1 : +(a > b))).map(([, one]) => one);
}

function splice(value: Value | undefined, args: JsonObject, at?: Json, count: Json = 0): Value {
  value ??= args.elements || args.type === "list" ? [] : "";
  fit(Array.isArray(value) || (typeof value === "string" && !args.elements));
  fit((args.elements ?? args.text ?? at) !== undefined);
  if (at === undefined && typeof value === "string") return value + args.text;
  const units = [...value];
  const start = Number(at ?? units.length);
  fit(start + Number(count) <= units.length);
  const added = args.elements ? elementsOf(args) : args.text === undefined ? [] : [args.text];
  const result = [...units.slice(0, start), ...added, ...units.slice(start + Number(count))];
  return typeof value === "string" ? result.join("") : result;
}

function extreme(sign: number): Edit {
  return (old, { value }) =>
    old === undefined || (sign > 0 ? value! > old! : value! < old!) ? value : old;
}

const put: Edit = (_, args) => {
  const value = valueOf({ type: "json", value: args.value, base64: args.base64 })!;
  return args.beside ? [value] : value;
};
const remove: Edit = () => undefined;

/** By operation: the type of a new key, the types that it fits, and its effect. */
const RULES: Record<string, [type: string, fits: RegExp, edit: Edit]> = {
  put: ["", /^(text|json|bytes|detached|multi-register)$/, put],
  setfield: ["", /^$/, put],
  delete: ["", /./, remove],
  rmfield: ["", /^$/, remove],
  patch: [
    "json",
    /^json$/,
    (old, { patch }) =>
      Array.isArray(patch)
        ? (patch as JsonObject[]).reduce(patchStep, old ?? {})
        : mergePatch(old, patch!),
  ],
  incr: [
    "counter",
    /counter$|^json$/,
    (old, { amount, type }) => {
      const total = sum(old ?? undefined, amount);
      fit(!(Number(type === "grow-counter" ? amount : type === "bounded-counter" && total) < 0));
      return total;
    },
  ],
  reset: ["", /^resettable/, (old) => (old === undefined ? old : 0)],
  add: [
    "set",
    /set$|^json$/,
    (old = [], args, inDocument) => {
      fit(Array.isArray(old));
      const all = [...old];
      for (const one of sorted(elementsOf(args)))
        if (!all.some((held) => sameJson(held, one))) all.push(one);
      return inDocument ? all : sorted(all);
    },
  ],
  remove: [
    "",
    /^(remove-wins-)?set$|^json$/,
    (old, args) => {
      if (args.type === "remove-wins-set") old ??= []; // it keeps a tombstone
      fit(args.type !== "grow-set" && (old === undefined || Array.isArray(old)));
      return old?.filter((held) => !elementsOf(args).some((one) => sameJson(held, one)));
    },
  ],
  max: ["max", /^max$/, extreme(1)],
  min: ["min", /^min$/, extreme(-1)],
  once: ["once", /^once$/, () => true],
  on: ["enable-flag", /flag$/, () => true],
  off: ["enable-flag", /flag$/, () => false],
  insert: ["shared-text", /^(shared-text|list)$/, (old, args) => splice(old, args, args.at)],
  erase: ["", /^(shared-text|list)$/, (old, args) => splice(old, args, args.at, args.count ?? 1)],
  append: ["shared-text", /^(shared-text|list|json)$/, (old, args) => splice(old, args)],
};

function editField(
  value: Value | undefined,
  [name, ...rest]: string[],
  edit: (old: Value | undefined) => Value | undefined,
): Value | undefined {
  if (name === undefined) return edit(value);
  const members = value ?? {};
  fit(isObject(members));
  const field = editField(memberOf(members, name), rest, edit);
  return field === undefined && value === undefined ? value : withMember(members, name, field);
}

/** The names that lead to the field of a call. */
export function fieldOf({ field = [] }: JsonObject): string[] {
  return [field].flat() as string[];
}

/** The members at the top of a document that a JSON Patch names, or undefined for all of them. */
export function membersNamed(patch: Json[]): string[] | undefined {
  const pointers = patch.flatMap((step) => [Object(step).path, Object(step).from ?? []].flat());
  return pointers.includes("") ? undefined : pointers.map((pointer) => namesIn(pointer)[0]!);
}

/** An edit turns an empty string or array into a text or list. */
export function startsSequence(held: Typed | undefined, op: string, args: JsonObject): boolean {
  const isEmpty = (held?.value === "" && args.text) || (sameJson(held?.value, []) && args.elements);
  const isEdit = /^(insert|append)$/.test(op) && fieldOf(args).length === 0;
  return !!isEmpty && isEdit && /^(text|json)$/.test(held!.type);
}

/** Returns the same value if the write would be refused. It changes none of its arguments. */
export function replay(held: Typed | undefined, op: string, args: JsonObject): Typed | undefined {
  if (!Object.hasOwn(RULES, op)) return held;
  const [newType, fits, edit] = RULES[op]!;
  const path = fieldOf(args);
  const kept = startsSequence(held, op, args) ? undefined : held;
  if (kept && !(path.length > 0 ? /^(map|json)$/ : fits).test(kept.type)) return held;
  // A named type must be the key's, and JSON takes only an operation's default type.
  if (kept && args.type && /^(incr|add|remove|on|off)$/.test(op) && kept.type !== "map") {
    if (kept.type === "json" ? !/^(counter|set)$/.test(String(args.type)) : kept.type !== args.type)
      return held;
  }
  if (kept?.type === "list" && args.text !== undefined) return held;
  try {
    const value = editField(kept?.value, path, (old) => edit(old, args, kept?.type === "json"));
    if (value === undefined) return undefined;
    if (path.length > 0) return { type: kept?.type ?? "map", value };
    if (op !== "put")
      return {
        type: kept?.type ?? String(args.type ?? (args.elements && op !== "add" ? "list" : newType)),
        value,
      };
    const content =
      args.base64 !== undefined ? "bytes" : typeof args.value === "string" ? "text" : "json";
    const type = args.beside ? "multi-register" : String(args.type ?? content);
    return kept && (kept.type === "multi-register") !== !!args.beside ? held : { type, value };
  } catch {
    return held; // MISFIT, or arguments that the server will call invalid
  }
}
