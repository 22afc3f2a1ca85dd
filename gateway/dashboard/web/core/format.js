// Formats numbers, times and stored values for display.

const exact = new Intl.NumberFormat("en");
const rounded = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });

export const number = exact.format;
export const compact = new Intl.NumberFormat("en", {
  notation: "compact",
  maximumSignificantDigits: 3,
}).format;

/** @type {(count: number, noun: string) => string} */
export const plural = (count, noun) => `${number(count)} ${noun}${count === 1 ? "" : "s"}`;

/** @param {string} name */
export const words = (name) => name.replaceAll("_", " ");

/** @type {(units: Record<string, number>, round?: (value: number) => number) => (value: number) => string} */
const inUnits =
  (units, round = Number) =>
  (value) => {
    const steps = Object.entries(units);
    const [unit, size] = steps.findLast((step) => value >= step[1]) ?? steps[0];
    return `${rounded.format(round(value / size))} ${unit}`;
  };

const TIME_UNITS = { s: 1000, min: 60_000, h: 3_600_000, d: 86_400_000 };
export const bytes = inUnits({ B: 1, kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12 });
export const duration = inUnits({ ms: 1, ...TIME_UNITS });
export const roughDuration = inUnits(TIME_UNITS, Math.floor);

/** @param {number} milliseconds */
export const ago = (milliseconds) =>
  milliseconds < 1000 ? "just now" : `${roughDuration(milliseconds)} ago`;

/**
 * The smallest of 1, 2, 5, 10, 20 and so on, or of their fractions, that is at least `value`.
 * @param {number} value
 */
export function niceCeiling(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}

/** @type {(typed: TypedValue) => unknown} */
function plainValue(typed) {
  if (typed.type === "sealed") return "(sealed: encrypted end to end)";
  if (typed.stub !== undefined) return `(${bytes(typed.size ?? 0)}, hash ${typed.hash})`;
  if (typed.base64 !== undefined) return `(base64) ${typed.base64}`;
  if (typed.values) return typed.values.map(plainValue);
  if (!typed.fields) return typed.value;
  // A map can hold one name several times, with different types.
  const fields = new Map();
  for (const field of typed.fields) {
    const name = jsonText(field.name);
    fields.set(fields.has(name) ? `${name} (${field.type})` : name, plainValue(field));
  }
  return Object.fromEntries(fields);
}

/** @param {unknown} value */
export const jsonText = (value) =>
  typeof value === "string" ? value : JSON.stringify(value, null, 2);

/** @param {TypedValue | undefined} typed */
export function valueText(typed) {
  if (!typed || typed.exists === false) return "";
  if (typed.type === "json" && typed.stub === undefined)
    return JSON.stringify(typed.value, null, 2);
  return jsonText(plainValue(typed));
}
