// Operations on entities, watches and regions.

#include "protocol/calls/presence.h"

#include <utility>

#include "features/presence/blocking.h"
#include "features/presence/checks.h"
#include "features/presence/codec.h"
#include "ops/executor/client_executor.h"
#include "ops/input/delivery_parameters.h"
#include "ops/input/op_fields.h"
#include "ops/presence/parameters.h"
#include "ops/presence/presence_json.h"
#include "ops/presence/values.h"
#include "ops/table/rows.h"
#include "protocol/messages/claims.h"
#include "protocol/messages/presence.h"
#include "protocol/messages/session.h"

namespace waggle::cli {
namespace {

Status set_presence_command(Request& request, const presence::CallPtr& call) {
  request.command = PresenceCommand{{}, call};
  return presence::check_call(*call);
}

Status build_presence_set(Request& request) {
  Result<presence::SetCall> call = set_call_from(request.arguments);
  if (!call) return std::unexpected(call.error());
  request.arguments.erase("entities");  // large, and the reply does not need it
  return set_presence_command(request, presence::make_call(*std::move(call)));
}

std::optional<Command> block_entities(const Json& arguments) {
  std::optional<presence::BlockCall> block = block_call_from(arguments);
  if (!block) return std::nullopt;
  return PresenceCommand{{}, presence::make_call(*std::move(block))};
}

Status build_presence_remove(Request& request) {
  const Arguments& arguments = request.arguments;
  return set_presence_command(
      request, presence::make_call(presence::RemoveCall{
                   arguments.text("space"), arguments.texts("entity"), arguments.flag("force")}));
}

Status build_presence_trail(Request& request) {
  const Arguments& arguments = request.arguments;
  return set_presence_command(
      request, presence::make_call(presence::TrailQuery{
                   arguments.text("space"), arguments.text("entity"),
                   duration_from(arguments, "max_age"), period_bound_from(arguments, "since"),
                   period_bound_from(arguments, "until"), arguments.natural("limit")}));
}

Status build_presence_near(Request& request) {
  if (request.arguments.flag("past") && request.arguments.flag("extrapolate"))
    return wrong(R"("extrapolate" needs current positions, and does not go with "past")");
  Result<presence::Selector> selector = selector_from(request.arguments);
  if (!selector) return std::unexpected(selector.error());
  return set_presence_command(request, presence::make_call(presence::QueryCall{
                                           *std::move(selector), request.arguments.natural("k")}));
}

Status build_presence_watch(Request& request) {
  Result<presence::Selector> selector = selector_from(request.arguments);
  if (!selector) return std::unexpected(selector.error());
  const Result<DeliveryOptions> delivery = delivery_options_from(request.arguments);
  if (!delivery) return std::unexpected(delivery.error());
  return set_presence_command(
      request, presence::make_call(presence::WatchCall{request.arguments.text("watch"),
                                                       *std::move(selector), *delivery}));
}

Status build_presence_unwatch(Request& request) {
  return set_presence_command(
      request, presence::make_call(presence::UnwatchCall{request.arguments.text("watch")}));
}

template <ClaimVerb kVerb>
Status build_region_claim(Request& request) {
  Result<std::string> region = region_from(request.arguments);
  if (!region) return std::unexpected(region.error());
  if (region->empty())
    return wrong(R"(give a region: "space" with "at" and "radius", or with "box")");
  return set_claim_command(request, kVerb, *std::move(region));
}

// Fails only if there is no response; the response itself can be a refusal.
Result<presence::Response> ask_presence(ClientExecutor& executor, const presence::Call& call) {
  const Result<std::string> payload =
      executor.client().ask_presence({{}, {}, presence::writes_in(call), presence::encode(call)},
                                     executor.options().timeout_millis);
  if (!payload) {
    // A swarm that does not exist yet has no entities.
    const auto* query = std::get_if<presence::QueryCall>(&call.what);
    if (payload.error().code == Code::kNotFound && query != nullptr &&
        query->selector.around.empty())
      return presence::Response{};
    return std::unexpected(payload.error());
  }
  Result<std::vector<presence::Response>> responses = presence::decode_responses(*payload);
  if (!responses) return std::unexpected(responses.error());
  return std::move(responses->front());
}

Result<Reply> call_presence(ClientExecutor& executor, const Request& request) {
  const auto response = ask_presence(executor, *get_as<PresenceCommand>(*request.command).call);
  for (std::size_t i = 1; i < request.on_failure.size(); ++i)
    (void)ask_presence(executor, *get_as<PresenceCommand>(request.on_failure[i]).call);
  if (request.refusal || !response || response->code != Code::kCommitted) {
    const Error error = request.refusal.value_or(response ? Error{response->code, response->text}
                                                          : response.error());
    // A coordinator that refuses the call itself also adds the warning, if it is due.
    const bool told = response && (!request.refusal || response->code == Code::kCommitted);
    return std::unexpected(
        request.on_failure.empty() || told ? error : presence::with_unblocked_warning(error));
  }
  Result<Json> body = request.operation->presence_reply(request.arguments, *response);
  if (!body) return std::unexpected(body.error());
  return Reply{*std::move(body)};
}

}  // namespace

std::vector<Operation> presence_rows() {
  using enum ParameterType;
  return {
      {.name = "presence_set",
       .command = "presence set",
       .summary = "Create, move or change an entity",
       .effect = Effect::kWrite,
       .parameters = entity_parameters(),
       .example = R"({"space":"yard","entity":"r1","position":[3,4]})",
       .cli_example = "dock --space yard --at 0,0 --durable",
       .cli_help =
           "Options that are not given keep their value. Without --ttl, --timetable or\n"
           "--durable, an entity set by this command expires after 5 minutes. It then loses\n"
           "its settings. If it was private, it can be set again only with --privacy.",
       .build = build_presence_set,
       .call = call_presence,
       .on_failure = block_entities,
       .presence_reply = presence_set_json},
      {.name = "presence_remove",
       .command = "presence rm",
       .summary = "Remove entities",
       .effect = Effect::kWrite,
       .parameters = {space_parameter(),
                      Parameter{"entity", kNames, "ENTITY", "Entity names"}.required(),
                      {"force", kFlag, "--force",
                       "Ignore ownership; needs the administer permission"}},
       .example = R"({"space":"yard","entity":"r1"})",
       .cli_example = "dock --space yard",
       .build = build_presence_remove,
       .call = call_presence,
       .presence_reply = presence_remove_json},
      {.name = "presence_near",
       .command = "presence near",
       .summary = "Find entities, nearest first",
       .parameters = selector_parameters(
           {{"k", kPositive, "--nearest K", "Only the K nearest matches"},
            {"extrapolate", kFlag, "--extrapolate", "Add positions predicted from velocity"},
            {"geojson", kFlag, "--geojson", "Return a GeoJSON feature collection"},
            {"past", kFlag, "--past", "Who was in the area during max_age, since and until"}}),
       .example = R"({"space":"yard","at":[3,4],"radius":5})",
       .cli_example = "--space yard --at 3,4 --radius 5",
       .cli_help = "Without an area, lists the whole space.",
       .build = build_presence_near,
       .call = call_presence,
       .size_limit = "k",
       .limit_needs_origin = true,
       .presence_reply = presence_near_json},
      {.name = "presence_trail",
       .command = "presence trail",
       .summary = "List an entity's recent positions, oldest first",
       .parameters = {space_parameter(),
                      Parameter{"entity", kString, "ENTITY", "Entity name"}.required(),
                      {"max_age", kDuration, "--max-age TIME", "Only positions within this time"},
                      {"since", kTime, "--since TIMESTAMP",
                       "Only positions at or after this time (RFC 3339 or Unix ms)"},
                      {"until", kTime, "--until TIMESTAMP",
                       "Only positions at or before this time (RFC 3339 or Unix ms)"},
                      {"limit", kPositive, "--limit N", "Only the N latest positions"}},
       .example = R"({"space":"yard","entity":"cart"})",
       .cli_example = "cart --space yard --max-age 1m",
       .cli_help = "The entity's owner must have set --trail.",
       .build = build_presence_trail,
       .call = call_presence,
       .size_limit = "limit",
       .presence_reply = presence_trail_json},
      {.name = "presence_watch",
       .command = "presence watch",
       .summary = "Follow entities as they enter, move in and leave an area",
       .needs_agent = true,
       .streams = true,
       .parameters = with_delivery_parameters(selector_parameters(
           {{"watch", kString, "", "Name of the watch; replaces one of the same name"},
            Parameter{"count", kPositive, "--count N", "Stop after N enter, move or leave events"}
                .cli_only(),
            Parameter{"agent", kString, "", "The observer that the command starts"}.cli_only()})),
       .example = R"({"watch":"gate","space":"yard","at":[3,4],"radius":5})",
       .cli_example = "--space yard --around r1 --radius 5 --ttl 1s",
       .cli_help =
           "Prints one JSON line per event, starting with the entities already in the area.",
       .build = build_presence_watch,
       .presence_reply = presence_watch_json},
      {.name = "presence_unwatch",
       .summary = "End a watch",
       .needs_agent = true,
       .parameters = {Parameter{"watch", kString, "", "Name of the watch"}.required()},
       .example = R"({"watch":"gate"})",
       .build = build_presence_unwatch,
       .presence_reply = presence_watch_json},
      {.name = "presence_claim",
       .command = "presence claim",
       .summary = "Claim a region, excluding claims that overlap it",
       .effect = Effect::kWrite,
       .parameters = acquiring(with_region_parameters({})),
       .example = R"({"space":"yard","box":[0,0,10,10]})",
       .cli_example = "--space yard --box 0,0,10,10",
       .cli_help =
           "Prints the fencing token. `waggle claim ls` shows the region's name, which the\n"
           "other claim commands accept as a pattern.",
       .build = build_region_claim<ClaimVerb::kTake>},
      {.name = "presence_release",
       .command = "presence release",
       .summary = "Release the claim on a region",
       .effect = Effect::kWrite,
       .parameters = with_region_parameters({token_parameter()}),
       .example = R"({"space":"yard","box":[0,0,10,10]})",
       .cli_example = "--space yard --box 0,0,10,10 --token 7",
       .build = build_region_claim<ClaimVerb::kRelease>},
  };
}

}  // namespace waggle::cli
