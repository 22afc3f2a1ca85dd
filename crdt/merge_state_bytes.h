#pragma once

// The compact stored form of a key's merge state, as defined in docs/internals/storage.md. It can
// refer to an earlier state of the key, and then holds only the shares that changed.

#include <string>
#include <string_view>

#include "base/bytes.h"
#include "crdt/merge_state.h"

namespace waggle {

// `base` may be null. The reader needs the same base, or the state that results.
void write_merge_state(ByteWriter& out, const MergeState& state, const MergeState* base = nullptr);
[[nodiscard]] MergeState read_merge_state(ByteReader& in, const MergeState* base = nullptr);

// A name in a sorted list: the length that it shares with the one before, and then the rest.
void write_next_name(ByteWriter& out, std::string_view name, std::string_view last);
void read_next_name(ByteReader& in, std::string& last);

}  // namespace waggle
