#pragma once

// Runs a seeded script of offers, writes and rounds twice: plainly, and with a fault during each
// round. An answer is delayed or lost, a link is cut, or the coordinator dies before it replies.
//
//  - Both runs commit the same values, and give each offer and each caller the same outcome.
//  - An edit under `merge` reaches a key that is written during the round.
//  - Repeating all reports changes nothing, and undoes no write under `merge` or `vector`.
//  - An agent's puts and offers on a key keep their order.

#include <cstdint>
#include <optional>
#include <string>

namespace waggle::sim {

// Returns the first violation. With `trace`, it prints both runs.
[[nodiscard]] std::optional<std::string> check_offer_script(std::uint64_t seed, bool trace);

}  // namespace waggle::sim
