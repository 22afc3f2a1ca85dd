#pragma once

// The one place where values are sealed and opened (protocol/values/sealed.h), between an
// application or command and all that is below it:
//
//   application --Command--> seal --> agent core, outbox, wire, coordinator, stores
//   application <--Delivery-- open <-- replica
//
// So neither the agent's own disk nor the coordinator ever has the plain value of a key that a
// group key is for. Without group keys everything passes as it is.
//
// A plain value; thread-safe.

#include <optional>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "protocol/event.h"
#include "protocol/writes/mutation.h"
#include "runtime/io/keys/group_keys.h"

namespace waggle {

enum class ClaimVerb : std::uint8_t;
struct QueryResult;

// A command that the agent answers with the error, in its turn.
[[nodiscard]] Command refused_command(RequestId request, const Key& key, Error error);

class Sealing {
 public:
  Sealing() = default;
  Sealing(SwarmId swarm, GroupKeysPtr keys) : swarm_(std::move(swarm)), keys_(std::move(keys)) {}

  // Errors: kRejected for a value that does not fit, and for what can't be sealed: an operation of
  // a type that merges would be plain, and so would what a proposal or task writes.
  [[nodiscard]] Result<std::vector<Entry>> seal(std::vector<Entry> entries) const;
  [[nodiscard]] Result<std::optional<Register>> seal(const Key& key,
                                                     std::optional<Register> value) const;
  // With a key for "*", refuses a checkpoint, and a task whose result could not be stored.
  [[nodiscard]] Status check_claim(ClaimVerb verb, std::string_view pattern,
                                   const std::optional<Register>& checkpoint) const;
  // One that can't be sealed comes back as a command that the agent answers with the error.
  [[nodiscard]] Command seal(Command command) const;

  [[nodiscard]] Delivery open(Delivery delivery) const;
  [[nodiscard]] Outcome open(Outcome outcome) const;
  [[nodiscard]] QueryResult open(QueryResult result) const;  // but for its receipts
  [[nodiscard]] std::vector<Change> open(std::vector<Change> changes) const;
  [[nodiscard]] Register open(const Key& key, Register value) const;
  [[nodiscard]] const GroupKeys* keys() const { return keys_.get(); }  // may be null
  // None: everything passes as it is.
  [[nodiscard]] explicit operator bool() const { return keys_ != nullptr; }

 private:
  [[nodiscard]] Result<Op> seal(const Key& key, Op op) const;

  SwarmId swarm_;
  GroupKeysPtr keys_;
};

}  // namespace waggle
