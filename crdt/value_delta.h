#pragma once

// How a value came from an earlier version of it, as bytes: what a reader that holds the earlier
// one needs and no more. Both versions share what did not change
// (base/collections/persistent_map.h), so making a delta costs what changed, and so do its bytes;
// several changes need no joining, since the delta is taken between the two versions that matter.
//
//   delta   := format(1 byte, 1) writers change
//
// and by type the change:
//
//   set              count { length element count{dot} }                no dots: removed
//   grow-set         count { length element 0|1 }                       0: removed
//   remove-wins-set  swept count { length element count{dot} count{dot} }
//   map              count { length name type how ... }                 how 0: removed
//                                                                       how 1: hlc dots body
//                                                                       how 2: hlc dots change
//   list, text       length bytes of crdt/sequence/sequence.h
//
// Of a register the delta is content(1 byte) and the bytes packed against the earlier ones
// (base/packing.h). The other types are small and travel whole.

#include <optional>
#include <string>
#include <string_view>

#include "base/packing.h"
#include "base/status.h"
#include "crdt/op.h"
#include "crdt/value.h"

namespace waggle {

// True for the collections, whose deltas cost only what changed.
[[nodiscard]] bool has_delta(ValueType type);

// Nothing: the types differ or have no delta, or the delta would not be smaller than the value.
// `packing` is of registers.
[[nodiscard]] std::optional<std::string> encode_delta(const Value& from, const Value& to,
                                                      Packing packing = Packing::kAuto);
// The same delta, for a `to` that `op` made of `from`. It looks only at the elements or the field
// that the operation names. Returns nothing for other operations, or if the values' hashes show
// that more has changed.
[[nodiscard]] std::optional<std::string> encode_op_delta(const Value& from, const Value& to,
                                                         const Op& op);
// The later value. Exact: apply_delta(from, encode_delta(from, to)) is `to`. Errors: kRejected for
// any bytes that are no delta of that type, or do not fit `from`.
[[nodiscard]] Result<Value> apply_delta(const Value& from, std::string_view delta);
// The same, changing in place whatever `from` does not share with other values.
[[nodiscard]] Result<Value> apply_delta(Value&& from, std::string_view delta);

// A large register alone, packed. Nothing: any other value, or not worth it.
[[nodiscard]] std::optional<std::string> pack_value(const Value& value,
                                                    Packing packing = Packing::kAuto);
[[nodiscard]] Result<Value> unpack_value(std::string_view packed);

}  // namespace waggle
