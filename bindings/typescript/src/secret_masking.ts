// Hides the secrets in this process's environment from the text of a task's failure, by the same
// rule as ops/workers/secret_masking.cc.

const SECRET_NAME =
  /(key|token|secret|pass(word|wd|phrase)?|_pwd|credential|auth|_pat|webhook)s?(?![a-z])/i;
const URL_PASSWORD = /:\/\/[^/:]*:([^/]*)@/;
const LENGTH_MIN = 6;

/** Empty in a browser, and in Deno without the permission to read it. */
function environment(): [string, string][] {
  try {
    return Object.entries((globalThis as { process?: { env: object } }).process?.env ?? {});
  } catch {
    return [];
  }
}

/** Each line counts separately, because messages indent or escape line breaks. */
function spellings(secret: string): string[] {
  const lines = secret.split("\n").map((line) => line.trim());
  return lines
    .filter((line) => line.length >= LENGTH_MIN)
    .flatMap((line) => [
      line,
      encodeURIComponent(line),
      JSON.stringify(line).slice(1, -1),
      line.replace(/['\\]/g, "\\$&"), // Python
      line.replaceAll("'", "'\\''"), // a shell's trace
    ]);
}

/** Mask before truncating, because a part of a secret is not recognized. */
export function maskSecrets(text: string): string {
  return environment()
    .flatMap(([name, value]) => [
      SECRET_NAME.test(name) ? value : "",
      URL_PASSWORD.exec(value)?.[1],
    ])
    .flatMap((secret) => spellings(secret ?? ""))
    .sort((one, other) => other.length - one.length) // a secret may contain another
    .reduce((masked, secret) => masked.replaceAll(secret, "***"), text);
}
