#pragma once

// Hashes of everything a coordinator sends and stores, over the encoded bytes. They let
// `waggle_sim --fingerprints` show that a refactoring changed no behaviour.

#include <cstdint>

#include "protocol/event.h"

namespace waggle::sim {

[[nodiscard]] std::uint64_t output_hash(const Send& send);
[[nodiscard]] std::uint64_t output_hash(const Batch& batch);

}  // namespace waggle::sim
