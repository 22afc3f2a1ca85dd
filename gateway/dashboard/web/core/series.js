// Turns successive samples of cumulative counters into the points of the overview's charts.

/** @typedef {{time: number, values: Record<string, number>}} Point NaN marks a gap. */

const WINDOW_MS = 300_000;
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

  /**
   * @param {(sample: Sample) => number} clock The server's time, in milliseconds.
   * @param {(before: Sample, after: Sample, seconds: number) => Point["values"]} measure
   */
  constructor(clock, measure) {
    this.clock = clock;
    this.measure = measure;
  }

  /** @param {Sample | undefined} sample Undefined starts a new series. */
  add(sample) {
    const before = this.#last;
    this.#last = sample;
    if (!sample) this.points = [];
    if (!sample || !before) return;
    const seconds = (this.clock(sample) - this.clock(before)) / 1000;
    if (seconds <= 0) return;
    const time = Date.now();
    this.points = this.points.filter((point) => point.time > time - WINDOW_MS);
    this.points.push({ time, values: this.measure(before, sample, seconds) });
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

/** @type {Series<Summary>} */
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
