#pragma once

// Runs the numbered calls of a sequenced member in order and once. Each reply becomes an event,
// which is kept until the client confirms it. Only the thread of the MemberHost uses this.

#include <cstddef>
#include <cstdint>
#include <map>

#include "gateway/http/members/call_batch.h"
#include "gateway/http/members/member.h"
#include "gateway/http/transport/message.h"
#include "ops/executor/listed_records.h"
#include "protocol/calls/resume.h"

namespace waggle::gateway::http {

class CallSequence {
 public:
  CallSequence(Member& member, MemberAgent& agent) : member_(member), agent_(agent) {}

  // Skips the lines that it has had, and returns the number of the last line so far. Fails without
  // running any if an earlier line is missing. Stops before a stored write that has no room.
  [[nodiscard]] Result<std::uint64_t> accept(CallBatch batch);
  // Adds an event that is kept like a reply.
  void on_resume_changed(const ResumeChanged& changed);

  // True while so much is unconfirmed that further reads should wait.
  [[nodiscard]] bool is_backlogged() const;
  [[nodiscard]] bool is_sweep_due(Instant now) const;
  // Erases the replies that may no longer be sent.
  void sweep(Instant now);

 private:
  struct Unconfirmed {
    std::uint64_t seq = 0;
    ReceivedCommand reads{};
    Json grant{};
    bool may_hold_value = false;
    std::size_t bytes = 0;
    CopyStamp stamp{};
    Instant at{};
    std::uint64_t resume_number = 0;  // of a ResumeChanged, which has no `seq`
  };

  void run(std::uint64_t seq, const Error& error);
  void run(std::uint64_t seq, CallBatch::Call line);
  void run(std::uint64_t seq, StateAnswer answer);
  void run(std::uint64_t seq, ReceivedCommand seen);
  void run(std::uint64_t seq, CallBatch::Received received);
  void run(std::uint64_t seq, CallBatch::Abandon abandon);
  void run(std::uint64_t seq, CallBatch::Asked asked);
  void on_result(std::uint64_t seq, const WriteSubject& subject, bool lists_records,
                 const ListedRecords& records, const Reply& answer);
  void reply(const Response& response, Unconfirmed kept, Json::Array seen = {});
  std::uint64_t keep(const char* name, std::string event, Unconfirmed kept);
  void renew_grants_in_transit();
  // Releases its grant, and forgets what it read.
  void discard(Unconfirmed& kept);

  Member& member_;
  MemberAgent& agent_;
  std::uint64_t accepted_ = 0;
  std::uint64_t confirmed_ = 0;
  std::uint64_t asked_ = 0;
  std::map<std::uint64_t, Unconfirmed> unconfirmed_;     // by event id
  std::map<std::uint64_t, std::uint64_t> reply_events_;  // their ids, by seq
  ClientMemory::Charge replies_{member_.memory()};       // their bytes
  Instant next_sweep_{};
  Instant next_renewal_{};
};

}  // namespace waggle::gateway::http
