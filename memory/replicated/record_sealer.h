#pragma once

// Protects the records of one shard outside this machine, and binds each to its place:
//
//   without a key   record, XXH3 checksum (16 bytes)
//   with a key      random nonce (24 bytes), XChaCha20-Poly1305 ciphertext, tag (16 bytes)

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "memory/encryption/store_key.h"

namespace waggle::cluster {

// Places are authenticated, so these texts must not change.
[[nodiscard]] std::string entry_place(std::int64_t seq, std::int64_t term);
[[nodiscard]] std::string part_place(std::int64_t checkpoint, std::int64_t part);

class RecordSealer {
 public:
  // `key` may be null.
  RecordSealer(std::string_view cluster_id, std::int64_t shard, const StoreKeyPtr& key);

  // Names the shard and its cluster.
  [[nodiscard]] const std::string& identity() const { return identity_; }
  [[nodiscard]] std::string seal(const std::string& place, std::string record) const;
  // Fails with kCorrupt if the body was changed, moved, or sealed with another key.
  [[nodiscard]] Result<std::string> open(const std::string& place, std::string_view body) const;

  // The checksum or tag of a valid body, which links the next entry to it.
  [[nodiscard]] static std::string_view hash_of(std::string_view body);

 private:
  std::string identity_;
  StoreKeyPtr key_;
};

// Identifies a key without revealing it. Empty for a null key.
[[nodiscard]] std::string key_fingerprint(const StoreKeyPtr& key);

}  // namespace waggle::cluster
