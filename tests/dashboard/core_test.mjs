// The dashboard's computations. CMake copies the modules of web/core/ next to this file.

import assert from "node:assert/strict";
import test from "node:test";

import { diffLines } from "./diff.js";
import { valueText } from "./format.js";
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

test("rates use the server's clock and skip a restart", () => {
  for (const [uptime_ms, revision] of [
    [5000, 10],
    [7000, 50],
    [7000, 50],
    [100, 0],
    [1100, 3],
  ]) {
    swarmSeries.add({ uptime_ms, revision });
  }
  assert.deepEqual(
    swarmSeries.points.map((point) => point.values.commits),
    [20, 3],
  );
});

test("map fields that share a name are all shown", () => {
  const fields = [
    { name: "n", type: "counter", value: 1 },
    { name: "n", type: "set", value: ["a"] },
  ];
  assert.deepEqual(JSON.parse(valueText({ type: "map", fields })), { n: 1, "n (set)": ["a"] });
});
