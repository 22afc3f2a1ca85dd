#pragma once

// Subscriptions let an agent hold only part of its swarm:
//
//   auto agent = SwarmAgent::open({.swarm = "bees", .agent = "scout",
//                                  .subscriptions = {{.patterns = {"plan/*"}}}});
//   (*agent)->subscribe({.patterns = {"map/*"}, .options = {.max_hz = 2}});

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <waggle/types.h>

namespace waggle {

enum class Consistency : std::uint8_t {
  kEventual,  // reads use the replica as it is
  kStrong,    // the coordinator confirms every read
  kTemporal,  // reads are at most `max_staleness` old
  kSpatial,   // the update rate falls with distance; presence watches only
};

// Zero means "no limit", except for the priority.
struct SubscriptionOptions {
  Consistency consistency = Consistency::kEventual;
  std::chrono::milliseconds max_staleness{0};  // required by kTemporal
  double max_hz = 0;                           // batches per second
  int priority = 5;                            // 0 to 9; higher goes first
  std::chrono::milliseconds batch{0};          // how long a change waits to be sent with others
  std::uint64_t bandwidth = 0;                 // bytes per second
  std::chrono::milliseconds ttl{0};            // the subscription expires after this long
};

// The keys of one subscription move from revision to revision together.
struct Subscription {
  std::vector<std::string> patterns;  // keys or globs
  SubscriptionOptions options = {};
  std::string name = {};  // empty: the first pattern
};

struct SubscriptionStatus {
  std::string name;
  std::vector<std::string> patterns;
  std::optional<StateVersion> cursor;  // empty until its keys have arrived
};

}  // namespace waggle
