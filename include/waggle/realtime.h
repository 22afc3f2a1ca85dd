#pragma once

// Fast-changing state with prediction, interpolation and lag compensation; see
// docs/features/realtime.md.
//
//   Realtime arena(*agent, "arena");
//   arena.join({.step = move_player});
//   arena.input("ada", "left");
//   draw(*arena.view());
//
// Thread-safe. Only send() and input() can be called from a callback.

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include <waggle/realtime_types.h>
#include <waggle/types.h>

namespace waggle {

class SwarmAgent;

// See waggle/types.h.
[[nodiscard]] Expected<realtime::Answer> unchecked(Expected<realtime::Answer> update);

class Realtime {
 public:
  // As for apply(), a refusal by the authority is a Failure with `update`.
  using OnAnswer = std::function<void(const Expected<realtime::Answer>&)>;

  // The agent must outlive this object. It stays joined until leave().
  Realtime(SwarmAgent& agent, std::string category)
      : agent_(agent), category_(std::move(category)) {}

  // Receives up to `rate` frames a second, and waits for the first. With a step function, the agent
  // predicts its inputs, and is the authority while it holds realtime::claim_pattern().
  Expected<void> join(realtime::Simulation simulation = {},
                      std::uint64_t rate = realtime::kTicksPerSecond);
  Expected<void> leave();

  // These return at once. The next view() includes the update's predicted effect.
  Expected<void> send(realtime::Update update, OnAnswer on_answer = {});
  Expected<void> input(std::string key, std::string data, OnAnswer on_answer = {});
  // Sends an update and waits up to 10 s for its answer. A refusal is a Failure with `update`.
  [[nodiscard]] Expected<realtime::Answer> apply(realtime::Update update);

  // Does not use the network. Fails with kNotFound before join().
  [[nodiscard]] Expected<realtime::View> view();
  // Asks the coordinator for the current state.
  [[nodiscard]] Expected<realtime::Snapshot> snapshot();

 private:
  SwarmAgent& agent_;
  std::string category_;
};

}  // namespace waggle
