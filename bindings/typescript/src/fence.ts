// Makes the writes of a task's work part of its attempt, which the task's swarm checks. Browsers
// cannot follow the work through its promises, so there only `task.agent` is fenced.

export interface Fence {
  /** The connection that has claimed the task. */
  readonly source?: object;
  /** Undefined once the task is done, since no attempt can follow that. */
  attempt?: string | undefined;
}

interface Storage {
  getStore(): readonly Fence[] | undefined;
  run<T>(store: readonly Fence[], action: () => T): T;
}

interface Spawner {
  spawn(options: { envPairs?: string[] }): unknown;
}

interface Builtins {
  "node:async_hooks": { AsyncLocalStorage: new () => Storage };
  "node:child_process": { ChildProcess: { prototype: Spawner } };
}

const VARIABLE = "WAGGLE_TASK_FENCE";
const { process } = globalThis as {
  process?: {
    env: Record<string, string | undefined>;
    getBuiltinModule?<Name extends keyof Builtins>(name: Name): Builtins[Name];
    binding?(name: "spawn_sync"): Spawner;
  };
};
const inherited = inheritedFences();
let fences: Storage | undefined; // the innermost first

function inheritedFences(): Fence[] {
  try {
    return process?.env[VARIABLE] ? [{ attempt: process.env[VARIABLE] }] : [];
  } catch {
    return []; // Deno may lack the permission
  }
}

function passFence(spawner: Spawner): void {
  const { spawn } = spawner;
  spawner.spawn = function (options) {
    if (!fences?.getStore() || !options.envPairs) return spawn.call(this, options);
    const others = options.envPairs.filter((pair) => !pair.startsWith(`${VARIABLE}=`));
    const envPairs = [...others, `${VARIABLE}=${currentFence()?.attempt ?? ""}`];
    return spawn.call(this, { ...options, envPairs });
  };
}

/** From now on, promises and child processes inherit the fences. */
function followWork(): Storage | undefined {
  if (!process?.getBuiltinModule) return undefined;
  passFence(process.getBuiltinModule("node:child_process").ChildProcess.prototype);
  try {
    // Replacing execSync() and the like would miss a module that has already required them.
    passFence(process.binding!("spawn_sync"));
  } catch {
    // Deno, Bun and Node's permission model do not give access to it.
  }
  return new (process.getBuiltinModule("node:async_hooks").AsyncLocalStorage)();
}

export function withFence<T>(fence: Fence, action: () => T): T {
  fences ??= followWork();
  return fences ? fences.run([fence, ...(fences.getStore() ?? inherited)], action) : action();
}

/** That of the innermost task which `source` has claimed, or else of the innermost task. */
export function currentFence(source?: object): Fence | undefined {
  const open = (fences?.getStore() ?? inherited).filter((one) => one.attempt);
  return open.find((one) => source && one.source === source) ?? open[0];
}

/** The writes of `action` are not part of a task, so they apply even if that was lost. */
export function unfenced<T>(action: () => T): T {
  if (inherited.length > 0) fences ??= followWork();
  return fences ? fences.run([], action) : action();
}
