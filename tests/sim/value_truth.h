#pragma once

// Follows the detached values in the coordinator's durable batches. After each batch:
//
//   - every stub in a record or a parked conflict has exactly its bytes, and they are not released
//   - all other stored bytes are released, or belong to an unfinished upload
//
// One thread.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/storage/row.h"
#include "tests/sim/story.h"

namespace waggle::sim {

// True if both are the same value, whether or not either is detached.
[[nodiscard]] bool is_same_value(const Register& a, const Register& b);
[[nodiscard]] bool is_same_value(const std::optional<Register>& a,
                                 const std::optional<Register>& b);

// The JSON text of a task's "body" or "result" in worlds with detached values. Most are too long to
// stay in the task's document.
[[nodiscard]] std::string task_member(std::string_view task, std::string_view member);

class ValueTruth {
 public:
  using Found = std::function<void(CheckerName checker, std::string text)>;

  // `records` and `waiting` include the batch.
  void take(const Batch& batch, const std::map<Key, RecordPtr>& records,
            const std::vector<ParkedConflict>& waiting, const Found& found);

 private:
  using Name = std::pair<Key, std::uint64_t>;
  struct Stored {
    std::map<std::uint32_t, std::shared_ptr<const std::string>> chunks;
    std::optional<Stub> verified;
  };

  void take_upload(const AuxRow& row);
  void check_stub(const Key& key, const Stub& stub, const Found& found);

  std::map<Name, Stored> unreleased_;
  std::map<std::string, Name> uploads_;  // by the key of their row
};

}  // namespace waggle::sim
