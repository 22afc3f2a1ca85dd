// A live map of one space.

import { h } from "../core/dom.js";
import { compact } from "../core/format.js";
import { query } from "../core/queries.js";
import { route, setParams } from "../core/route.js";
import { table } from "../ui/listing.js";
import { EntityMap } from "../ui/map.js";
import { titledValue } from "../ui/values.js";
import {
  badge,
  card,
  empty,
  facts,
  itemLink,
  loaded,
  muted,
  select,
  timeAgo,
} from "../ui/widgets.js";

const MAX_ENTITIES = 500;
const MAX_ROWS = 50;

/** @type {EntityMap | undefined} */
let currentMap;

/** @param {Entity} entity */
function details(entity) {
  const position =
    entity.position?.map((metres) => metres.toFixed(1)) ??
    [entity.lat, entity.lon].map((degrees) => `${degrees?.toFixed(5)}°`);
  return card(
    entity.entity,
    facts({
      Position: position.join(", "),
      Accuracy: entity.accuracy && `${compact(entity.accuracy)} m`,
      Predicted: entity.predicted && `confidence ${entity.predicted.confidence}`,
      Speed: `${compact(Math.hypot(...entity.velocity))} m/s`,
      Type: entity.type,
      Owner: entity.owner,
      Updated: timeAgo(entity.updated_ms),
    }),
    Object.keys(entity.attributes).length > 0 && titledValue("Attributes", entity.attributes),
  );
}

/** @type {(map: EntityMap, found: Entity[]) => VNode} */
function mapAndList(map, found) {
  const { id } = route().params;
  const entities = found.slice(0, MAX_ENTITIES).sort((a, b) => a.entity.localeCompare(b.entity));
  const selected = entities.find(({ entity }) => entity === id);
  const rows = table(entities.slice(0, MAX_ROWS), (row) => row.entity, {
    Entity: (row) => itemLink(row.entity, row.entity),
    Status: (row) => badge(row.predicted ? `${row.status}, predicted` : row.status),
  });
  return h(
    "div.map-layout",
    {},
    card(
      "",
      map.render(entities, id),
      found.length > MAX_ENTITIES &&
        h("p.banner.warn", {}, `Showing ${MAX_ENTITIES} entities. Pan or zoom in to see others.`),
    ),
    h(
      "div.stack.details",
      {},
      selected && details(selected),
      h(
        "section.card",
        { key: "list" },
        h("h2", {}, `${entities.length} in view`),
        entities.length > 0 && rows,
        entities.length > MAX_ROWS && muted("Zoom in to list the others."),
      ),
    ),
  );
}

/** @param {Space[]} spaces */
function spaceView(spaces) {
  const space = spaces.find((other) => other.space === route().params.space) ?? spaces[0];
  const unchanged = JSON.stringify(currentMap?.space) === JSON.stringify(space);
  if (!currentMap || !unchanged) currentMap = new EntityMap(space);
  const map = currentMap;
  const args = { space: space.space, box: map.box(), k: MAX_ENTITIES + 1 };
  const names = spaces.map((other) => other.space);
  return [
    h(
      "div.toolbar",
      {},
      select("Space", names, space.space, (name) => setParams({ space: name, id: "" })),
      map.controls(),
    ),
    loaded(query("presence_near", args, { every: 1000, keep: unchanged }), ({ entities }) =>
      mapAndList(map, entities),
    ),
  ];
}

export function presence() {
  const none = empty(
    "No entities",
    "Publish a position:",
    "waggle presence set r1 --space yard --at 3,4",
  );
  return loaded(query("presence_spaces", {}, { every: 5000 }), ({ spaces }) =>
    spaces.length ? spaceView(spaces) : card("", none),
  );
}
