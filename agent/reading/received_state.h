#pragma once

// What the application has received of one key: a list of versions, newest first.

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "protocol/values/record.h"
#include "protocol/writes/mutation.h"

namespace waggle::agent_core {

// True if `path` is the field `top` or lies below it.
[[nodiscard]] inline bool is_within(const std::vector<std::string>& path,
                                    const std::vector<std::string>& top) {
  return std::ranges::mismatch(top, path).in1 == top.end();
}

struct ReceivedState {
  Cursor seen;
  Revision version = {};                 // of the newest commit that it knows; 0: absent or unknown
  std::optional<Revision> read_at = {};  // unlike `seen`, own writes do not move it
  // Set if the value was a map, or a text or list that is not empty, or may have been.
  Revision units_at = {};
  // The value, if a removal or patch depends on it; a document with the own changes of its parts.
  // It expires; see KeptValues.
  std::weak_ptr<const Record> collection = {};
  // Replaces `units_at` for the fields that own writes have edited or removed since.
  std::vector<std::pair<std::vector<std::string>, Revision>> field_units_at = {};
  Revision taken = {};  // the version that an own offer became, if the key was not read since
  OwnThrough first_derived = {};
  OwnThrough last_derived = {};
  // The first own write that is based on a later read of one field. Only for keys outside the
  // replica, of which it is unknown whether that write takes in the whole document.
  OwnThrough first_field_write = {};
  OwnThrough last_put = {};      // or deletion, until it is answered
  std::uint32_t generation = 0;  // of the last use; see ReceivedVersions::prune()
  bool absent = false;
  bool undone = false;
  bool ambiguous = false;  // see ReceivedVersions::is_ambiguous()
  bool offered = false;    // since it was read
  bool recalled = false;   // from EarlierVersionStore, so it counts only for `if_unchanged`
  std::vector<std::string> field = {};  // if only this field was read
  // The earlier states, newest first. They count for other fields, or if a read is taken back.
  std::shared_ptr<ReceivedState> before = {};
  std::uint32_t reads = 0;  // without those that were taken back; 0 if an own write came last
  // The lowest revision by which one of them is identified. 0 if the application knows the key
  // only from an unanswered put or deletion.
  Revision read_as = {};

  // Puts `now` first, and drops the states that can no longer count.
  void push(ReceivedState now);
  // The state that a write of this field refers to; the empty path stands for the whole value. Null
  // if there is none.
  [[nodiscard]] const ReceivedState* base_of(const std::vector<std::string>& path,
                                             bool is_condition) const;
  // The JSON to which the operation refers, or null. For a patch, an absent key is an empty object.
  [[nodiscard]] RecordPtr document_for(const Op& op) const;
  // Keeps only the state that a write of the whole value refers to.
  void keep_whole();
};

}  // namespace waggle::agent_core
