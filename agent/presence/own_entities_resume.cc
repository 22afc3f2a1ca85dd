// Passes an agent's entities to the next agent of its application. Settings and positions are
// encoded as the calls that set them, and times are those of the wall clock.

#include <algorithm>

#include "agent/presence/own_entities.h"
#include "base/bytes.h"
#include "features/presence/checks.h"
#include "features/presence/codec.h"

namespace waggle::presence {
namespace {

// Unlike calls, resumed entities take memory before the coordinator has accepted them.
constexpr std::size_t kResumedBytesMax = std::size_t{512} << 20;
constexpr std::size_t kResumedEntityBytes = 256;

// Without names, so that entities can share a state.
std::string encode_unnamed(Move move, SettingsPtr settings, std::optional<Prediction> prediction) {
  move.entity = "-";
  return encode(Call{SetCall{.space = "-",
                             .updates = {{std::move(move)}},
                             .settings = std::move(settings),
                             .prediction = std::move(prediction)}});
}

Result<SetCall> decode_unnamed(std::string_view bytes) {
  Result<std::vector<Call>> calls = decode_calls(bytes);
  SetCall* const call =
      calls && calls->size() == 1 ? std::get_if<SetCall>(&calls->front().what) : nullptr;
  if (call == nullptr || call->updates.size() != 1 || !check_call(calls->front()))
    return failed(Code::kRejected, "its saved state is invalid");
  return std::move(*call);
}

void write_wall_time(ByteWriter& out, Instant at, const Now& now) {
  const std::int64_t wall =
      at == Instant::never()
          ? 0
          : std::max<std::int64_t>(now.wall_millis + (at - now.monotonic).count, 1);
  out.number(static_cast<std::uint64_t>(wall));
}

Instant read_wall_time(ByteReader& in, const Now& now) {
  const auto wall = static_cast<std::int64_t>(in.number(INT64_MAX / 2));
  return wall == 0 ? Instant::never() : now.monotonic + Millis{wall - now.wall_millis};
}

}  // namespace

// The coordinator stores a durable entity.
std::string OwnEntities::encode_state(const Entity& entity, const Now& now) {
  const EntityState& state = entity.latest();
  if (entity.durable || (!entity.sent.position && !entity.predicted)) return {};
  ByteWriter out;
  write_wall_time(out, entity.ends, now);
  write_wall_time(out, state.at, now);
  out.string(
      encode_unnamed({{}, state.position, state.position ? state.velocity : Vector{}}, {}, {}));
  if (const auto& predicted = entity.predicted) {
    write_wall_time(out, predicted->at, now);
    out.string(encode_unnamed(predicted->move, {}, predicted->prediction));
  }
  return out.take();
}

Result<OwnEntities::Entity> OwnEntities::decode_state(const ResumeEntry& entry, const Now& now) {
  Entity entity;
  if (entry.kind == ResumeEntry::Kind::kEntitySettings) {
    const Result<SetCall> call = decode_unnamed(entry.state);
    if (!call) return std::unexpected(call.error());
    entity.sent.settings = call->settings;
    return entity;
  }
  ByteReader in("saved entity", entry.state);
  entity.ends = read_wall_time(in, now);
  do {
    const Instant at = std::min(read_wall_time(in, now), now.monotonic);
    const Result<SetCall> call = decode_unnamed(in.string(kItemBytes));
    if (!call) return std::unexpected(call.error());
    const Move& move = call->updates.front().move;
    if (call->prediction)
      entity.predicted = std::make_unique<Predicted>(Predicted{move, *call->prediction, at});
    else
      entity.sent = {move.position, move.velocity, {}, at};
  } while (!in.at_end());
  return entity;
}

// The settings go first, so that equal ones are adjacent and share an entry.
void OwnEntities::save_changes(const Now& now, const Save& save) {
  for (const auto& [name, of_settings] : unsaved_) {
    if (!of_settings) continue;
    const Entity* const entity = find(name);
    const SettingsPtr settings = entity != nullptr ? entity->latest().settings : nullptr;
    save(ResumeEntry::Kind::kEntitySettings, name.first + '/' + name.second,
         settings ? encode_unnamed({}, settings, {}) : "");
  }
  for (const auto& [name, of_settings] : std::exchange(unsaved_, {})) {
    const Entity* const entity = find(name);
    save(ResumeEntry::Kind::kEntity, name.first + '/' + name.second,
         entity != nullptr ? encode_state(*entity, now) : "");
  }
}

void OwnEntities::resume(const ResumeEntry& entry, const Now& now, std::vector<WatchEvent>& lost) {
  Result<Entity> saved = decode_state(entry, now);
  const bool is_settings = entry.kind == ResumeEntry::Kind::kEntitySettings;
  resumed_bytes_ += entry.names.size() * kResumedEntityBytes +
                    (is_settings ? 1 : entry.names.size()) * entry.state.size();
  if (resumed_bytes_ > kResumedBytesMax) saved = failed(Code::kOverloaded, "there are too many");
  for (const std::string& path : entry.names) {
    const std::size_t slash = path.find('/');
    const Name name(path.substr(0, slash), path.substr(slash + 1));
    // Without its settings, a private entity would return as a public one.
    if (!saved || !check_name("space", name.first) || !check_name("entity", name.second) ||
        (!is_settings && settings_lost_)) {
      settings_lost_ = settings_lost_ || is_settings;
      if (!is_settings)
        lost.push_back({EventKind::kLost,
                        {},
                        name.first,
                        {name.second},
                        "it cannot be restored: " +
                            (saved ? "invalid name or settings" : saved.error().text)});
      continue;
    }
    Entity& entity = spaces_[name.first].try_emplace(name.second).first->second;
    if (is_settings) {
      entity.sent.settings = saved->sent.settings;
      continue;
    }
    entity.sent = {saved->sent.position, saved->sent.velocity, entity.sent.settings,
                   saved->sent.at};
    entity.sent_at = saved->sent.at;
    entity.ends = saved->ends;
    if (!saved->predicted) continue;
    entity.predicted = std::make_unique<Predicted>(*saved->predicted);
    entity.predicted->move.entity = name.second;
  }
}

}  // namespace waggle::presence
