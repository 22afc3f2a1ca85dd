#pragma once

// The sync rounds that end the demo: each agent reports what it counted, and the rounds merge the
// reports.

#include <functional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>
#include <waggle/agent.h>

#include "text.h"

namespace word_count {

// The coordinator's policies for these rounds.
inline constexpr const char* kRoundPolicies = R"(
[[policy]]
prefix = "report/"
strategy = "crdt"

[[policy]]
prefix = "agreed/"
strategy = "quorum"
)";

// A worker's answer to a state request.
[[nodiscard]] std::vector<waggle::StateOffer> local_state(waggle::SwarmAgent& agent,
                                                          const waggle::RoundRequest& request);

// Runs the rounds and returns a summary. Throws if a result differs from the independent count.
[[nodiscard]] nlohmann::json settle_reports(waggle::SwarmAgent& boss, const Counts& expected,
                                            std::size_t distinct_words,
                                            const std::function<void(const std::string&)>& say);

}  // namespace word_count
