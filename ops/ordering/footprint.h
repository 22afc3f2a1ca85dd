#pragma once

// What a call touches, and how it runs. The CallScheduler orders an agent's calls by this alone.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/event.h"

namespace waggle::cli {

class Footprint {
 public:
  enum class Route : std::uint8_t {
    kCore,          // the agent core keeps such calls in the order in which they were posted
    kCoreOrDirect,  // the same, but it may have to read its key from the coordinator
    kRound,         // a sync round at the coordinator
    kDirect,        // on a connection of its own
  };
  // How long later calls wait for it.
  enum class Hold : std::uint8_t { kUntilAnswered, kUntilStarted, kNever };
  enum class Kind : std::uint8_t {
    kOther,
    kWrite,         // must be queued even while the agent is offline
    kOffer,         // may end the wait of a kWaitingRound
    kWaitingRound,  // waits for offers
    kLocal,         // concerns only the agent core, so it ignores rounds and direct calls
  };

  // A key of a tree stands for the whole tree, whose nodes depend on each other.
  Footprint& add_key(const Key& key);
  Footprint& add_glob(std::string glob);
  Footprint& add_prefix(std::string_view prefix) { return add_glob(std::string(prefix) + '*'); }
  // Call it after the last add_key() and before overlaps().
  void sort_keys();

  [[nodiscard]] const std::vector<std::string>& keys() const { return keys_; }
  [[nodiscard]] bool has_globs() const { return !globs_.empty(); }
  [[nodiscard]] bool empty() const { return keys_.empty() && globs_.empty(); }
  [[nodiscard]] bool overlaps(const Footprint& other) const;
  [[nodiscard]] bool needs_coordinator() const {
    return route == Route::kRound || route == Route::kDirect;
  }

  bool changes = false;
  Route route = Route::kCore;
  Hold hold = Hold::kUntilAnswered;
  Kind kind = Kind::kOther;
  // Its globs do not match claims, tasks, proposals, mail or entities, unless they name them.
  bool skips_own_keys = false;
  // Its commit may also change keys that it does not name, as the deciding vote does.
  bool has_side_effects = false;
  // It is not pipelined with the calls that the agent core has. Not for Route::kCore.
  bool needs_outcomes = false;
  // While offline, how long a round or direct call waits for the writes before it.
  Millis patience{0};

 private:
  [[nodiscard]] bool skips(std::string_view glob, std::string_view name) const;
  [[nodiscard]] bool globs_match(const std::vector<std::string>& keys) const;

  std::vector<std::string> keys_;
  std::vector<std::string> globs_;
};

[[nodiscard]] Footprint footprint_of(const Command& command);

}  // namespace waggle::cli
