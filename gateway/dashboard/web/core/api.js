// The client of /v1/.

const TIMEOUT_MS = 15_000;
const TOKEN_ITEM = "waggle.token";
const GET_ONLY = new Set(["whoami", "metrics"]);
const HAS_USER_VALUES = new Set([
  "get",
  "key_history",
  "conflict_show",
  "task_show",
  "proposal_show",
  "node_get",
  "receipt_show",
]);

export class ApiError extends Error {
  /**
   * @param {number} status The HTTP status, or 0 if there was no usable response.
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
  }

  get transient() {
    return [0, 429, 502, 503, 504].includes(this.status);
  }
}

export const token = () => sessionStorage.getItem(TOKEN_ITEM) ?? "";

/** @param {string} value Empty to sign out. */
export function setToken(value) {
  sessionStorage.setItem(TOKEN_ITEM, value);
}

/**
 * Keeps the digits of a number that a double would round, so that it is shown and edited exactly.
 * @type {(name: string, value: unknown, context: {source?: string}) => unknown}
 */
function keepDigits(_name, value, { source = "" }) {
  const mayRound = typeof value === "number" && /.{16}|e[+-]?\d{3}/i.test(source);
  return mayRound ? JSON.rawJSON(source) : value;
}

/** @type {(name: string, swarm: string | undefined, args: Args) => Promise<Response>} */
function send(name, swarm, args) {
  const headers = new Headers(token() ? { Authorization: `Bearer ${token()}` } : {});
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  if (GET_ONLY.has(name)) {
    const search = new URLSearchParams(Object.entries(args).map((pair) => pair.map(String)));
    return fetch(`v1/${name}?${search}`, { headers, signal });
  }
  headers.set("Content-Type", "application/json");
  const search = new URLSearchParams(swarm ? { swarm } : {});
  return fetch(`v1/${name}?${search}`, {
    method: "POST",
    body: JSON.stringify(args),
    headers,
    signal,
  });
}

/** @type {(name: string, swarm: string | undefined, args: Args) => Promise<Loading<unknown>>} */
export async function call(name, swarm, args) {
  try {
    const response = await send(name, swarm, args);
    const data = JSON.parse(
      await response.text(),
      HAS_USER_VALUES.has(name) ? keepDigits : undefined,
    );
    // Absent keys, sealed values and failed health checks are answers, despite their status.
    if (response.ok || "exists" in data || "checks" in data) return { data };
    return { error: new ApiError(response.status, data.text ?? response.statusText) };
  } catch {
    return { error: new ApiError(0, "The coordinator did not answer.") };
  }
}
