#pragma once

// Dates the parts of a JSON object as it is written, and finds the writes of a part that an author
// has missed. Every write dates the parts that it changes. A patch also dates those that it names
// and leaves as they are, and such a date counts only against earlier writes.

#include <vector>

#include "crdt/op.h"
#include "crdt/part_dates.h"
#include "crdt/rules/author.h"
#include "protocol/values/record.h"

namespace waggle {

[[nodiscard]] inline bool is_json_object(const Register* value) {
  return value != nullptr && value->content == ContentType::kJson && value->bytes.starts_with('{');
}

// False for the records of tasks, trees and the like, which no patch changes.
[[nodiscard]] inline bool has_dated_parts(const Key& key, const Register* value) {
  return is_json_object(value) && !key.value().starts_with('~');
}

// These two REQUIRE that both values are JSON objects.
// For a record that replaces `before` without an operation, as a round's does.
[[nodiscard]] PartDatesPtr date_parts(const Record& before, const Record& after);
// For the result of `op`. `combined`: a strategy has mixed its values with concurrent ones.
[[nodiscard]] PartDatesPtr date_parts(const Record& before, const Register& after, const Op& op,
                                      const Author& author, Revision version, bool combined);

// The other writers' writes of the part, or of parts within it, that the author had not seen.
// Without `with_root`, it leaves out the date that a part has for lack of any other.
[[nodiscard]] std::vector<PartWrite> missed_writes(const Record& record, const PartPath& part,
                                                   const Author& author, bool with_root = true);

// The record as a strategy weighs it against a write of a part that `rival` wrote last.
[[nodiscard]] Record as_written_by(const Record& record, const PartWrite& rival);

}  // namespace waggle
