// Makes the writes of a task's work part of its attempt, which the coordinator checks. Browsers
// cannot follow the work through its promises, so there only `task.agent` is fenced.

export interface Fence {
  /** The servers and the swarm. */
  readonly place: string;
  /** Undefined once the task is done, since no attempt can follow that. */
  attempt?: string | undefined;
}

interface Storage {
  getStore(): readonly Fence[] | undefined;
  run<T>(store: readonly Fence[], action: () => T): T;
}

const { process } = globalThis as {
  process?: { getBuiltinModule?(name: string): { AsyncLocalStorage: new () => Storage } };
};
let fences: Storage | undefined; // the innermost first

export function withFence<T>(fence: Fence, action: () => T): T {
  const hooks = fences ? undefined : process?.getBuiltinModule?.("node:async_hooks");
  fences ??= hooks && new hooks.AsyncLocalStorage();
  return fences ? fences.run([fence, ...(fences.getStore() ?? [])], action) : action();
}

export function currentFence(place: string): Fence | undefined {
  return fences?.getStore()?.find((one) => one.place === place && one.attempt);
}

/** The writes of `action` are not part of a task, so they apply even if that was lost. */
export function unfenced<T>(action: () => T): T {
  return fences?.getStore() ? fences.run([], action) : action();
}
