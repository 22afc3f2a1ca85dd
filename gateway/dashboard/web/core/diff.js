// Compares texts line by line.

/** @typedef {{kind: "same" | "added" | "removed", text: string}} DiffLine */

// Beyond this many pairs of lines, the changed region is reported as replaced whole.
const MAX_COMPARISONS = 1_000_000;

/** @type {(kind: DiffLine["kind"], lines: string[]) => DiffLine[]} */
const mark = (kind, lines) => lines.map((text) => ({ kind, text }));

/**
 * Keeps a longest common subsequence.
 * @type {(before: string[], after: string[]) => DiffLine[]}
 */
function align(before, after) {
  const size = before.length * after.length;
  if (size === 0 || size > MAX_COMPARISONS)
    return [...mark("removed", before), ...mark("added", after)];
  const common = Array.from({ length: before.length + 1 }, () => new Uint16Array(after.length + 1));
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = after.length - 1; j >= 0; j--) {
      common[i][j] =
        before[i] === after[j]
          ? common[i + 1][j + 1] + 1
          : Math.max(common[i + 1][j], common[i][j + 1]);
    }
  }
  /** @type {DiffLine[]} */
  const lines = [];
  let [i, j] = [0, 0];
  while (i < before.length && j < after.length) {
    if (before[i] === after[j]) {
      lines.push({ kind: "same", text: before[i++] });
      j++;
    } else if (common[i + 1][j] >= common[i][j + 1]) {
      lines.push({ kind: "removed", text: before[i++] });
    } else {
      lines.push({ kind: "added", text: after[j++] });
    }
  }
  return [...lines, ...mark("removed", before.slice(i)), ...mark("added", after.slice(j))];
}

/** @type {(beforeText: string, afterText: string) => DiffLine[]} */
export function diffLines(beforeText, afterText) {
  const [before, after] = [beforeText, afterText].map((text) => (text ? text.split("\n") : []));
  const shorter = Math.min(before.length, after.length);
  let [head, tail] = [0, 0];
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  return [
    ...mark("same", before.slice(0, head)),
    ...align(before.slice(head, before.length - tail), after.slice(head, after.length - tail)),
    ...mark("same", before.slice(before.length - tail)),
  ];
}

/**
 * Restores the line endings that a text area has turned into LF. An edited line keeps its ending,
 * and a new line gets that of the line before it.
 * @type {(original: string, edited: string) => string}
 */
export function withLineEndings(original, edited) {
  const endings = original.match(/\r\n?|\n/g) ?? [];
  const parts = [];
  let passed = 0; // lines of the original
  let reused = 0; // of those, the lines whose endings are no longer available
  for (const { kind, text } of diffLines(original.replace(/\r\n?/g, "\n"), edited)) {
    if (kind !== "added") passed++;
    if (kind === "removed") continue;
    reused = kind === "same" ? passed : Math.min(reused + 1, passed);
    parts.push(text, endings[Math.max(reused - 1, 0)] ?? endings.at(-1) ?? "\n");
  }
  return parts.slice(0, -1).join("");
}
