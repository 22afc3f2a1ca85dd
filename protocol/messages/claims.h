#pragma once

// Who may write which keys for a time (features/claims/claims.h). Asked again until it is answered:
// of the same claimant the same request does the same. What is held is a record (claim_record.h),
// which everybody reads and follows like others.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "crdt/rules/author.h"
#include "crdt/rules/reason.h"
#include "crdt/small_types.h"
#include "crdt/stub.h"
#include "protocol/keys/work_keys.h"
#include "protocol/message.h"
#include "protocol/writes/task_attempt.h"

namespace waggle {

// DO NOT CHANGE the numbers.
enum class ClaimVerb : std::uint8_t { kTake = 0, kRenew = 1, kRelease = 2, kHandover = 3 };
[[nodiscard]] std::string_view to_text(ClaimVerb verb);
struct ClaimRequest {
  static constexpr MessageKind kKind{30, "claim_request"};
  SessionId session;
  RequestId request;
  ClaimVerb verb = ClaimVerb::kTake;
  std::string pattern;
  std::string label;                   // to take: what the holder calls itself
  FenceToken token;                    // of the claim; to take: of one that the asker runs under
  std::int64_t ttl_millis = 0;         // to take; else 0: as it was
  std::int64_t wait_millis = 0;        // to take: in line, if need be
  AgentId to;                          // to hand over
  std::vector<std::string> can{};      // to take a task: what the holder is capable of
  std::optional<Register> checkpoint;  // of the work, for whoever holds it next
  // Increases with each call of a process, so that a late repeat cannot undo a newer checkpoint.
  std::uint64_t order = 0;
  // A client says that it stays connected and renews the claim, so its silence means trouble.
  bool attended = false;
  // To take: a member's claim ends only by its time, like that of a client.
  bool outlives_session = false;
  // To release: the claim's current checkpoint stays.
  bool keeps_checkpoint = false;
  // To renew a task: the worker will ask for no further one.
  bool draining = false;
  // To take files, if `pattern` does not say all: the paths of a list, or one path with the file
  // mark. See features/claims/path_list.h.
  std::vector<std::string> paths{};
  // A write of the sender that must be decided first, or the answer is kGap. Seq 0: none. It lets a
  // worker send its report and its request for the next task together.
  OwnThrough after{};
  // To take a task by a glob: how many are wanted at most. All but the first are prefetched.
  std::uint32_t count = 0;
  // To renew a prefetched task: its work may not have started, so no attempt counts yet.
  bool unstarted = false;
};
// A further task that was granted in the same commit. Its attempt counts from the first renewal.
struct PrefetchedTask {
  std::string pattern;
  FenceToken token;
  std::string document;
};
// With `request` 0, it tells a holder that its claim was revoked. If `pattern` is then the key of a
// claim's record, the agent in `text` has handed that claim over.
struct ClaimResult {
  static constexpr MessageKind kKind{31, "claim_result"};
  SessionId session;
  RequestId request;
  std::string pattern;  // as it was asked; of a task that was taken: its key
  Code code = Code::kCommitted;
  Reason reason = Reason::kNone;
  std::string text;
  std::uint32_t place = 0;  // in line, from 1: not the last answer. 0: done, by `code`
  FenceToken token;
  std::int64_t ttl_millis = 0;  // with kNotFound: for how long a worker should ask again
  Revision revision;            // of its record; of a refusal: the head
  std::optional<Register> checkpoint;
  std::optional<Register> task{};  // that was taken: its document
  // The results of the tasks that it depends on, as JSON by id. Those that are too large, or that
  // the worker may not read, are only named.
  std::map<std::string, std::string> results{};
  std::vector<std::string> results_omitted{};
  // The stubs of omitted results that the worker can fetch. Inside the coordinator, also of those
  // that the host fills in.
  std::map<std::string, Stub> detached_results{};
  std::vector<PrefetchedTask> prefetched{};
  bool held_back = false;  // tasks are ready, and `text` says why this worker got none
  // With a task: 0 if no further one is ready for this worker, or else at least their number.
  std::uint32_t ready = 0;
  SwarmMark swarm{};  // of a task that was taken

  [[nodiscard]] TaskAttempt attempt() const {  // REQUIRES: a task was taken
    return {pattern.substr(kTaskKeys.size()), token, swarm};
  }
};

}  // namespace waggle
