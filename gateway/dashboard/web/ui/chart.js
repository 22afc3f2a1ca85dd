// A live line chart. Its legend shows the latest values, or those under the pointer.

import { h, redraw } from "../core/dom.js";
import { ago, niceCeiling } from "../core/format.js";

/** @import {Point} from "../core/series.js" */

const MIN_SPAN_MS = 30_000;

/** @type {number | undefined} The pointer's position from 0 to 100, shared by all charts. */
let pointerX;

/** @type {Props} */
const pointerTracking = {
  onpointermove(event) {
    const box = event.currentTarget.getBoundingClientRect();
    pointerX = (100 * (event.clientX - box.left)) / box.width;
    redraw();
  },
  onpointerleave() {
    pointerX = undefined;
    redraw();
  },
};

/** @type {(point: Point | undefined, name: string) => number} */
const valueAt = (point, name) => point?.values?.[name] ?? NaN;

/** @type {(points: Point[], name: string) => Point[][]} */
function unbrokenRuns(points, name) {
  /** @type {Point[][]} */
  const runs = [[]];
  for (const point of points) {
    const missing = Number.isNaN(valueAt(point, name));
    if (missing || point.afterGap) runs.push([]);
    if (!missing) runs[runs.length - 1].push(point);
  }
  return runs.filter((run) => run.length);
}

/** @type {(title: string, points: Point[], names: string[], format: (value: number) => string) => VNode} */
export function chart(title, points, names, format) {
  const end = points.at(-1)?.time ?? Date.now();
  const span = Math.max(MIN_SPAN_MS, end - (points[0]?.time ?? end));
  const peak = Math.max(
    0,
    ...points.flatMap((point) => names.map((name) => valueAt(point, name) || 0)),
  );
  const top = niceCeiling(Math.max(peak, 2));
  /** @param {Point} point */
  const x = (point) => 100 - (100 * (end - point.time)) / span;
  const shown = points.find((point) => x(point) >= (pointerX ?? 100));

  const lines = names.map((name, index) =>
    unbrokenRuns(points, name).map((run) => {
      const path = `M${run.map((point) => [x(point), 100 - (100 * valueAt(point, name)) / top]).join("L")}h0`;
      return h(
        `g.series-${index}`,
        {},
        h("path.area", { d: `${path}V100H${x(run[0])}Z` }),
        h("path.line", { d: path }),
      );
    }),
  );
  const gaps = points.map(
    (point, index) =>
      index > 0 &&
      point.afterGap &&
      h("path.gap", { d: `M${x(points[index - 1])} 0H${x(point)}V100H${x(points[index - 1])}Z` }),
  );
  const legend = names.map((name, index) => {
    const value = valueAt(shown, name);
    return h(
      `span.legend.series-${index}`,
      {},
      h("b", {}, Number.isNaN(value) ? "–" : format(value)),
      name,
    );
  });
  const plot = h(
    "svg",
    {
      viewBox: "0 0 100 100",
      preserveAspectRatio: "none",
      role: "img",
      "aria-label": `${title}, peak ${format(peak)}`,
      ...pointerTracking,
    },
    gaps,
    h("path.grid", { d: "M0 0H100M0 50H100M0 100H100" }),
    lines,
    shown && pointerX !== undefined && h("path.cursor", { d: `M${x(shown)} 0V100` }),
  );
  const levels = [top, top / 2, 0].map((level) => h("span", {}, format(level)));
  const times = [end - span, end].map((time) => h("span", {}, ago(Date.now() - time)));
  return h(
    "section.card",
    {},
    h(
      "div.heading",
      {},
      h("h2", {}, title),
      legend,
      gaps.some(Boolean) && h("span.legend.gap", {}, "no data"),
    ),
    h("div.chart", {}, h("div.levels", {}, levels), plot, h("div.times", {}, times)),
  );
}
