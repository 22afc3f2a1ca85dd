#pragma once

// Finds out whether running nodes accept clients that have no key.

#include <string>
#include <vector>

namespace waggle::cluster {

// False if one of the nodes needs a key or stays silent. Blocks for up to two seconds, and leaves
// no state on the nodes.
[[nodiscard]] bool all_answer_without_key(const std::vector<std::string>& addresses);

}  // namespace waggle::cluster
