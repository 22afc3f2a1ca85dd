// Turns successive samples of cumulative counters into the points of the overview's charts.

/**
 * @typedef {object} Point
 * @property {number} time
 * @property {Record<string, number>} [values] Absent during an outage. NaN if one is unknown.
 * @property {boolean} afterGap Nothing is known about the time since the previous point.
 */

const WINDOW_MS = 300_000;
// A longer wait for a sample is a gap, unless the samples are regularly that far apart.
const USUAL_WAIT_MS = 6000;
const LONGEST_WAIT_MS = 20_000;
const NAMES = {
  commit: "waggle_commit_duration_seconds",
  received: "waggle_transport_bytes_in_total",
  sent: "waggle_transport_bytes_out_total",
  broadcast: "waggle_transport_broadcast_bytes_total",
};
export const METRIC_NAMES = Object.values(NAMES).join();

/** @template Sample */
export class Series {
  /** @type {Point[]} */
  points = [];
  /** @type {Sample | undefined} */
  #last;
  /** @type {Sample | undefined} */
  #prepended;

  /**
   * @param {(sample: Sample) => number} clock The server's time, in milliseconds.
   * @param {(before: Sample, after: Sample, seconds: number) => Record<string, number>} measure
   */
  constructor(clock, measure) {
    this.clock = clock;
    this.measure = measure;
  }

  /**
   * No rate is computed across an outage or a restart.
   * @param {Loading<Sample>} result Without data, it starts a new series.
   */
  add({ data, error }) {
    const before = this.#last;
    this.#last = error ? undefined : data;
    if (!data) this.points = [];
    else if (error) this.#addPoint();
    else if (before) {
      const seconds = (this.clock(data) - this.clock(before)) / 1000;
      if (seconds !== 0)
        this.#addPoint(seconds > 0 ? this.measure(before, data, seconds) : undefined);
    }
  }

  /**
   * Puts the server's own samples before the points that the page has collected.
   * @param {Loading<Sample & {history?: Sample[]}>} result
   */
  prepend({ data }) {
    if (!data?.history || !this.#last || data === this.#prepended) return;
    this.#prepended = data;
    const samples = [...data.history, data];
    const offset = Date.now() - Math.max(this.clock(data), this.clock(this.#last));
    const first = this.points.at(0);
    const earlier = samples.slice(1).flatMap((sample, index) => {
      const time = this.clock(sample) + offset;
      const seconds = (this.clock(sample) - this.clock(samples[index])) / 1000;
      if (seconds <= 0 || time >= (first?.time ?? Infinity)) return [];
      return { time, values: this.measure(samples[index], sample, seconds), afterGap: false };
    });
    if (first?.values) first.afterGap = false;
    this.points.unshift(...earlier);
  }

  /** @param {Point["values"]} [values] */
  #addPoint(values) {
    const time = Date.now();
    this.points = this.points.filter((point) => point.time > time - WINDOW_MS);
    const interrupted = this.points.at(-1)?.values === undefined;
    if (interrupted) this.points.pop();
    const [earlier, last] = [-2, -1].map((index) => this.points.at(index)?.time ?? time);
    const patience = Math.min(Math.max(USUAL_WAIT_MS, 2 * (last - earlier)), LONGEST_WAIT_MS);
    this.points.push({ time, values, afterGap: interrupted || !values || time - last > patience });
  }
}

/**
 * NaN if the counter was reset.
 * @type {(before: number, after: number) => number}
 */
const increase = (before, after) => (after >= before ? after - before : NaN);

/**
 * The increase of a metric, summed over its labels.
 * @type {(samples: Metrics[], name: string, pick: (metric: Metric) => number | undefined) => number}
 */
function growth(samples, name, pick) {
  const [before, after] = samples.map(({ metrics }) =>
    metrics.reduce((sum, metric) => sum + (metric.name === name ? (pick(metric) ?? 0) : 0), 0),
  );
  return increase(before, after);
}

/**
 * Estimates a quantile of the observations between two samples, interpolating within its bucket.
 * @type {(samples: Metrics[], name: string, share: number) => number}
 */
export function quantile(samples, name, share) {
  const rank = share * growth(samples, name, (metric) => metric.count);
  if (!rank) return NaN;
  const buckets = samples[1].metrics.find((metric) => metric.name === name)?.buckets ?? [];
  let [low, below] = [0, 0];
  for (const [index, [high]] of buckets.entries()) {
    if (!Number.isFinite(high)) break;
    const count = growth(samples, name, (metric) => metric.buckets?.[index][1]);
    if (count >= rank) return low + ((high - low) * (rank - below)) / (count - below);
    [low, below] = [high, count];
  }
  return low;
}

/** @type {Series<SwarmSample>} */
export const swarmSeries = new Series(
  (summary) => summary.uptime_ms,
  (before, after, seconds) => ({
    commits: increase(before.revision, after.revision) / seconds,
    revisions: after.max_lag,
  }),
);

/** @type {Series<Metrics>} */
export const coordinatorSeries = new Series(
  (sample) => sample.time_ms,
  (before, after, seconds) => {
    /** @param {string} name */
    const rate = (name) => growth([before, after], name, (metric) => metric.value) / seconds;
    return {
      p50: 1000 * quantile([before, after], NAMES.commit, 0.5),
      p99: 1000 * quantile([before, after], NAMES.commit, 0.99),
      in: rate(NAMES.received),
      out: rate(NAMES.sent) + rate(NAMES.broadcast),
    };
  },
);
