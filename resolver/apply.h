#pragma once

// What one entry of a mutation does to the record that stands: the table "strategy x concurrent
// mutation" as a pure function. The coordinator asks it at commit.
//
//                      | informed      | concurrent
//   put, delete of a   | applies; with | the chain of strategies of its policy decides, see
//     register         | fww conflict  | resolver/concurrent.h
//   operations of the  | merge         | merge, each by the rule of its type, see
//     other types      |               | crdt/rules/merge_type.h
//   patch, put or      | applies       | targets that nobody else has dated apply, and the policy
//     removal of a     |               | decides the others, see resolver/part_dating.h
//     JSON field       |               |
//   delete of another  | applies       | conflict delete_update: nobody's unseen work is dropped
//     type             |               |
//
// A write is concurrent when the key was last changed after the revision that its writer had seen,
// by somebody else; a set is also when it holds an addition that its deleter had not seen. A
// fulfilled expected version is never concurrent, and counts as seen; an unfulfilled one is always
// the conflict version_mismatch, before anything else is looked at.

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/ids.h"
#include "crdt/rules/author.h"
#include "crdt/rules/verdict.h"
#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"
#include "resolver/policy.h"

namespace waggle {

struct ConcurrentWrite;
using SettleConcurrent = std::function<Verdict(const ConcurrentWrite&)>;

// What stands where a write comes in.
struct Standing {
  const Record* record = nullptr;  // null: no record at all; may be a tombstone
  Revision floor;
  Revision next;            // that the commit would get
  std::uint32_t index = 0;  // the entry's place in it
  // What the author had seen of the key, where its policy keeps that; null: not known.
  // For a CRDT it is set only if nobody else has changed the key since.
  const Record* ancestor = nullptr;
  bool alone = true;                         // the only entry of its mutation
  const SettleConcurrent* settle = nullptr;  // if set, it is called for settle_concurrent()
};

// Returns nothing unless this is a patch, or a typed operation that fits the JSON in the register.
[[nodiscard]] std::optional<Verdict> edit_document(const Op& op, const Register& document,
                                                   const Author& author);
// True if the operation is meant for the JSON in this record, and would create an absent key.
[[nodiscard]] bool adds_to_document(const Op& op, const Record* record);
// True if the entry edits a text, list or JSON document that has since been deleted or replaced.
// `record` is null if the key is absent.
[[nodiscard]] bool edits_other_value(const Entry& entry, const Record* record);
[[nodiscard]] std::string other_value_text(const Key& key);
// True if the author wrote this CRDT last, but someone else may have changed it before that.
[[nodiscard]] bool may_hide_other_writer(const Record& record, const Author& author);

// Not for a ClearOp or a SettleOp.
[[nodiscard]] Verdict judge(const Entry& entry, const Standing& standing, const Author& author,
                            const Policies& policies);

// For an entry that changes nothing: true if it repeats the record's deletion or value with a
// timestamp that the policy prefers. Concurrent writes must then compete with that timestamp.
[[nodiscard]] bool improves_stamp(const Entry& entry, const Record& record, const Author& author,
                                  const Policy& policy);
// The record's merge state after such an entry, which has arrived at this revision and time.
[[nodiscard]] MergeStatePtr with_stamp(const Record& record, Hlc stamp, Revision head,
                                       std::int64_t wall_millis);
// That revision, for a register. 0 if there was no such entry.
[[nodiscard]] Revision repeated_at(const Record& record);

// The value that an agent shows for its own write before it is committed: what the coordinator
// would make of it if nobody came in between. What would be refused changes nothing. `place`: of
// the write among the pending ones of its key; until the coordinator gives a dot, one above all
// committed ones stands for it.
[[nodiscard]] std::optional<Value> apply_locally(const Op& op, std::optional<Value> value,
                                                 const Author& author, std::uint32_t place);

}  // namespace waggle
