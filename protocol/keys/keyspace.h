#pragma once

// The reserved key prefixes, their traits, and how their keys form objects. A tree node is one
// object with several keys. Claims, expiry, reverts, restores, exports and imports ask here, so
// that they treat an object as a whole. An ordinary key is an object by itself.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "crdt/op.h"

namespace waggle {

struct ObjectLayout;

// An operator writes this key to have the agents send again what the last restore has lost. It is
// never stored.
inline constexpr std::string_view kResendLostKey = "~restore/resend";

// How a full swarm classifies writes to a keyspace. It stops taking new work, and keeps finishing
// what it has.
struct WorkRole {
  // True for a write that ends or steers work, and is admitted whoever makes it.
  bool (*finishes)(std::string_view key, const Op& op, bool exists) = nullptr;
  bool is_queue = false;  // a new key is work for others, which its writer waits to see admitted
  bool starts = false;    // a worker writes it before it takes a task
  bool unfenced = false;  // a task's holder writes it without the task's token
};

struct Keyspace {
  std::string_view prefix;
  std::string_view contents;  // a plural noun, for messages
  std::string_view command;   // the command that changes its objects
  // False for coordination state, which cannot be exported, imported, restored or reverted.
  bool portable = false;
  // Its service applies its own rules: no round, merge, quota or expiry concerns these keys.
  bool has_own_rules = true;
  bool is_private = false;  // only a key's owner may read it, whatever the access rules allow
  bool replicated = true;   // agents' replicas, listings and digests include it
  // False if its service bounds it: a full state does not defer its writes, and its tombstones have
  // a budget of their own.
  bool counted = true;
  bool checks_access = false;   // its service checks the access rules for the keys behind a write
  bool holds_documents = true;  // the coordinator interprets its values
  const ObjectLayout* layout = nullptr;  // null if each key is an object
  WorkRole work = {};
  // Its service detaches the parts of larger values. With 0, a policy decides.
  std::size_t detaches_above = 0;
};

[[nodiscard]] const Keyspace* find_keyspace(std::string_view key);
// Returns null for an ordinary key.
[[nodiscard]] inline const Keyspace* keyspace_of(std::string_view key) {
  return key.starts_with('~') ? find_keyspace(key) : nullptr;
}
// False for an ordinary key.
[[nodiscard]] inline bool has_trait(std::string_view key, bool Keyspace::* trait) {
  const Keyspace* const space = keyspace_of(key);
  return space != nullptr && space->*trait;
}

[[nodiscard]] inline WorkRole work_role_of(std::string_view key) {
  const Keyspace* const space = keyspace_of(key);
  return space != nullptr ? space->work : WorkRole();
}
[[nodiscard]] inline bool is_own_key(std::string_view key) {
  return has_trait(key, &Keyspace::has_own_rules);
}
[[nodiscard]] inline bool is_private_key(std::string_view key) {
  return has_trait(key, &Keyspace::is_private);
}
[[nodiscard]] inline bool is_replicated_key(std::string_view key) {
  const Keyspace* const space = keyspace_of(key);
  return space == nullptr || space->replicated;
}
[[nodiscard]] inline bool is_counted_key(std::string_view key) {
  const Keyspace* const space = keyspace_of(key);
  return space == nullptr || space->counted;
}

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
