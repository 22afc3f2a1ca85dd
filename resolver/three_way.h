#pragma once

// Three-way merge of registers with the value that both sides began with: JSON by path
// (resolver/json/json_merge.h), text by line or word (resolver/text/diff3.h) or by character
// (resolver/text/character_merge.h). Bytes are never merged.

#include <optional>
#include <string>
#include <vector>

#include "base/status.h"
#include "crdt/small_types.h"
#include "protocol/writes/conflict.h"
#include "resolver/merge_rule.h"

namespace waggle {

struct ThreeWay {
  Register value;  // at a conflict: what the rule favors, else ours
  // A JSON pointer, with the kind where it is not that both changed it
  // (resolver/json/json_merge.h), or "line N"; listed whatever is favored. Empty: it merged of
  // itself, or all could be united.
  std::vector<std::string> conflicts;
};

// Nothing: the contents differ in type, or can't be merged (bytes, or JSON that is none).
[[nodiscard]] std::optional<ThreeWay> merge_three_way(const Register& base, const Register& ours,
                                                      const Register& theirs,
                                                      const MergeRule& rule = {});

// `known` with the change from `from` to `to`, which wins where they overlap. Of `rule`, only the
// array keys apply. Empty if the values cannot be merged.
[[nodiscard]] std::optional<Register> apply_change(const Register& known, const Register& from,
                                                   const Register& to, const MergeRule& rule);

// All sides of a conflict in one value. REQUIRES: there are sides. Errors: kConflict where two of
// them changed the same of what they began from, with the place; where that is not known; and where
// a side is a deletion.
[[nodiscard]] Result<Register> merge_sides(const ParkedConflict& conflict);

}  // namespace waggle
