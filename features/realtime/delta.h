#pragma once

// Encodes a table as its difference from an earlier one. An empty base gives the full state.
//
//   delta := packed(u8) edit*           the edits are compressed if `packed` is 1
//   edit  := unchanged_count flags [key] [version tick client_tick [writer] [clock] [mark] patch]
//   mark  := confidence expiry          only in a table of predictions
//   patch := size suffix_size (copy_size literal)*
//
// Versions and ticks are differences. A patch copies from the same offsets of the old state, and
// ends with the old state's suffix.

#include "features/realtime/table.h"

namespace waggle::realtime {

[[nodiscard]] std::string encode_delta(const Table& base, const Table& target);
[[nodiscard]] Result<Table> apply_delta(const Table& base, std::string_view delta);

}  // namespace waggle::realtime
