#pragma once

// Group keys: what agents share so that they, and not the coordinator, can read sealed values
// (protocol/values/sealed.h). A file says which keys it is for, so that nobody who changes the
// coordinator's policy can talk an agent into writing plain what it should seal:
//
//   waggle-group-key-1 BASE64     32 random bytes; mode 0600, conventions of
//   runtime/io/keys/key_file.h for secret/*                  a pattern of keys (base/glob.h); one
//   or more such lines
//
// An agent may have several. Of those that are for a key the first one seals, and each opens what
// it sealed: a key is replaced by giving the new one to everybody behind the old one, then in front
// of it.

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "protocol/values/record.h"
#include "protocol/values/sealed.h"

namespace waggle {

struct GroupKey {
  GroupKey(SealingKey::Secret secret, std::vector<std::string> the_patterns)
      : sealing(secret), patterns(std::move(the_patterns)) {}
  SealingKey sealing;
  std::vector<std::string> patterns;
  [[nodiscard]] bool is_for(std::string_view key) const;
};
using GroupKeyPtr = std::shared_ptr<const GroupKey>;

// Makes the file, which must not exist, with a fresh secret. Errors: kRejected, the text says why.
[[nodiscard]] Result<GroupKeyPtr> new_group_key_file(const std::string& path,
                                                     std::vector<std::string> patterns);
// Errors: kNotFound, kDenied (others can read it), kRejected (what it holds is no group key).
[[nodiscard]] Result<GroupKeyPtr> read_group_key(const std::string& path);

// Of one agent or command, in the order in which they were given.
class GroupKeys {
 public:
  explicit GroupKeys(std::vector<GroupKeyPtr> keys) : keys_(std::move(keys)) {}

  // Null: values of that key are not sealed.
  [[nodiscard]] const GroupKey* sealing(std::string_view key) const;
  // True if a key is for "*", so that its holder expects nothing to be stored as plain text.
  [[nodiscard]] bool covers_everything() const;
  // As it is where the key's values are not sealed. Errors: of SealingKey::seal().
  [[nodiscard]] Result<Register> seal(const SwarmId& swarm, const Key& key,
                                      const Register& value) const;
  // What was sealed, or unopened(). As it is where there is neither a seal nor a key for it.
  // `sealed_for` replaces the key in what is authenticated.
  [[nodiscard]] Register open(const SwarmId& swarm, const Key& key, const Register& value,
                              const std::optional<Key>& sealed_for = {}) const;
  // The same of a record; what is no register and should be sealed is unopened() too.
  [[nodiscard]] RecordPtr open(const SwarmId& swarm, const Key& key, const RecordPtr& record) const;

 private:
  std::vector<GroupKeyPtr> keys_;
};
using GroupKeysPtr = std::shared_ptr<const GroupKeys>;
// Null when no path is given. Errors: those of the files; kRejected for a key that comes twice.
[[nodiscard]] Result<GroupKeysPtr> read_group_keys(const std::vector<std::string>& paths);

}  // namespace waggle
