// Draws entities on a grid that can be panned and zoomed. WGS84 uses an equirectangular projection.

import { h, redraw } from "../core/dom.js";
import { niceCeiling } from "../core/format.js";
import { setParams } from "../core/route.js";
import { toneOf } from "./widgets.js";

const SIZE = [800, 560];
const MAX_LABELS = 40;
const MAX_METRES = 1e9;
const PAN_STEP = 80;
const ZOOM_STEP = 1.5;

/** @param {Entity} entity */
const coordinates = (entity) => entity.position ?? [entity.lon ?? 0, entity.lat ?? 0];

/** @type {(value: number, low: number, high: number) => number} */
const clamp = (value, low, high) => Math.min(high, Math.max(low, value));

export class EntityMap {
  #center = [0, 0];
  /** Coordinate units per vertical pixel; 0 until the first fit. */
  #scale = 0;
  /** Keeps all entities in view, until the user pans or zooms. */
  #following = true;

  /** @param {Space} space */
  constructor(space) {
    this.space = space;
    this.geographic = space.system === "wgs84";
    this.limits = this.geographic ? [180, 90] : [MAX_METRES, MAX_METRES];
  }

  /** The area to query, as the `box` of presence_near. */
  box() {
    return [-1, 1].flatMap((side) => {
      const corner = this.limits.map((limit, axis) =>
        this.#following ? side * limit : clamp(this.#edge(axis, side), -limit, limit),
      );
      if (this.space.system === "3d") corner.push(side * MAX_METRES);
      return this.geographic ? corner.reverse() : corner;
    });
  }

  controls() {
    const fit = () => {
      this.#following = true;
      this.#scale = 0;
      redraw();
    };
    return [
      h("button", { onclick: () => this.#move([0, 0], 1 / ZOOM_STEP) }, "Zoom in"),
      h("button", { onclick: () => this.#move([0, 0], ZOOM_STEP) }, "Zoom out"),
      h("button", { onclick: fit }, "Fit"),
    ];
  }

  /** @type {(entities: Entity[], selected?: string) => VNode} */
  render(entities, selected) {
    if (this.#following) this.#keepInView(entities.map(coordinates));
    const markers = entities.map((entity) =>
      this.#marker(entity, entity.entity === selected, entities.length <= MAX_LABELS),
    );
    /** @type {Props} */
    const props = {
      viewBox: `0 0 ${SIZE.join(" ")}`,
      role: "img",
      tabindex: 0,
      "aria-label": `Map of ${this.space.space}. Arrow keys pan, plus and minus zoom.`,
      onkeydown: (event) => this.#onKey(event),
      onwheel: (event) => {
        event.preventDefault();
        this.#move([0, 0], ZOOM_STEP ** (event.deltaY / 200));
      },
      onpointermove: ({ buttons, movementX, movementY, currentTarget }) => {
        const ratio = SIZE[0] / currentTarget.clientWidth;
        if (buttons === 1) this.#move([-movementX * ratio, movementY * ratio]);
      },
    };
    // A new key replaces the markers, so that only their own movement is animated.
    const layer = h("g", { key: `${this.#center} ${this.#scale}` }, markers);
    return h("svg.map", props, this.#scale > 0 && [this.#grid(0), this.#grid(1), layer]);
  }

  /**
   * Degrees of longitude get shorter towards the poles.
   * @param {number} axis
   */
  #stretch(axis) {
    if (axis === 1 || !this.geographic) return 1;
    return 1 / Math.max(0.1, Math.cos((this.#center[1] * Math.PI) / 180));
  }

  /** @type {(axis: number, side: number) => number} */
  #edge(axis, side) {
    return this.#center[axis] + (side * SIZE[axis] * this.#scale * this.#stretch(axis)) / 2;
  }

  /** @type {(axis: number, value: number) => number} */
  #pixel(axis, value) {
    const offset = (value - this.#center[axis]) / (this.#scale * this.#stretch(axis));
    return SIZE[axis] / 2 + (axis === 0 ? offset : -offset);
  }

  /** @param {number[][]} points */
  #keepInView(points) {
    const visible = points.every((point) =>
      [0, 1].every(
        (axis) => point[axis] > this.#edge(axis, -1) && point[axis] < this.#edge(axis, 1),
      ),
    );
    if (visible) return;
    const ranges = [0, 1].map((axis) => {
      const values = points.map((point) => point[axis]);
      return [Math.min(...values), Math.max(...values)];
    });
    this.#center = ranges.map(([low, high]) => (low + high) / 2);
    const needed = ranges.map(
      ([low, high], axis) => (high - low) / SIZE[axis] / this.#stretch(axis),
    );
    this.#scale = Math.max(1.3 * Math.max(...needed), this.geographic ? 1e-6 : 0.01);
  }

  /** @param {number[]} pixels */
  #move(pixels, zoom = 1) {
    this.#following = false;
    this.#center = this.limits.map((limit, axis) =>
      clamp(this.#center[axis] + pixels[axis] * this.#scale * this.#stretch(axis), -limit, limit),
    );
    this.#scale = clamp(
      this.#scale * zoom,
      this.geographic ? 1e-8 : 1e-4,
      (3 * this.limits[0]) / SIZE[1],
    );
    redraw();
  }

  /** @param {KeyboardEvent} event */
  #onKey(event) {
    const pan = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, 1], ArrowDown: [0, -1] }[
      event.key
    ];
    const zoom = { "+": 1 / ZOOM_STEP, "=": 1 / ZOOM_STEP, "-": ZOOM_STEP }[event.key];
    if ((!pan && !zoom) || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    this.#move(pan?.map((direction) => direction * PAN_STEP) ?? [0, 0], zoom);
  }

  /** @param {number} axis */
  #grid(axis) {
    const step = niceCeiling(70 * this.#scale * this.#stretch(axis));
    const lines = [];
    for (let i = Math.ceil(this.#edge(axis, -1) / step); i * step < this.#edge(axis, 1); i++) {
      const at = this.#pixel(axis, i * step);
      const label = `${Number((i * step).toPrecision(12))}${this.geographic ? "°" : " m"}`;
      lines.push(
        h("path.grid", { d: axis === 0 ? `M${at} 0V${SIZE[1]}` : `M0 ${at}H${SIZE[0]}` }),
        h("text.tick", axis === 0 ? { x: at + 4, y: SIZE[1] - 6 } : { x: 6, y: at - 4 }, label),
      );
    }
    return lines;
  }

  /** @type {(entity: Entity, selected: boolean, labelled: boolean) => VNode} */
  #marker(entity, selected, labelled) {
    const [x, y] = [0, 1].map((axis) => this.#pixel(axis, coordinates(entity)[axis]));
    const [east, north] = this.geographic ? entity.velocity.toReversed() : entity.velocity;
    const heading = (Math.atan2(east, north) * 180) / Math.PI;
    return h(
      `g.entity.${toneOf(entity.status)}`,
      {
        key: entity.entity,
        style: `transform: translate(${x}px, ${y}px)`,
        onclick: () => setParams({ id: entity.entity }),
      },
      h("title", {}, `${entity.entity}: ${entity.status}`),
      selected && h("circle.halo", { r: 15 }),
      east || north
        ? h("path", { d: "M0-9 6 7 0 3-6 7Z", transform: `rotate(${heading})` })
        : h("circle", { r: 5 }),
      (labelled || selected) && h("text", { x: 12, y: 4 }, entity.entity),
    );
  }
}
