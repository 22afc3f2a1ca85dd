#pragma once

// Translates an edit of a tree into ordinary writes.

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "features/tree/calls.h"
#include "features/tree/index.h"
#include "protocol/writes/mutation.h"

namespace waggle::tree {

struct Plan {
  // Each is one atomic mutation. An update has one per field, so that a conflict in one field does
  // not hold back the others. There are none if the edit changes nothing. An edit with
  // dependencies is always one mutation.
  std::vector<std::vector<Entry>> writes;
  std::size_t embeddings_sent = 0;
  std::size_t embeddings_skipped = 0;
};

enum class Coverage : std::uint8_t {
  kWholeTree,
  kNamedNodes,  // the index lacks siblings, so the coordinator must choose a last child's position
};

using TextMerges = std::map<std::string, std::string>;  // Welcome::tree_merges

// An agent's index lacks its conditional writes until they commit, but later edits follow them.
struct Undecided {
  // The key's value if they all commit. Returns nothing if none of them writes the key.
  std::function<std::optional<std::string>(const Key&)> value_of = {};
  Position last_position = {};  // none of them places a node after this, under any parent
};

// `author` keeps the nodes that one agent places next to each other together; a one-shot client has
// none. REQUIRES: the call is an edit that check_call() accepts.
[[nodiscard]] Result<Plan> plan_edit(const Index& index, const Call& call,
                                     Coverage coverage = Coverage::kWholeTree,
                                     std::string_view author = {}, const TextMerges& merges = {},
                                     const Undecided& undecided = {});

// An edit has one outcome: its first failure, if any. Start with initial_outcome(), and add the
// outcome of each write.
[[nodiscard]] Outcome initial_outcome(const Plan& plan, Revision seen);
void combine_outcome(Outcome& total, const Outcome& part);

}  // namespace waggle::tree
