#pragma once

// Rules as code, from the public API to consensus/ballot_algorithm.h.

#include <vector>

#include <waggle/consensus.h>

#include "consensus/ballot_algorithm.h"

namespace waggle {

// Errors: kRejected for a name given twice, and for what check_algorithm() refuses.
[[nodiscard]] Status add_algorithms(const std::vector<VotingAlgorithm>& given,
                                    BallotAlgorithms& algorithms);

}  // namespace waggle
