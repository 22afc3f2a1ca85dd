#pragma once

// The shape of what users and peers hand in: names, values and mutations within base/limits.h. Pure
// functions, used by the codec for whatever arrives and by the cores for whatever is asked of them,
// so that nothing is accepted in one place that another one refuses.
//
// Each gives kRejected with a text that says what was expected and what came. Elements of a set and
// the bytes of a register may be any bytes; keys, ids and metadata are UTF-8.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/text.h"
#include "crdt/value.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"

namespace waggle {

// A content type, bytes of at most limits::kValueBytes, and of a sealed value its form.
[[nodiscard]] Status check_register(ContentType content, std::string_view bytes);
// size_of() at most limits::kValueBytes, and a register's content type. What else a value must be
// like is looked at where it is decoded (crdt/value_bytes.h).
[[nodiscard]] Status check_value(const Value& value);
// Names of 1 or more bytes and texts, UTF-8, together at most limits::kMetadataBytes.
[[nodiscard]] Status check_metadata(const Metadata& metadata);
// What Waggle adds to what a writer gave, as far as a record holds it. False: it holds no more.
bool add_metadata(Metadata& metadata, const std::string& name, std::string text);
// A record that would be refused wherever it is read again must never be committed.
[[nodiscard]] bool readable_again(const Record& record);

// What an entry counts for against limits::kGroupBytes: key, content (crdt/op.h) and metadata, each
// pair with the 16 bytes that elements have too.
[[nodiscard]] std::size_t input_bytes(const Entry& entry);
// Key (empty iff the operation is a ClearOp), operation, expectation and metadata.
[[nodiscard]] Status check_entry(const Entry& entry);
// All entries of one mutation: at least one; of more than one at most limits::kGroupEntries and
// limits::kGroupBytes (of one tree node, kCommitBytes), one entry a key; a ClearOp only alone.
[[nodiscard]] Status check_entries(const std::vector<Entry>& entries);
// True if only a tree node can be this large.
[[nodiscard]] bool exceeds_group(const std::vector<Entry>& entries);
// check_entries(), and: incarnation not 0, seq 1..limits::kNumberMax, context within its limits and
// without own writes that come later.
[[nodiscard]] Status check_mutation(const Mutation& mutation);
// At most limits::kRoundKeys keys or globs, and at least one unless the round is over `all`.
[[nodiscard]] Status check_sync_keys(const std::vector<Key>& keys, bool all);

}  // namespace waggle
