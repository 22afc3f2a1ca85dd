// A coordinator among agents who do whatever the bytes say: hellos of several peers and roles,
// writes of all types, claims, tasks, proposals, rounds, deltas, questions, time that jumps, disks
// that are slow or fail, restarts from what was persisted. What must hold is said in
// coordinator_place.h; beside that no check of the cores may trip.

#include <cstddef>
#include <cstdint>
#include <string>

#include "base/prng.h"
#include "tests/fuzz/crowd.h"
#include "tests/fuzz/target.h"

namespace waggle::testing::fuzz_coordinator {
namespace {

// Bound: of time. An input that is longer says nothing that two shorter ones can't.
constexpr std::size_t kActsMax = 1'000;

std::vector<std::string> to_reach() {
  return {"access_denied",        "claims_ended",         "claims_expired",
          "claims_handed_over",   "claims_held",          "clocks_ahead",
          "conflicts_aged",       "conflicts_parked",     "conflicts_settled",
          "contexts_beyond_head", "data_inconsistencies", "delta_changes",
          "delta_resets",         "ephemeral_writes",     "gaps",
          "keys_expired",         "mutations_committed",  "mutations_repeated",
          "proposals_closed",     "proposals_opened",     "receipts",
          "rounds_asked",         "rounds_reported",      "sent_offer_result",
          "sent_state_update",    "sessions_fenced",      "tasks_added",
          "tasks_dead",           "tasks_done",           "tasks_failed",
          "tasks_taken",          "tombstones_forgotten", "votes",
          "writers_forgotten",    "writes_fenced"};
}

// Any bytes are sound doings, so chance gives as good a beginning as any. The first byte says how
// the coordinator is set up.
Seeds seeds() {
  Seeds seeds;
  Prng prng(1);
  for (const int world : {0, 1, 2, 4, 8, 131}) {
    std::string bytes(1'500, static_cast<char>(world));
    for (std::size_t i = 1; i < bytes.size(); ++i) bytes[i] = static_cast<char>(prng.next());
    seeds["world_" + std::to_string(world)] = std::move(bytes);
  }
  return seeds;
}

void try_input(const std::uint8_t* data, std::size_t size) {
  Input input(data, size);
  Crowd crowd(input);
  for (std::size_t acts = 0; acts < kActsMax && !input.at_end(); ++acts) crowd.act();
  crowd.end();
  for (const auto& [name, count] : crowd.happened()) reached()[name] += count;
}

const bool kAdded = add_fuzz_target({"fuzz_coordinator", try_input, seeds, to_reach});

}  // namespace
}  // namespace waggle::testing::fuzz_coordinator
