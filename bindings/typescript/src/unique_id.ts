/** Returns 32 random hexadecimal digits. They are unique, but must not be used as a secret. */
export function uniqueId(): string {
  // Node 18 has no global `crypto`.
  const words =
    globalThis.crypto?.getRandomValues(new Uint32Array(4)) ??
    Uint32Array.from({ length: 4 }, () => Math.random() * 2 ** 32);
  return Array.from(words, (word) => word.toString(16).padStart(8, "0")).join("");
}
