#pragma once

// A short encoding for a list of changes, whose Cap'n Proto headers take over 200 bytes each.
// In the encodings of base/bytes.h:
//
//   changes := count { key version time hlc writer seq type [value] }
//   writer  := index, followed by agent and incarnation(8) at its first use
//
// Version, time, hlc and seq are signed differences from the previous change. Type 0 is a
// tombstone. The reader recomputes the content hash.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/values/record.h"

namespace waggle {

struct IgnoredParts {
  bool metadata = false;
  bool merge_state = false;  // and the dates of its parts
};
// True if the record has nothing besides its value, content hash, version, times and writer.
[[nodiscard]] bool is_bare(const Record& record, IgnoredParts ignored = {});

// Returns nothing unless every change has a bare record, apart from its merge state, which no
// message carries.
[[nodiscard]] std::optional<std::string> encode_compact(const std::vector<Change>& changes);
// Fails with kRejected.
[[nodiscard]] Result<std::vector<Change>> decode_compact(std::string_view bytes);

}  // namespace waggle
