/** Runs a limited number of functions at a time, and the others in the order given. */
export class Limiter {
  private running = 0;
  private readonly runnable: (() => void)[] = [];

  constructor(private readonly runningMax: number) {}

  async run<T>(call: () => Promise<T>): Promise<T> {
    if (this.running < this.runningMax) this.running++;
    else await new Promise<void>((start) => this.runnable.push(start));
    try {
      return await call();
    } finally {
      const next = this.runnable.shift();
      if (next) next();
      else this.running--;
    }
  }
}
