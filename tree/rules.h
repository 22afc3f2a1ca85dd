#pragma once

// What may be stored under a tree's keys, whoever writes them.

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "protocol/mutation.h"
#include "tree/index.h"

namespace waggle::tree {

// An entry with this annotation writes the first metadata of a node, so it merges from {}.
inline constexpr const char* kFirstMetadata = "first";

[[nodiscard]] ContentType content_type_of(Field field);
// The register that a put or a replacement stores.
[[nodiscard]] std::optional<Register> register_written(const Op& op);

// `earlier` are the preceding entries of the same group. Fails with kConflict if the value would
// create a cycle, and otherwise with kRejected.
[[nodiscard]] Status check_field(const Index& index, const KeyParts& key, const Register& value,
                                 std::span<const Entry> earlier = {});
[[nodiscard]] std::string cycle_text(std::string_view node, std::string_view parent);

}  // namespace waggle::tree
