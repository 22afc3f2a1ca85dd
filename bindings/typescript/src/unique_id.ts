/** Returns 32 random hexadecimal digits. They are unique, but must not be used as a secret. */
export function uniqueId(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}
