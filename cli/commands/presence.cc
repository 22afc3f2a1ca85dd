#include "cli/commands/presence.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/process/output.h"
#include "ops/presence/values.h"

namespace waggle::cli {
namespace {

std::string position_cell(const Arguments& entity) {
  if (entity.has("lat")) return entity.text("lat") + ',' + entity.text("lon");
  return fmt::format("{}", fmt::join(numbers_from(entity, "position"), ","));
}

}  // namespace

int print_entities(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  if (!reply || call.arguments.flag("geojson")) return print_reply(reply, reply.has_value());
  std::vector<std::vector<std::string>> rows = {
      {"ENTITY", "DISTANCE", "POSITION", "TYPE", "STATUS", "OWNER", "ATTRIBUTES"}};
  if (call.arguments.flag("extrapolate")) rows.front().emplace_back("PREDICTED");
  for (const Json& item : *reply->body.find("entities")->array()) {
    const Arguments entity(item);
    rows.push_back({printable(entity.text("entity")),
                    fmt::format("{:.2f}", *number_from(entity, "distance")),
                    position_cell(entity)});
    for (const char* name : {"type", "status", "owner", "attributes"})
      rows.back().push_back(printable(entity.text(name), 80));
    if (const Json* predicted = entity.find("predicted"))
      rows.back().push_back(position_cell(Arguments(*predicted)));
  }
  if (rows.size() == 1) {
    say(fmt::format("no entity in space '{}' matches", printable(call.arguments.text("space"))));
    return kExitDone;
  }
  if (reply->body.find("truncated") != nullptr)
    say("more entities match; use a smaller area or a filter");
  return print(table(rows)) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
