#pragma once

// Checks a value against the schema and the validation function of its policy.

#include <cstdint>
#include <functional>
#include <map>

#include "base/hash.h"
#include "base/ids.h"
#include "base/status.h"
#include "crdt/op.h"
#include "crdt/value.h"
#include "resolver/policy.h"

namespace waggle {

struct SchemaCheck {
  Status status;  // kRejected with the cause
  std::uint64_t steps = 0;
};
// Checks a whole value. Any thread may call it.
[[nodiscard]] SchemaCheck check_against(const JsonSchema& schema, const Value& value);
using CheckAgainst = std::function<SchemaCheck(const JsonSchema&, const Value&)>;

// Remembers which large values have passed, so that the next operation on one costs only what it
// changes. A key must have the same policy in every call.
class ValueChecker {
 public:
  // Fails with kRejected and the cause. If `before` and `op` are given, `value` is their result.
  // `whole` is called unless checking the change is enough.
  [[nodiscard]] Status check(const Policy& policy, const Key& key, const Value& value,
                             const Value* before = nullptr, const Op* op = nullptr,
                             const CheckAgainst& whole = check_against);
  // A running total of the cost, in bytes of an equally long scan.
  [[nodiscard]] std::uint64_t work() const { return work_; }

 private:
  struct Passed {
    Hash128 content;
    std::uint64_t steps = 0;  // of the last whole check and of all changes since
  };

  // Returns false if the whole value must be checked.
  [[nodiscard]] bool accept_change(const JsonSchema& schema, const Key& key, const Value& value,
                                   const Value& before, const Op& op);
  void remember(const Key& key, const Value& value, std::uint64_t steps);

  std::map<Hash128, Passed> passed_;  // by the hash of the key
  std::uint64_t work_ = 0;
};

}  // namespace waggle
