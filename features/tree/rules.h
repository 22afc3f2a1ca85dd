#pragma once

// What may be stored under a tree's keys, whoever writes them.

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "features/tree/index.h"
#include "protocol/writes/mutation.h"

namespace waggle::tree {

// An entry with this annotation writes the first metadata of a node, so it merges from {}.
inline constexpr const char* kFirstMetadata = "first";

[[nodiscard]] ContentType content_type_of(Field field);
// The register that a put or a replacement stores.
[[nodiscard]] std::optional<Register> register_written(const Op& op);

// What other changes of the same commit do to the structure of one tree.
struct GroupChanges {
  // Ignores the keys of other trees. A null value is a deletion.
  void add(const Index& index, const Key& key, const Register* value);

  std::map<std::string, std::string, std::less<>> parents;  // by node
  std::set<Key> deleted;
  std::size_t deleted_vectors = 0;
  bool sets_model = false;
  std::optional<Model> model;
};

// Fails with kConflict if the value would create a cycle, and otherwise with kRejected.
[[nodiscard]] Status check_field(const Index& index, const KeyParts& key, const Register& value,
                                 const GroupChanges& group = {});
// Fails with kRejected if the deletion leaves behind part of a node, its children, or embeddings
// without their model.
[[nodiscard]] Status check_deletion(const Index& index, const KeyParts& key,
                                    const GroupChanges& group);
// The model can change only while no node has an embedding. The error names one that does.
[[nodiscard]] Status check_model_change(const Index& index, const Model& model);
[[nodiscard]] std::string cycle_text(std::string_view node, std::string_view parent);

}  // namespace waggle::tree
