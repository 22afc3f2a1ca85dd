#pragma once

// A short stored form for outcomes that say only at which revision a write was committed. In the
// encodings of base/bytes.h:
//
//   outcomes := 0xff level(1) revision_increase+
//
// A Cap'n Proto frame starts with 0x00, so the first byte tells the two forms apart.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/writes/mutation.h"

namespace waggle {

// Returns nothing if the form cannot hold these outcomes.
[[nodiscard]] std::optional<std::string> encode_compact_outcomes(
    const std::vector<Outcome>& outcomes, const std::vector<std::uint32_t>& followers = {});
// One outcome per mutation, from runs as OutcomeRow has them.
[[nodiscard]] std::vector<Outcome> expand_runs(const std::vector<Outcome>& outcomes,
                                               const std::vector<std::uint32_t>& followers);
[[nodiscard]] bool is_compact_outcomes(std::string_view bytes);
// Fails with kCorrupt.
[[nodiscard]] Result<std::vector<Outcome>> decode_compact_outcomes(std::string_view bytes);

}  // namespace waggle
