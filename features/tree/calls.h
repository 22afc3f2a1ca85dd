#pragma once

// What an application can ask of a tree, and the checks that need no state.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include <waggle/tree_types.h>

#include "base/status.h"
#include "protocol/writes/mutation.h"

namespace waggle::tree {

struct MoveNode {
  std::string id;
  Placement place;
};
struct SoftDelete {
  std::string id;
};
struct HardDelete {
  std::string id;
};
struct Undelete {
  std::string id;
};
struct EmbedNodes {
  Embeddings vectors;
  EmbeddingOptions options;
};

struct Call {
  std::string tree;
  std::variant<NewNode, NodeUpdate, MoveNode, SoftDelete, HardDelete, Undelete, EmbedNodes, Listing,
               Search>
      action;
  std::vector<Dependency> dependencies{};        // of an edit
  std::optional<std::int64_t> expires_millis{};  // likewise

  [[nodiscard]] bool is_edit() const {
    return !std::holds_alternative<Listing>(action) && !std::holds_alternative<Search>(action);
  }
};

struct Answer {
  std::vector<Node> nodes;
};

// These fail with kRejected.
[[nodiscard]] Status check_call(const Call& call);
[[nodiscard]] Status check_json_object(std::string_view text);

[[nodiscard]] std::unexpected<Error> no_such_node(std::string_view tree, std::string_view id);

}  // namespace waggle::tree
