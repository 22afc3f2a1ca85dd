/** Returns 32 random hexadecimal digits. They are unique, but must not be used as a secret. */
export function uniqueId(): string {
  const words = crypto.getRandomValues(new Uint32Array(4));
  return Array.from(words, (word) => word.toString(16).padStart(8, "0")).join("");
}
