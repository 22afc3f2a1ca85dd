#pragma once

// The values and callbacks of the real-time API; see <waggle/realtime.h> and
// docs/features/realtime.md.

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <waggle/types.h>

namespace waggle::realtime {

// Ticks count from 1 at the start of the coordinator.
inline constexpr std::uint64_t kTicksPerSecond = 60;

using Duration = std::chrono::milliseconds;
// For each agent, a counter that rises by one when it sets the key. It need not start at 1.
using VectorClock = std::map<std::string, std::uint64_t>;

// Marks a state as a guess. It hides the key's real state until it expires or the key is written.
struct Predicted {
  double confidence = 1;       // 0 to 1
  Duration expires_in{1'000};  // in an Update, 1 ms to 5 minutes; for a reader, the time left
  friend bool operator==(const Predicted&, const Predicted&) = default;
};

struct Entity {
  std::string key = {};
  std::string state = {};
  std::uint64_t version = 0;      // increases with every change in the category
  std::uint64_t tick = 0;         // when the state became visible
  std::uint64_t client_tick = 0;  // of the update that wrote it
  std::string writer = {};
  VectorClock clock = {};  // empty if a step function wrote the state
  // Set if the state is a guess. The version and the clock are then those of the real state.
  std::optional<Predicted> predicted = {};
  friend bool operator==(const Entity&, const Entity&) = default;
};
using EntityPtr = std::shared_ptr<const Entity>;

// The numbers of these enumerations are part of the wire protocol.
enum class Strategy : std::uint8_t {
  kLastWriteWins,  // the later client tick; on a tie, the later arrival
  kMerge,          // the union of two JSON objects; the update wins where they differ
  kKeepOld,
  kManual,   // parks the update until it is resolved
  kDefault,  // only in an Update: kKeepOld for a set or removal, kLastWriteWins to resolve
};
enum class ConflictKind : std::uint8_t {
  kVersionMismatch,
  kClockDivergence,    // the update's clock counts writes that the key does not have
  kConcurrentUpdate,   // the key has writes that the update's clock does not count
  kDataInconsistency,  // the states cannot be merged
};
enum class UpdateKind : std::uint8_t { kSet, kRemove, kInput, kResolve, kSnapshot };

struct Update {
  UpdateKind kind = UpdateKind::kSet;
  std::string key = {};
  std::string data = {};  // the new state, or the input
  // Conditions of kSet and kRemove. Version 0 means that the key must not exist.
  std::optional<std::uint64_t> expected_version = {};
  std::optional<VectorClock> clock = {};
  Strategy strategy = Strategy::kDefault;
  std::uint64_t conflict = 0;  // the id, for kResolve
  std::uint64_t tick = 0;      // 0: now
  double view_tick = 0;        // View::tick of what the player saw; 0: the current view
  std::optional<Predicted> predicted = {};  // only for a kSet without conditions
};

struct Conflict {
  std::uint64_t id = 0;
  ConflictKind kind = ConflictKind::kVersionMismatch;
  Strategy strategy = Strategy::kLastWriteWins;
  std::string key = {};
  std::optional<std::string> old_state = {};  // unset: the key was absent
  std::optional<std::string> new_state = {};  // unset: a removal
};

struct Compensation {
  Duration latency{0};     // round trip, as measured by the coordinator; 0 before the first sample
  Duration rewind{0};      // how far back Scene::rewound() looked
  bool clamped = false;    // the input asked for a longer rewind
  bool corrected = false;  // Answer::state differs from the prediction
  std::optional<std::string> predicted = {};  // the wrong prediction
};

struct Answer {
  StatusCode code = StatusCode::kCommitted;  // kCommitted: applied in memory
  std::string text = {};
  std::uint64_t server_tick = 0;
  // The key after the update, whether or not it was applied.
  std::uint64_t version = 0;
  std::optional<std::string> state = {};
  VectorClock clock = {};
  std::string output = {};  // from Scene::reply()
  std::optional<Conflict> conflict = {};
  Compensation compensation = {};
  std::optional<Predicted> predicted = {};  // set if `state` is the guess that the update made

  [[nodiscard]] bool ok() const { return code == StatusCode::kCommitted; }
};

struct Snapshot {
  std::uint64_t tick = 0;
  std::string authority = {};  // an agent, "~coordinator", or empty if nobody runs inputs
  std::vector<Entity> entities = {};
  std::vector<Conflict> conflicts = {};  // parked
};

// The difference from the previous Change of the category. The first one lists every entity.
struct Change {
  std::string category = {};
  std::uint64_t tick = 0;
  std::vector<EntityPtr> entities = {};
  std::vector<std::string> removed = {};
  std::optional<Failure> ended = {};  // why no more changes follow
};

// What to draw now, by key.
struct View {
  double tick = 0;  // the time of `interpolated`
  // The latest state plus this agent's unacknowledged updates. Use it for your own entities.
  std::map<std::string, std::string> predicted = {};
  // A smooth state, slightly in the past. Use it for remote entities.
  std::map<std::string, std::string> interpolated = {};
  bool connected = false;  // if false, the view shows the last state received
  // The keys for which both maps show a guess instead of the real state.
  std::map<std::string, Predicted> marks = {};
};

struct Input {
  std::string agent = {};
  std::string key = {};
  std::string data = {};
  std::uint64_t tick = 0;
};

// A category as a step function sees it.
class Scene {
 public:
  virtual ~Scene() = default;
  [[nodiscard]] virtual std::vector<std::string> keys() const = 0;
  [[nodiscard]] virtual std::optional<std::string> get(std::string_view key) const = 0;
  // The interpolated state that the sender of the input saw.
  [[nodiscard]] virtual std::optional<std::string> rewound(std::string_view key) const = 0;
  virtual void put(std::string key, std::string state) = 0;
  virtual void erase(std::string key) = 0;
  // Sets Answer::output.
  virtual void reply(std::string output) = 0;
};

// The authority's settings apply to all players.
struct Timing {
  Duration interpolation_delay{100};  // up to 1 s
  Duration max_rewind{500};           // up to 1 s; 0 turns lag compensation off
  Duration max_input_age{2'000};      // 50 ms to 1 minute
};

// Both functions run on Waggle's thread, often several times for the same arguments. They must be
// deterministic, have no side effects, and not block.
struct Simulation {
  // Applies one input. If it fails or throws, nothing changes.
  std::function<Expected<void>(const Input&, Scene&)> step = {};
  // By default, numbers in JSON states are blended linearly, and other states are held.
  std::function<std::string(std::string_view from, std::string_view to, double fraction)>
      interpolate = {};
  Timing timing = {};
};

// The pattern that an agent claims to become the authority of a category.
[[nodiscard]] inline std::string claim_pattern(const std::string& category) {
  return "realtime/" + category + "/*";
}

}  // namespace waggle::realtime
