import { Scope } from "./cancellation.js";
import { Closed } from "./errors.js";

/** An async iterator that ends with its client, with close(), or when a loop over it is left. */
export class Feed<T> implements AsyncIterableIterator<T> {
  private readonly scope: Scope;
  private readonly items: AsyncIterator<T>;

  constructor(
    produce: (signal: AbortSignal) => AsyncIterable<T>,
    closed: AbortSignal,
    signal?: AbortSignal,
    /** Is called by next() at once. Its result is called when the item has come. */
    private readonly onNext?: () => (item: unknown) => void,
  ) {
    this.scope = new Scope(closed, signal);
    this.items = produce(this.scope.signal)[Symbol.asyncIterator]();
  }

  async next(): Promise<IteratorResult<T, undefined>> {
    try {
      this.scope.signal.throwIfAborted();
      const onItem = this.onNext?.();
      const item = await this.items.next();
      if (!item.done) onItem?.(item.value);
      if (!item.done) return item;
    } catch (error) {
      this.close();
      if (!(error instanceof Closed)) throw error;
    }
    return this.return();
  }

  async return(): Promise<IteratorResult<T, undefined>> {
    this.close();
    return { done: true, value: undefined };
  }

  close(): void {
    this.scope.abort(new Closed("the feed is closed"));
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}
