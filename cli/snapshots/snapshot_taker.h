#pragma once

// Saves and verifies the scheduled snapshots of a running coordinator or cluster.

#include <cstdint>
#include <stop_token>
#include <string>
#include <utility>

#include "cli/config/config.h"
#include "memory/encryption/store_key.h"

namespace waggle::cli {

class SnapshotTaker {
 public:
  // Borrows the configuration. `data` is the server's data directory, or empty if unknown.
  [[nodiscard]] static Result<SnapshotTaker> open(const Config& config, const std::string& data);

  // The file gets its name once it is verified and synced. `origin` is the id of a node's cluster.
  // `previous` is the path of the last good snapshot, or empty.
  [[nodiscard]] Status save(const std::string& file, const std::string& previous,
                            const std::string& origin, const std::stop_token& stop) const;
  [[nodiscard]] Status verify(const std::string& file, const std::stop_token& stop) const;
  [[nodiscard]] const std::string& data() const { return data_; }

 private:
  SnapshotTaker(const Config& config, std::string data, StoreKeyPtr key)
      : config_(config), data_(std::move(data)), key_(std::move(key)) {}

  [[nodiscard]] Status check_reserve(std::uint64_t bytes) const;

  const Config& config_;
  std::string data_;
  StoreKeyPtr key_;
};

}  // namespace waggle::cli
