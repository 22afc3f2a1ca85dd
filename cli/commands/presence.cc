
#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/presence/values.h"

namespace waggle::cli {
namespace {

std::string position_cell(const Arguments& entity) {
  if (entity.has("lat")) return entity.text("lat") + ',' + entity.text("lon");
  return fmt::format("{}", fmt::join(numbers_from(entity, "position"), ","));
}

std::string prediction_cell(const Arguments& entity) {
  if (!entity.has("predicted")) return "-";
  const Arguments predicted(*entity.find("predicted"));
  std::vector<std::string> parts;
  if (predicted.has("lat") || predicted.has("position")) parts.push_back(position_cell(predicted));
  if (predicted.has("confidence"))
    parts.push_back(fmt::format("confidence {}, {} ms left", predicted.text("confidence"),
                                predicted.integer("expires_in_ms")));
  return fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace

int print_entities(const Invocation& call, const Arguments& reply) {
  if (call.arguments.flag("geojson")) return print_json(reply.json()) ? kExitDone : kExitFailure;
  TableRows rows = {{"ENTITY", "DISTANCE", "POSITION", "TYPE", "STATUS", "OWNER", "ATTRIBUTES"}};
  const Json::Array& entities = *reply.find("entities")->array();
  const auto any_has = [&](std::string_view field) {
    return std::ranges::any_of(entities,
                               [&](const Json& one) { return one.find(field) != nullptr; });
  };
  const bool any_hops = any_has("hops");
  const bool any_predicted = any_has("predicted");
  if (any_hops) rows.front().emplace_back("HOPS");
  if (any_predicted) rows.front().emplace_back("PREDICTED");
  for (const Json& item : entities) {
    const Arguments entity(item);
    rows.push_back({printable(entity.text("entity")),
                    fmt::format("{:.2f}", *number_from(entity, "distance")),
                    position_cell(entity)});
    for (const char* name : {"type", "status", "owner", "attributes"})
      rows.back().push_back(printable(entity.text(name), 80));
    if (any_hops) rows.back().push_back(std::to_string(entity.natural("hops")));
    if (any_predicted) rows.back().push_back(prediction_cell(entity));
  }
  if (reply.has("truncated"))
    say(call.arguments.flag("past")
            ? "more entities may match; use a smaller area or a later period"
            : "more entities match; use a smaller area or a filter");
  return print_table(rows, fmt::format("no entity in space '{}' matches",
                                       printable(call.arguments.text("space"))));
}

int print_trail(const Invocation&, const Arguments& reply) {
  TableRows rows = {{"POSITION", "SINCE_MS", "UNTIL_MS"}};
  for (const Arguments& point : items_of(reply, "points")) {
    rows.push_back({position_cell(point), point.text("since_ms"),
                    point.has("until_ms") ? point.text("until_ms") : "now"});
  }
  if (reply.has("truncated")) say("a limit, a clear or a restart cut off earlier positions");
  return print_table(rows, "the trail has no position in that period");
}

}  // namespace waggle::cli
