#include "ops/realtime/realtime_json.h"

#include <utility>

#include "base/base64.h"
#include "ops/executor/agent_events.h"

namespace waggle::cli {
namespace {

constexpr std::array<std::string_view, 4> kConflictKinds = {
    "version_mismatch", "clock_divergence", "concurrent_update", "data_inconsistency"};

Json state_json(const std::optional<std::string>& state, bool binary) {
  if (!state) return {};
  if (!binary)
    if (Result<Json> value = parse_json(*state)) return Json().set("value", *std::move(value));
  return Json().set("base64", to_base64(*state));
}

Json clock_json(const realtime::VectorClock& clock) {
  return Json::Object(clock.begin(), clock.end());
}

void add_mark(Json& json, const std::optional<realtime::Predicted>& mark) {
  if (!mark) return;
  json.set("predicted", Json::object({{"confidence", mark->confidence},
                                      {"expires_in_ms", mark->expires_in.count()}}));
}

Json entity_json(const realtime::Entity& entity, bool binary) {
  Json json;
  json.set("key", entity.key)
      .add_all(state_json(entity.state, binary))
      .set("version", entity.version)
      .set("tick", entity.tick)
      .set("writer", entity.writer)
      .set("clock", clock_json(entity.clock));
  add_mark(json, entity.predicted);
  return json;
}

Json realtime_conflict_json(const realtime::Conflict& conflict, bool binary) {
  return Json::object(
      {{"conflict", conflict.id},
       {"key", conflict.key},
       {"kind", kConflictKinds.at(static_cast<std::size_t>(conflict.kind))},
       {"strategy", kRealtimeStrategies.at(static_cast<std::size_t>(conflict.strategy))},
       {"old", state_json(conflict.old_state, binary)},
       {"new", state_json(conflict.new_state, binary)}});
}

Json compensation_json(const realtime::Compensation& compensation, bool binary) {
  Json json = Json::object({{"latency_ms", compensation.latency.count()},
                            {"rewind_ms", compensation.rewind.count()},
                            {"clamped", compensation.clamped},
                            {"corrected", compensation.corrected}});
  if (compensation.corrected) json.set("predicted", state_json(compensation.predicted, binary));
  return json;
}

Json states_json(const std::map<std::string, std::string>& states, const realtime::View& view,
                 bool binary) {
  Json members = Json::Object{};
  for (const auto& [key, state] : states) {
    Json json = state_json(state, binary);
    if (const auto mark = view.marks.find(key); mark != view.marks.end())
      add_mark(json, mark->second);
    members.set(key, std::move(json));
  }
  return members;
}

void add_response(Reply& reply, std::monostate, bool) {
  reply.body.set("ok", true);
}

void add_response(Reply& reply, const realtime::Answer& answer, bool binary) {
  reply.code = static_cast<Code>(answer.code);
  reply.message = answer.text;
  Json& body = reply.body.set("ok", answer.ok()).set("code", to_text(reply.code));
  if (!answer.ok()) body.set("text", answer.text);
  body.set("version", answer.version).set("server_tick", answer.server_tick);
  if (answer.state) body.add_all(state_json(answer.state, binary));
  add_mark(body, answer.predicted);
  body.set("clock", clock_json(answer.clock));
  if (!answer.output.empty()) body.set("output", state_json(answer.output, binary));
  if (answer.conflict) body.set("conflict", realtime_conflict_json(*answer.conflict, binary));
  body.set("compensation", compensation_json(answer.compensation, binary));
}

void add_response(Reply& reply, const realtime::Snapshot& snapshot, bool binary) {
  Json::Array entities;
  for (const realtime::Entity& entity : snapshot.entities)
    entities.push_back(entity_json(entity, binary));
  Json::Array conflicts;
  for (const realtime::Conflict& conflict : snapshot.conflicts)
    conflicts.push_back(realtime_conflict_json(conflict, binary));
  reply.body.set("server_tick", snapshot.tick)
      .set("authority", snapshot.authority.empty() ? Json() : Json(snapshot.authority))
      .set("entities", std::move(entities))
      .set("conflicts", std::move(conflicts));
}

void add_response(Reply& reply, const realtime::View& view, bool binary) {
  reply.body.set("view_tick", view.tick)
      .set("connected", view.connected)
      .set("predicted", states_json(view.predicted, view, binary))
      .set("interpolated", states_json(view.interpolated, view, binary));
}

void add_response(Reply& reply, const realtime::Change& change, bool binary) {
  Json::Array entities;
  for (const auto& entity : change.entities) entities.push_back(entity_json(*entity, binary));
  reply.body.set("category", change.category)
      .set("server_tick", change.tick)
      .set("entities", std::move(entities))
      .set("removed", Json::Array(change.removed.begin(), change.removed.end()));
  if (change.ended) reply.body.set("ended", change.ended->text);
}

}  // namespace

Reply realtime_reply(Json body, const realtime::Response& response, bool binary) {
  Reply reply{std::move(body)};
  std::visit([&](const auto& what) { add_response(reply, what, binary || response.binary); },
             response.what);
  return reply;
}

Json realtime_event_json(const realtime::Response& change) {
  return realtime_reply(event_json("realtime", {}), change).body;
}

}  // namespace waggle::cli
