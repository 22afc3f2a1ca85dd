// The dashboard's computations. CMake copies the modules of web/core/ next to this file.

import assert from "node:assert/strict";
import test from "node:test";

import { diffLines, withLineEndings } from "./diff.js";
import { valueText } from "./format.js";
import { escapeInvisible } from "./invisible.js";
import { quantile, swarmSeries } from "./series.js";

const without = (lines, kind) =>
  lines
    .filter((line) => line.kind !== kind)
    .map((line) => line.text)
    .join("\n");

test("a diff reproduces both texts", () => {
  const texts = Array.from({ length: 81 }, (_, n) => [...n.toString(3)].join("\n"));
  texts.push("", "\n", "a\nb\n".repeat(600), "b\nc\n".repeat(600));
  for (const before of texts) {
    for (const after of texts) {
      const lines = diffLines(before, after);
      assert.deepEqual([without(lines, "added"), without(lines, "removed")], [before, after]);
    }
  }
});

test("an edit keeps the line endings", () => {
  for (const [original, edited, expected] of [
    ["a\r\nb\r\n", "a\nx\nb\nc\n", "a\r\nx\r\nb\r\nc\r\n"],
    ["a\r\nb", "x\na\nb\nc", "x\r\na\r\nb\r\nc"],
    ["a\r\nb\nc\rd\n", "A\nB\nc\nd\n", "A\r\nB\nc\rd\n"],
    ["a\nb\r\nc\n", "b\nc\n", "b\r\nc\n"],
    ["", "a\nb", "a\nb"],
    ["a\r\n", "", ""],
  ])
    assert.equal(withLineEndings(original, edited), expected);
});

test("a diff keeps the lines between changes", () => {
  const kinds = diffLines("a\nb\nc", "x\nb\nc\nd").map((line) => line.kind);
  assert.deepEqual(kinds, ["removed", "added", "same", "same", "added"]);
});

test("a quantile covers only the observations between two samples", () => {
  const sample = (fast, count) => ({
    metrics: [
      {
        name: "h",
        count,
        buckets: [
          [1, fast],
          [3, count],
        ],
      },
    ],
  });
  assert.equal(quantile([sample(100, 100), sample(100, 110)], "h", 0.5), 2);
  assert.equal(quantile([sample(5, 9), sample(5, 9)], "h", 0.5), NaN);
});

/** Plays [browser time, uptime, revision] samples. A sample without an uptime is a failed poll. */
function commitRates(context, samples) {
  let now = 0;
  context.mock.method(Date, "now", () => now);
  let data;
  swarmSeries.add({});
  for (const [time, uptime_ms, revision] of samples) {
    now = time;
    if (uptime_ms) data = { uptime_ms, revision };
    swarmSeries.add({ data, error: uptime_ms ? undefined : new Error() });
  }
  return swarmSeries.points
    .flatMap(({ values, afterGap }, index) =>
      [index > 0 && afterGap ? "gap" : [], values?.commits ?? []].flat(),
    )
    .join(" ");
}

test("rates use the server's clock, and a restart is a gap", (context) => {
  const samples = [
    [0, 5000, 10],
    [1, 7000, 50],
    [2, 7000, 50],
    [3, 100, 0],
    [4, 1100, 3],
  ];
  assert.equal(commitRates(context, samples), "20 gap 3");
});

test("the server's samples come once, before the page's own and without a gap", (context) => {
  commitRates(context, [
    [0, 10_000, 60],
    [2000, 12_000, 62],
  ]);
  const history = [0, 10, 60].map((revision, index) => ({ uptime_ms: index * 5000, revision }));
  const data = { uptime_ms: 12_000, revision: 62, history };
  swarmSeries.prepend({ data });
  swarmSeries.prepend({ data: { ...data } });
  assert.deepEqual(
    swarmSeries.points.map(({ time, values, afterGap }) => `${time} ${values.commits} ${afterGap}`),
    ["-5000 2 false", "0 10 false", "2000 1 false"],
  );
});

test("an outage is a gap from its start, and no rate spans it", (context) => {
  const outage = [[0, 1000, 0], [1000, 2000, 5], [2000], [3000]];
  assert.equal(commitRates(context, outage), "5 gap");
  assert.equal(commitRates(context, [...outage, [4000, 5000, 900], [5000, 6000, 907]]), "5 gap 7");
});

test("a pause is a gap, but regularly slow polling is not", (context) => {
  const times = [1, 3, 5, 15, 25, 35].map((seconds) => [1000 * seconds, 1000 * seconds, seconds]);
  assert.equal(commitRates(context, times), "1 1 gap 1 1 1");
});

test("invisible characters are named, and visible text is left alone", () => {
  for (const point of [
    "202E",
    "2066",
    "200B",
    "200D",
    "00AD",
    "00A0",
    "0000",
    "000A",
    "3164",
    "FE0F",
    "E0041",
  ]) {
    const character = String.fromCodePoint(parseInt(point, 16));
    assert.equal(escapeInvisible(`a${character}b`), `a<U+${point}>b`);
  }
  for (const text of ["a b", "\u05d0\u05d1", "e\u0301", "\u2764\ufe0f", "\u{1f469}\u200d\u{1f4bb}"])
    assert.equal(escapeInvisible(text, "name"), text);
  assert.equal(escapeInvisible(" a  b ", "name"), "<U+0020>a <U+0020>b<U+0020>");
  assert.equal(escapeInvisible("a\r\n\tb\rc", "block"), "a\r\n\tb<U+000D>c");
});

test("map fields that share a name are all shown", () => {
  const fields = [
    { name: "n", type: "counter", value: 1 },
    { name: "n", type: "set", value: ["a"] },
  ];
  assert.deepEqual(JSON.parse(valueText({ type: "map", fields })), { n: 1, "n (set)": ["a"] });
});

test("a large value is shown by its size and hash", () => {
  for (const type of ["text", "json", "bytes"])
    assert.equal(valueText({ type, size: 2e6, hash: "c0ffee", stub: "AA" }), "(2 MB, hash c0ffee)");
});
