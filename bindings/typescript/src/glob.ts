// Key patterns: * matches any text, and ? matches one byte. A final / stands for /*.

const [STAR, QUESTION_MARK] = [0x2a, 0x3f];
const encoder = new TextEncoder();

/** The text before the first wildcard. */
export function prefixOf(pattern: string): string {
  return pattern.replace(/[*?].*/s, "");
}

export function isPlainKey(pattern: string): boolean {
  return prefixOf(pattern) === pattern && !pattern.endsWith("/");
}

/** A leading wildcard does not match the ~ keys of claims, tasks and proposals. */
export function matchesKey(pattern: string, key: string): boolean {
  if (pattern.endsWith("/")) return matchesKey(`${pattern}*`, key);
  if (key.startsWith("~") && !pattern.startsWith("~")) return false;
  if (!key.startsWith(prefixOf(pattern))) return false;
  const [wanted, bytes] = [encoder.encode(pattern), encoder.encode(key)];
  let at = 0;
  let star: { after: number; end: number } | undefined; // the last *, and where its match ends
  for (let read = 0; read < bytes.length;) {
    if (wanted[at] === STAR) {
      star = { after: ++at, end: read };
    } else if (wanted[at] === QUESTION_MARK || wanted[at] === bytes[read]) {
      [at, read] = [at + 1, read + 1];
    } else if (star) {
      [at, read] = [star.after, ++star.end];
    } else {
      return false;
    }
  }
  return wanted.subarray(at).every((byte) => byte === STAR);
}
