#pragma once

// Digests of the settings that all nodes of a cluster must share. They ignore comments, layout and
// the order of sections and keys. Nodes of different versions compare them, so they must not
// change.

#include "base/hash.h"
#include "base/json/json_document.h"
#include "cli/config/config.h"

namespace waggle::cli {

// The section's settings by name.
[[nodiscard]] Json settings_json(const ConfigSection& section);
// Leaves out a policy's schema. The digest of several sections is the sum of theirs.
[[nodiscard]] Hash128 digest_of(const ConfigSection& section);
// Of a policy's prefix and schema, whose file must have been inlined. Zero if it has no schema.
[[nodiscard]] Hash128 schema_digest_of(const ConfigSection& policy);

}  // namespace waggle::cli
