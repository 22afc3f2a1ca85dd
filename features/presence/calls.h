#pragma once

// The presence operations and their results, as passed between application, agent and coordinator.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <waggle/presence_types.h>

#include "base/status.h"
#include "protocol/sessions/delivery_options.h"

namespace waggle::presence {

// An agent fails a call that has no response after this time.
inline constexpr Millis kCallTimeout{10'000};
// The text of a kEnded event that is not an error.
inline constexpr const char* kWatchExpired = "the watch expired";

// Null means that nothing is set.
using SettingsPtr = std::shared_ptr<const Settings>;

struct Update {
  Move move;
  // The settings that the sending agent remembers. They apply if the coordinator does not know the
  // entity, so one that expired never returns without its privacy controls.
  SettingsPtr remembered{};
  bool reapply = false;  // `remembered` has changes that were held back, so it applies in any case

  static const std::string& name_of(const Update& update) { return update.move.entity; }
};

enum class SetMode : std::uint8_t {
  kCreateOrUpdate = 0,
  kRestore = 1,  // skips entities that this process still owns
  kUpdateOnly = 2,
};

// Applies all updates or none.
struct SetCall {
  std::string space;
  std::vector<Update> updates{};
  SettingsPtr settings{};  // changes for each of these entities
  Duration age{};          // since the application made the call
  SetMode mode = SetMode::kCreateOrUpdate;
  std::optional<Prediction> prediction{};  // covers the moves, but not `settings`
};
struct RemoveCall {
  std::string space;
  std::vector<std::string> entities{};
  bool force = false;  // an administrator removes other owners' entities
};
struct QueryCall {
  Selector selector;
  std::uint64_t nearest = 0;  // 0: all matches
};
// Starts a watch, or replaces the one of that name.
struct WatchCall {
  std::string name;  // the agent chooses one if this is empty
  Selector selector;
  DeliveryOptions delivery{};
};
struct UnwatchCall {
  std::string name;
};
// Tells the agent that its application cannot keep up with events, or can again. It has no
// response.
struct PauseCall {
  bool paused = false;
};
// Reports that a call with privacy settings failed before it got here. Updates of its entities are
// then refused until one gives privacy settings, or the entity is removed.
struct BlockCall {
  std::string space;  // empty, only within an agent: every entity
  std::vector<std::string> entities{};
};

struct Call {
  // DO NOT CHANGE the order: it is part of the wire format.
  std::variant<SetCall, RemoveCall, QueryCall, WatchCall, UnwatchCall, PauseCall, TrailQuery,
               BlockCall>
      what;
};
using CallPtr = std::shared_ptr<const Call>;

template <typename What>
[[nodiscard]] CallPtr make_call(What what) {
  return std::make_shared<const Call>(Call{std::move(what)});
}

// The number of entities that the call sets, blocks or removes.
[[nodiscard]] inline std::uint64_t writes_in(const Call& call) {
  if (const auto* set = std::get_if<SetCall>(&call.what)) return set->updates.size();
  if (const auto* block = std::get_if<BlockCall>(&call.what)) return block->entities.size();
  const auto* remove = std::get_if<RemoveCall>(&call.what);
  return remove != nullptr ? remove->entities.size() : 0;
}

struct Response {
  Code code = Code::kCommitted;
  std::string text{};
  System system = System::kNone;       // after a SetCall: that of the space
  std::vector<std::string> durable{};  // after a SetCall: its durable entities, sorted
  std::uint64_t count = 0;             // entities set or removed
  Matches matches{};
  Trail trail{};
  std::vector<std::string> withheld{};  // after a SetCall: those whose anonymizer failed, sorted

  // Added by the agent.
  std::uint64_t coalesced = 0;  // updates that it held back
  std::string watch{};
  std::vector<WatchEvent> events{};
};

}  // namespace waggle::presence
