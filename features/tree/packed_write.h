#pragma once

// A short form in which an agent sends texts and embeddings. It replaces the entries of a mutation
// with one put, whose value is, in the encodings of base/bytes.h:
//
//   packed := count { shared_key_bytes string(key_rest) base string(value) string(signature) }
//
// If `base` is not 0, the value is a difference from that version of the key. The outbox keeps the
// whole value, and the agent resends it if the coordinator no longer has the base.

#include <functional>
#include <optional>
#include <vector>

#include "protocol/writes/mutation.h"

namespace waggle::tree {

// Returns nothing if the entries have no shorter form. `committed` is the replica's record of the
// first key, or null.
[[nodiscard]] std::optional<Entry> pack_write(const std::vector<Entry>& entries,
                                              const Record* committed);
[[nodiscard]] bool is_packed_write(const Mutation& mutation);

// Returns null if that version is not available.
using BaseLookup = std::function<RecordPtr(const Key&, Revision)>;
// Fails with kStale if a difference cannot be applied, and with kRejected for malformed bytes.
[[nodiscard]] Result<std::vector<Entry>> unpack_write(std::string_view packed,
                                                      const BaseLookup& find_base);

}  // namespace waggle::tree
