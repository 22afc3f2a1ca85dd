// Runs actions when a browser page is closed, reloaded or left, after the page's own handlers.
// From then on only requests with `keepalive` are sent, and no answer can be awaited.

/** The bytes of such requests that the page may still send. */
export interface Quota {
  bytes: number;
}

const KEEPALIVE_BYTES = 60 * 2 ** 10; // browsers allow 64 KiB at a time; leaving needs the rest

const actions = new Set<(quota: Quota) => void>();
let hasEnded = false;

function isVisible(): boolean {
  return globalThis.document?.visibilityState === "visible";
}

function end(): void {
  const quota = { bytes: KEEPALIVE_BYTES };
  for (const action of actions) action(quota); // including those that an action adds
  hasEnded = true;
}

/** Chromium hides a visible page only after this event, and a listener added now runs last. */
function onPageHide(): void {
  if (isVisible()) addEventListener("visibilitychange", end, { once: true });
  else end();
}

/** If the page is hidden first, this moves our listener behind those that it has added. */
function onVisibilityChange(): void {
  if (isVisible()) hasEnded = false; // it is back from the back/forward cache
  removeEventListener("pagehide", onPageHide);
  addEventListener("pagehide", onPageHide);
}

function onPageShow(): void {
  hasEnded = false;
}

/** Does nothing outside a browser, or a second time. */
export function watchPage(): void {
  globalThis.addEventListener?.("pagehide", onPageHide);
  globalThis.addEventListener?.("visibilitychange", onVisibilityChange, true);
  globalThis.addEventListener?.("pageshow", onPageShow);
}

export function hasPageEnded(): boolean {
  return hasEnded;
}

/** Returns a function that cancels this. */
export function runAtPageEnd(action: (quota: Quota) => void): () => void {
  actions.add(action);
  return () => actions.delete(action);
}

/** The browser asks its user before it leaves the page while this holds. Returns what cancels this. */
export function askBeforeLeaving(condition: () => boolean): () => void {
  const ask = (event: Event) => condition() && event.preventDefault();
  if (globalThis.document) addEventListener("beforeunload", ask);
  return () => globalThis.document && removeEventListener("beforeunload", ask);
}
