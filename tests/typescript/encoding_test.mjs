// The package's parsers and encoders, without a server.

import assert from "node:assert/strict";
import test from "node:test";
import { runInNewContext } from "node:vm";

import { EventParser } from "../../bindings/typescript/dist/event_stream.js";
import { matchesKey } from "../../bindings/typescript/dist/glob.js";
import { Client, Rejected } from "../../bindings/typescript/dist/index.js";
import { parseJson, toJson } from "../../bindings/typescript/dist/json.js";
import { encodeOffers } from "../../bindings/typescript/dist/offers.js";
import { encodeArguments, millis } from "../../bindings/typescript/dist/values.js";

/** A seeded generator of whole numbers below a limit. */
function random(seed) {
  return (limit) => (seed = (seed * 48271) % 2147483647) % limit;
}

test("generated JSON with 64-bit integers survives a round trip", () => {
  const pick = random(1);
  const scalars = [
    ...[2n ** 53n, -(2n ** 63n), 2n ** 64n - 1n, 2 ** 53 - 1, 0.1234567890123456, 1e20, 1e300],
    ...[null, true, "", "\\", '":12345678901234567890', '\\" 9007199254740993', "é\n", "🐝"],
  ];
  const many = (depth) => Array.from({ length: pick(4) }, () => generate(depth - 1));
  const generate = (depth) => {
    const kind = depth > 0 ? pick(3) : 0;
    if (kind === 0) return scalars[pick(scalars.length)];
    if (kind === 1) return many(depth);
    return Object.fromEntries(many(depth).map((one) => [["__proto__", "a"][pick(2)], one]));
  };
  for (let round = 0; round < 2000; round++) {
    const value = generate(3);
    assert.deepEqual(parseJson(toJson(value)), value);
  }
});

test("only the 64-bit integers that a number would round are read as bigints", () => {
  for (const value of [2n ** 53n, -(2n ** 53n), 10n ** 16n, 2n ** 64n - 1n, -(2n ** 63n)])
    assert.equal(parseJson(`${value}`), value);
  const numbers = [2n ** 53n - 1n, 2n ** 64n, -(2n ** 63n) - 1n, "9007199254740993.0", "1e17"];
  for (const text of numbers.map(String)) assert.equal(parseJson(text), Number(text));
});

test("what JSON cannot hold is refused", () => {
  const cycle = [];
  cycle.push(cycle);
  const others = [new Map(), new Set(), Buffer.from("a"), Promise.resolve(), () => 1, cycle];
  for (const value of [NaN, Infinity, 2n ** 64n, ...others])
    assert.throws(() => toJson({ value: [value] }), Rejected);
});

test("objects whose contents JSON would drop are refused", () => {
  class Secret {
    #text = "a";
    get text() {
      return this.#text;
    }
  }
  const values = [
    ...[new Error("a"), Object.assign(new TypeError("a"), { code: 1 }), new DOMException("a")],
    ...[/a/, new WeakMap(), new WeakSet(), new WeakRef({}), new Blob(["a"]), new Date(NaN)],
    ...[new Headers({ a: "b" }), new URLSearchParams("a=b"), new Response("a"), [1].values()],
    ...[new SharedArrayBuffer(1), Object(NaN), new Secret(), { toJSON: () => new Map() }],
    ...runInNewContext("[new Error('a'), new Map(), new Date(NaN)]"),
  ];
  for (const value of values) assert.throws(() => toJson({ value }), Rejected, String(value));
  assert.throws(() => encodeOffers(new Map([["a", 1]])), Rejected);
});

test("an undefined dependency is refused", () => {
  assert.throws(() => encodeArguments({ depends_on: { a: undefined } }), Rejected);
  assert.deepEqual(encodeArguments({ depends_on: { a: 0 } }), { depends_on: { a: 0 } });
});

test("objects that JSON keeps are written as JSON.stringify() writes them", () => {
  class Empty {
    method() {}
  }
  class Tagged {
    name = "a";
    [Symbol.toStringTag] = "Tagged";
  }
  const values = [
    ...[new Date(0), new URL("http://a/"), Object.create(null), new Empty(), new Tagged(), "🐝"],
    ...[Object(1), Object(""), Object.assign(new Error("a"), { toJSON: () => "a" })],
    ...runInNewContext("[{}, [], new Date(0)]"),
  ];
  assert.equal(toJson(values), JSON.stringify(values));
});

test("half of a surrogate pair is refused in values and names", () => {
  for (const value of ["a\ud83d", "\udc1da", { "\ud83d": 1 }, { toJSON: () => "\ud83d" }])
    assert.throws(() => toJson({ value }), Rejected);
});

test("an event stream parses the same wherever it is cut", () => {
  const text =
    'retry: 1000\n\n: comment\nevent: change\nid: a@1\ndata: {"key":"x\u2028: y"}\n\n' +
    'event: synced\r\ndata:{"a":\r\ndata: 1}\r\n\r\nevent: unfinished\ndata: {}\n';
  const pick = random(2);
  for (let round = 0; round < 500; round++) {
    const [parser, events] = [new EventParser(), []];
    for (let at = 0; at < text.length;)
      events.push(...parser.push(text.slice(at, (at += pick(12)))));
    assert.deepEqual(events, [
      { name: "change", id: "a@1", data: { key: "x\u2028: y" } },
      { name: "synced", id: undefined, data: { a: 1 } },
    ]);
  }
});

test("patterns match as a regular expression does", () => {
  const pick = random(3);
  const word = (letters) => Array.from({ length: pick(7) }, () => letters[pick(letters.length)]);
  for (let round = 0; round < 5000; round++) {
    const [pattern, key] = [word("ab*?").join(""), word("ab*").join("")];
    const oracle = new RegExp(`^${pattern.replaceAll("?", ".").replaceAll("*", ".*")}$`);
    assert.equal(matchesKey(pattern, key), oracle.test(key), `${pattern} ${key}`);
  }
  assert(matchesKey("??", "é") && !matchesKey("?", "é"));
  assert(matchesKey("~task/*", "~task/a") && !matchesKey("*", "~task/a"));
});

test("invalid options are refused before anything is sent", () => {
  assert.deepEqual(["1.5s", "2m", 250].map(millis), [1500, 120_000, 250]);
  for (const duration of ["5", "soon", "1.2.3s", -1, NaN])
    assert.throws(() => millis(duration), Rejected);
  const url = "http://127.0.0.1:1";
  const urls = [undefined, [], "tcp://127.0.0.1:1", "127.0.0.1:1"].map((one) => ({ url: one }));
  for (const options of [...urls, { url, token: "a\nb" }, { url, timeout: 0 }])
    assert.throws(() => new Client(options), Rejected);
});
