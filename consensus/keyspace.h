#pragma once

// The reserved key prefixes, and how their keys form objects. A tree node is one object with
// several keys. Claims, expiry, reverts, restores, exports and imports ask here, so that they treat
// an object as a whole. An ordinary key is an object by itself.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "crdt/small_types.h"

namespace waggle {

struct ObjectLayout;

struct Keyspace {
  std::string_view prefix;
  std::string_view contents;  // a plural noun, for messages
  std::string_view command;   // the command that changes its objects
  // False for coordination state, which cannot be exported, imported, restored or reverted.
  bool portable = false;
  const ObjectLayout* layout = nullptr;  // null if each key is an object
};

// Returns null for an ordinary key.
[[nodiscard]] const Keyspace* keyspace_of(std::string_view key);
// Fails with kRejected for coordination state. `participle` completes "cannot be ...".
[[nodiscard]] Status check_portable(const Key& key, std::string_view participle);

// All keys that the key's object can have. The first is its main key, which exists as long as the
// object does. A pattern that names part of an object gives the patterns for all parts.
[[nodiscard]] std::vector<Key> object_keys(const Key& key);
[[nodiscard]] bool has_layout(std::string_view key);
// The key of another object that must exist while `key` has this value, such as a node's parent.
[[nodiscard]] std::optional<Key> required_key(const Key& key, const Register& value);
// A glob over the keys that may require `key`; empty if there are none.
[[nodiscard]] std::string dependents_glob(const Key& key);
// For a pattern under a reserved prefix. Fails with kRejected if it cannot be claimed.
[[nodiscard]] Status check_reserved_claim(std::string_view pattern);

}  // namespace waggle
