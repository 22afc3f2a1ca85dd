/** Keeps the entries that were set last, oldest first. */
export class RecentMap<T> extends Map<string, T> {
  // A new iterator would have to skip all the deleted entries again.
  private oldest: Iterator<string> | undefined;

  constructor(readonly limit: number) {
    super();
  }

  override set(key: string, value: T): this {
    this.delete(key);
    super.set(key, value);
    if (this.size > this.limit) this.delete((this.oldest ??= this.keys()).next().value);
    else this.oldest = undefined;
    return this;
  }
}
