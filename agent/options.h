#pragma once

// The settings of an agent core.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/ids.h"
#include "protocol/message.h"
#include "protocol/sessions/interval.h"
#include "protocol/sessions/resumption.h"
#include "protocol/sessions/subscription.h"
#include "protocol/writes/signature.h"

namespace waggle {

struct AgentOptions {
  std::uint64_t seed = 0;  // for ids and jitter; random in production
  SwarmId swarm;
  AgentId agent;
  Role role = Role::kMember;
  std::int64_t heartbeat_millis = 5'000;  // until the coordinator sets the interval
  std::int64_t resend_millis = 500;       // initial timeout for a submit
  std::uint32_t chunk_bytes = 0;          // approximate size of a catch-up chunk; 0: the default
  bool stored = true;                     // false: there is no data directory, so no rows are made
  bool start_from_head = false;           // do not report the first state as changes
  SignFn sign;                            // signs the registers that it puts; may be empty
  bool asks_application = false;          // answer a round only after its StateReplyCommand
  std::optional<PartialReplicaOptions> partial;  // empty: holds the whole swarm
  std::string user = {};                         // see Hello
  std::string device = {};
  std::optional<IntervalOptions> interval = {};  // empty: syncs continuously
  bool accept_new_store = false;  // give up the stored replica for an unrelated store
  bool assigned_name = false;     // see SessionOptions
  // A full replica starts empty, and gets only later changes. Its reads are meaningless.
  bool changes_only = false;
  bool keeps_change_backlog = false;  // see agent/following/change_backlog.h
  // By pattern: claims that the application got from an earlier agent and has not released.
  std::map<std::string, FenceToken> lost_claims = {};
  // Unrelated callers share the agent, so a write carries only the token that its caller gave.
  bool explicit_tokens = false;
  // The application outlives this agent and has other ways to read, so it may know any version.
  bool remote_application = false;
  // With `resumes.first`, the agent delivers ResumeChanged.
  Resumption resumes = {};
  Incarnation process = {};  // 0: chosen at random
  std::uint64_t boot = 0;    // differs after a reboot, which restarts the monotonic clock
  Incarnation run = {};      // see SessionOptions
};

}  // namespace waggle
