#pragma once

// Moves the heavy pure steps of a write, a round or an answer to one off the core's thread:
// merging, validation, and the delta that is logged and broadcast.
//
// A step with small inputs runs inline. A large one becomes a job, and the attempt ends without any
// effect. When the job has run, the write is attempted again from its first check, and this time
// the step finds its result. A result is used only for the inputs that it was computed from, so it
// is safe whatever has changed in between.

#include <cstddef>
#include <deque>
#include <memory>
#include <vector>

#include "coordinator/options.h"
#include "protocol/event.h"
#include "resolver/concurrent.h"
#include "resolver/round.h"
#include "resolver/validation.h"

namespace waggle::coord {

// Identifies the state to which a write's operation was applied.
struct ValueBasis {
  Key key;
  Revision version;
  Revision floor;
  friend bool operator==(const ValueBasis&, const ValueBasis&) = default;
};

class WriteJobs {
 public:
  // What one write keeps between its attempts.
  struct Progress {
    std::vector<JobPtr> finished;
    JobPtr wanted;
    std::size_t bytes = 0;  // of the jobs' inputs
  };

  explicit WriteJobs(const CoordinatorOptions& options) : options_(options) {}

  // Names the write that is being attempted. With null, every step runs inline.
  void set_write(Progress* progress) { write_ = progress; }
  // True if the attempt needs a job, and must end without changing anything.
  [[nodiscard]] bool must_wait() const { return write_ != nullptr && write_->wanted != nullptr; }

  // These return a placeholder that commits nothing if must_wait() has become true.
  [[nodiscard]] RoundDecision decide(const Key& key, const RoundQuestion& question);
  [[nodiscard]] Verdict settle(const ConcurrentWrite& write);
  [[nodiscard]] SchemaCheck check(const JsonSchema& schema, const Value& value,
                                  const ValueBasis& basis);
  // Never waits, but knows the results of recent jobs for registers.
  [[nodiscard]] SchemaCheck check_now(const JsonSchema& schema, const Value& value) const;
  // Null if no job is worthwhile, or if must_wait() has become true.
  [[nodiscard]] std::shared_ptr<const PreparedDelta> delta(const Key& key, const RecordPtr& from,
                                                           const Value& to, Hash128 content);

 private:
  struct CheckedRegister {
    JsonSchema schema;
    Hash128 content;
    SchemaCheck check;
  };

  [[nodiscard]] const SchemaCheck* recent_check(const JsonSchema& schema, const Value& value) const;
  // Returns the finished job for these inputs. Otherwise, asks for one if `work` is heavy.
  template <typename Kind, typename... Inputs>
  [[nodiscard]] const Kind* find_or_request(std::size_t bytes, std::size_t work,
                                            const Inputs&... inputs);

  const CoordinatorOptions& options_;
  Progress* write_ = nullptr;
  // An offer or an attached write is checked when it arrives, and again when it takes effect.
  std::deque<CheckedRegister> checked_;
};

}  // namespace waggle::coord
