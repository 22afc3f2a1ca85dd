// In Node, lets workers stop cleanly before SIGINT or SIGTERM ends the process,
// and clients warn at exit.

interface NodeProcess {
  readonly pid: number;
  exitCode?: number | string | undefined;
  prependListener(signal: string, listener: (signal: string) => void): void;
  off(signal: string, listener: (signal: string) => void): void;
  listenerCount(signal: string): number;
  kill(pid: number, signal: string): void;
}

export interface Worker {
  stop(signal: string): void;
  /** Returns its tasks. */
  close(): Promise<void>;
}

const SIGNALS = ["SIGINT", "SIGTERM"];
// A launcher such as npm forwards a signal that this process has also received directly.
const DUPLICATE_TIME = 1_000;
const { process } = globalThis as { process?: NodeProcess };
const running = new Set<Worker>();
const stopped = new Set<Worker>();
let deferred: string | undefined; // the signal that would have ended the process
let latest: { signal: string; at: number } | undefined;

const atExit = new Set<() => void>();
const onExit = () => atExit.forEach((action) => action());

/** Calls `action` when the process exits. Returns a function that cancels this. */
export function runAtExit(action: () => void): () => void {
  if (atExit.add(action).size === 1) process?.prependListener?.("exit", onExit);
  return () => {
    if (atExit.delete(action) && atExit.size === 0) process?.off?.("exit", onExit);
  };
}

/** Turns the exit code 0 into 6. It also works while the process exits. */
export function failAtExit(): void {
  runAtExit(failExit);
}

function failExit(): void {
  if (process) process.exitCode ||= 6;
}

function onSignal(signal: string): void {
  if (signal === latest?.signal && performance.now() < latest.at + DUPLICATE_TIME) return;
  latest = { signal, at: performance.now() };
  const repeated = deferred !== undefined;
  if (process?.listenerCount(signal) === 1) deferred = signal;
  for (const worker of running) worker.stop(signal);
  if (repeated) void exit(signal);
}

function stopListening(): void {
  latest = undefined;
  for (const signal of SIGNALS) process?.off(signal, onSignal);
}

async function exit(signal: string): Promise<void> {
  stopListening();
  await Promise.all([...running, ...stopped].map((worker) => worker.close()));
  process?.kill(process.pid, signal);
}

/** If the program does not handle the signal, the process ends once all workers have stopped. */
export async function stoppingOnSignals<T>(worker: Worker, run: () => Promise<T>): Promise<T> {
  if (typeof process?.listenerCount !== "function") return run();
  // Ours runs first, while the program's once() listeners can still be counted.
  if (running.size === 0) for (const signal of SIGNALS) process.prependListener(signal, onSignal);
  running.add(worker);
  if (deferred) worker.stop(deferred);
  try {
    return await run();
  } finally {
    running.delete(worker);
    if (deferred) stopped.add(worker);
    if (running.size === 0) stopListening();
    if (running.size === 0 && deferred) await exit(deferred);
  }
}
