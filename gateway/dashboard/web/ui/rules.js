// Describes the rules that decide between concurrent values.

/** @type {Record<string, string>} */
const REASONS = {
  lww: "The value with the latest timestamp wins.",
  fww: "The first value written wins.",
  vector: "The causally latest value wins.",
  merge: "The offers were combined by a three-way merge.",
  crdt: "The offers were joined as a CRDT.",
  custom: "A custom function combined the offers.",
  manual: "The policy leaves the decision to a person.",
  keep: "The current value was kept.",
};

/**
 * Puts a receipt's rule, such as "quorum(600) otherwise lww", into words.
 * @param {string} rule
 */
export function explainRule(rule) {
  const steps = rule.split(" otherwise ");
  const sentences = steps.map((step, index) => {
    const [name, parameter] = step.split(/[()]/);
    const decided = index === steps.length - 1;
    if (name === "quorum")
      return `${decided ? "One" : "No"} value reached the quorum of ${Number(parameter) / 10}%.`;
    return decided
      ? (REASONS[name] ?? `Decided by ${step}.`)
      : `The ${name} strategy could not decide.`;
  });
  return sentences.join(" ");
}
