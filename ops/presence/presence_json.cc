#include "ops/presence/presence_json.h"

#include <utility>

#include "features/presence/geometry.h"
#include "ops/input/op_fields.h"

namespace waggle::cli {
namespace {

// In the order of presence::EventKind.
constexpr std::array<std::string_view, 6> kEventNames{"enter",       "move",        "leave",
                                                      "watch_ready", "watch_ended", "entity_lost"};

Json components_json(const presence::Vector& values, presence::System system) {
  return Json::Array(values.data(), values.data() + presence::dimensions(system));
}

Json position_json(const presence::Position& position) {
  if (position.system == presence::System::kWgs84)
    return Json::object({{"lat", position.coordinates[0]}, {"lon", position.coordinates[1]}});
  return Json::object({{"position", components_json(position.coordinates, position.system)}});
}

Json sighting_json(const presence::Sighting& sighting,
                   const presence::Position& extrapolated = {}) {
  const presence::Details& details = *sighting.details;
  Json attributes = Json::Object{};
  for (const auto& [name, value] : details.attributes)
    attributes.set(name, std::visit([](const auto& held) { return Json(held); }, value));
  Json out;
  out.set("entity", sighting.entity).set("distance", sighting.distance);
  out.add_all(position_json(sighting.position));
  out.set("velocity", components_json(sighting.velocity, sighting.position.system));
  out.set("type", details.type).set("status", details.status).set("confidence", details.confidence);
  out.set("attributes", std::move(attributes)).set("owner", details.owner);
  out.set("power_mode", kPowerModes.at(static_cast<std::size_t>(details.power_mode)));
  out.set("updated_ms", sighting.updated);
  if (details.accuracy > 0) out.set("accuracy", details.accuracy);
  if (details.broadcast_radius > 0) out.set("broadcast_radius", details.broadcast_radius);
  if (details.durable) out.set("durable", true);
  if (details.max_propagation > 0)
    out.set("max_propagation", details.max_propagation).set("hops", unsigned{sighting.hops});
  Json predicted = extrapolated ? position_json(extrapolated) : Json();
  if (sighting.predicted)
    predicted.set("confidence", sighting.predicted->confidence)
        .set("expires_in_ms", sighting.predicted->expires_in.count());
  if (!predicted.is_null()) out.set("predicted", std::move(predicted));
  return out;
}

Json trail_json(const presence::Trail& trail) {
  Json::Array points;
  for (const presence::TrailPoint& point : trail.points) {
    Json item = position_json(point.position);
    item.set("velocity", components_json(point.velocity, point.position.system));
    item.set("since_ms", point.since);
    if (point.until != 0) item.set("until_ms", point.until);
    points.push_back(std::move(item));
  }
  Json out;
  out.set("points", std::move(points));
  if (trail.accuracy > 0) out.set("accuracy", trail.accuracy);
  if (trail.truncated) out.set("truncated", true);
  return out;
}

// RFC 7946 puts longitude first.
Json geojson_feature(Json properties) {
  Json geometry = Json::object({{"type", "Point"}});
  geometry.set("coordinates", Json::Array{*properties.find("lon"), *properties.find("lat")});
  properties.erase("lat");
  properties.erase("lon");
  return Json::object({{"type", "Feature"},
                       {"id", *properties.find("entity")},
                       {"geometry", geometry},
                       {"properties", properties}});
}

Result<Json> matches_json(const presence::Matches& matches, const Arguments& arguments) {
  const bool geojson = arguments.flag("geojson");
  Json::Array items;
  for (const presence::Sighting& sighting : matches.entities) {
    if (geojson && sighting.position.system != presence::System::kWgs84)
      return wrong("GeoJSON needs a WGS84 space, but this one is Cartesian");
    const presence::Duration elapsed(matches.time - sighting.updated);
    Json item =
        sighting_json(sighting, arguments.flag("extrapolate") ? sighting.extrapolate(elapsed)
                                                              : presence::Position());
    items.push_back(geojson ? geojson_feature(std::move(item)) : std::move(item));
  }
  Json out;
  if (geojson) out.set("type", "FeatureCollection");
  out.set(geojson ? "features" : "entities", std::move(items));
  if (matches.truncated) out.set("truncated", true);
  return out;
}

}  // namespace

Result<Json> presence_near_json(const Arguments& arguments, const presence::Response& response) {
  return matches_json(response.matches, arguments);
}

Result<Json> presence_trail_json(const Arguments&, const presence::Response& response) {
  return trail_json(response.trail);
}

Result<Json> presence_set_json(const Arguments&, const presence::Response& response) {
  Json out =
      Json::object({{"ok", true}, {"updated", response.count}, {"coalesced", response.coalesced}});
  if (!response.withheld.empty())
    out.set("withheld", Json::Array(response.withheld.begin(), response.withheld.end()));
  return out;
}

Result<Json> presence_remove_json(const Arguments&, const presence::Response& response) {
  return Json::object({{"ok", true}, {"removed", response.count}});
}

Result<Json> presence_watch_json(const Arguments&, const presence::Response& response) {
  return Json::object({{"ok", true}, {"watch", response.watch}});
}

Json presence_event_json(const presence::WatchEvent& event) {
  Json out = Json::object({{"event", kEventNames.at(static_cast<std::size_t>(event.kind))}});
  if (event.kind == presence::EventKind::kLost) {
    out.set("entity", event.sighting.entity);
  } else {
    out.set("watch", event.watch);
  }
  out.set("space", event.space);
  if (event.sighting.details) out.add_all(sighting_json(event.sighting));
  if (!event.text.empty()) out.set("text", event.text);
  return out;
}

}  // namespace waggle::cli
