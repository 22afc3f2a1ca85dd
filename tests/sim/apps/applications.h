#pragma once

// The applications of a random world, and the checkers that each of them reports under.

#include <memory>
#include <vector>

#include "tests/sim/checkers.h"
#include "tests/sim/saboteur.h"

namespace waggle::sim {

class World;

// Adds those that the world's plan selects. Call it before any agent starts.
void add_applications(World& world);
// One bug for each of the checkers below.
[[nodiscard]] std::vector<PlantedBug> planted_application_bugs();

// `intervals`: an agent in interval mode follows by pulls alone, and keeps to its schedule.
[[nodiscard]] std::unique_ptr<Checker> make_interval_monitor(World& world);
// `trees`: no cycle, no lost node or line, and every agent lists the committed tree in the end.
[[nodiscard]] std::unique_ptr<Checker> make_tree_editor(World& world);
// `presence`: watch events are consistent and converge on the last update of every entity.
[[nodiscard]] std::unique_ptr<Checker> make_presence_tracker(World& world);
// `realtime`: inputs apply at most once and in order, and views converge on the authority's state.
[[nodiscard]] std::unique_ptr<Checker> make_realtime_game(World& world);
// `realtime`: a predicted state always has its mark, and goes when it is replaced or expires.
[[nodiscard]] std::unique_ptr<Checker> make_realtime_guesses(World& world);
// `tasks`: a prefetched task starts at most once under its token.
[[nodiscard]] std::unique_ptr<Checker> make_batch_worker(World& world);

// `causal`: a read that follows a grant, task, round report or refusal reflects earlier commits.
[[nodiscard]] std::unique_ptr<Checker> make_causal_reader(World& world);
// `causal`: a counter under a lock loses no increment. LockChecker watches the lock itself.
inline constexpr const char* kLockPattern = "app/locked/*";
[[nodiscard]] std::unique_ptr<Checker> make_locked_counter(World& world);
// `own_writes`: an acknowledged write stays in the view, also after a restart.
[[nodiscard]] std::unique_ptr<Checker> make_own_write_reader(World& world);
// `follows_reads`: a put with if_unchanged never replaces a value that its writer did not receive.
[[nodiscard]] std::unique_ptr<Checker> make_document_editor(World& world);
// `patches`: a patch has the effect that its writer counted on, and loses nobody's change.
[[nodiscard]] std::unique_ptr<Checker> make_document_patcher(World& world);

}  // namespace waggle::sim
