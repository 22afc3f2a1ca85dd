#pragma once

// The state and helpers that the request_client*.cc files share.

#include <algorithm>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/prng.h"
#include "client/conversation.h"
#include "client/request_client.h"
#include "protocol/messages/realtime.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/writes.h"
#include "protocol/rounds/round_time.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle {

struct RequestClient::Parts {
  // A write sent with less time than this would most likely end with an unknown outcome.
  static constexpr std::int64_t kQuestionMillisMin = 500;

  Parts(std::unique_ptr<MessagePort> port, SwarmId the_swarm, const AgentId& acts_for,
        Writes writes)
      : swarm(std::move(the_swarm)),
        random(random_seed()),
        incarnation(random.id<Incarnation>()),
        talk(std::move(port), hello(acts_for, writes)) {}

  SwarmId swarm;
  Prng random;
  SystemClock clock;
  Incarnation incarnation;  // of its writes; the first one names it as a claimant too
  Conversation talk;

  std::int64_t joining_millis = 0;  // what connecting took, until the first question
  Sealing sealing;
  RequestId last_presence_request;
  std::uint64_t realtime_sequence = 0;

  // As a writer.
  FenceToken fence;
  TaskAttempt task_attempt;
  AgentId signer;
  SecretKeyPtr signing_key;  // null: writes are not signed
  Seq last;                  // answered for good
  Cursor known;       // the newest state that this client was told of: what its writes have seen
  Cursor refused_at;  // the head, when a write was refused for having heard of too little
  // The newest revision of the present epoch that it heard of, which tells that a write is new.
  [[nodiscard]] Revision heard_of() const {
    Revision newest = talk.welcome().head;
    for (const Cursor& one : {known, refused_at})
      if (one.epoch == talk.welcome().epoch) newest = std::max(newest, one.revision);
    return newest;
  }
  HlcClock hlc;
  // By the value's hash, since the last write. A put has the timestamp of its call at any size.
  std::map<Hash128, Hlc> uploads_began;
  SessionId ephemeral_within;  // the session that counts the ephemeral writes
  std::uint64_t ephemeral_number = 0;

  [[nodiscard]] std::uint64_t next_ephemeral() {
    if (std::exchange(ephemeral_within, talk.session()) != talk.session()) ephemeral_number = 0;
    return ++ephemeral_number;
  }

  [[nodiscard]] std::int64_t left_of(std::int64_t millis) const {
    return std::max(millis - joining_millis, std::min(millis, kQuestionMillisMin));
  }
  // The deadline of a question.
  [[nodiscard]] Instant until(std::int64_t millis) {
    const Instant deadline = Conversation::in(left_of(millis));
    joining_millis = 0;
    return deadline;
  }
  [[nodiscard]] std::int64_t report_wait(const SyncRequest& request) const {
    return report_wait_millis(request.timeout_millis, talk.welcome().longest_round_millis);
  }
  // What was sent as this writer and not answered is left alone: its seq may be consumed.
  void renew_writer() {
    incarnation = random.id<Incarnation>();
    last = {};
  }
  [[nodiscard]] Hlc stamp() { return hlc.tick(clock.now().wall_millis + talk.clock_offset()); }
  void learn(const Cursor& at) {
    if (at.epoch == known.epoch) {
      known.revision = std::max(known.revision, at.revision);
    } else if (at.epoch == talk.welcome().epoch) {
      known = at;
    }
  }

  // The next write, whose entries are sealed. For `seen`, see write().
  [[nodiscard]] Mutation next_mutation(std::vector<Entry> entries,
                                       const std::optional<Cursor>& seen);
  // Signs the mutations.
  [[nodiscard]] Submit submit(std::vector<Mutation> mutations) const;
  [[nodiscard]] Hello hello(const AgentId& acts_for, Writes writes);
  // Returns nothing if the coordinator has other bytes for this upload than the source has.
  [[nodiscard]] Result<std::optional<Stub>> upload(const Key& key, ValueSource& chunks,
                                                   std::uint64_t attempt,
                                                   std::int64_t timeout_millis);
  // Returns all that the coordinator has of the upload, once it has answered this chunk.
  [[nodiscard]] Result<Stub> await_chunk(Conversation::Ahead& sent, std::int64_t timeout_millis);

  // Sends `request` until the Answer or an error with its id arrives. `what` names it in a timeout.
  // With `waits_for_others`, a late answer does not indicate a slow connection. `ahead` is set if
  // the request was pipelined.
  template <typename Answer, typename Request>
  [[nodiscard]] Result<Answer> exchange(const Request& request, Instant deadline,
                                        std::string_view what, bool waits_for_others = false,
                                        const Conversation::Ahead* ahead = nullptr) {
    const RequestId id = request.request;
    std::optional<Result<Answer>> answer;
    Conversation::Asking asking;
    asking.request = id;
    asking.for_others = waits_for_others;
    if constexpr (std::is_same_v<Request, RealtimePacket>) asking.one_session = request.writes > 0;
    if constexpr (std::is_same_v<Request, SyncRequest>)
      asking.millis_per_session = [&] { return report_wait(request); };
    asking.build = [&] {
      Request copy = request;
      copy.session = talk.session();
      return copy;
    };
    asking.take = [&](const Message& message) {
      if (const auto* result = get_if<Answer>(&message); result && result->request == id) {
        answer = *result;
      } else if (const auto* error = get_if<ErrorReply>(&message); error && error->request == id) {
        answer = failed(error->code, error->text);
      }
      return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
    };
    if (ahead != nullptr && ahead->answer == nullptr) {
      asking.sent_in = ahead->sent_in;
    } else if (ahead != nullptr &&
               Conversation::heard_later(*ahead->answer, asking) == Conversation::Heard::kNothing) {
      asking.take(*ahead->answer);
    }
    Status asked = answer ? Status() : talk.ask(asking, deadline);
    if (answer) return std::move(*answer);
    Error error = asked.error().code == Code::kTimeout ? talk.no_answer(what) : asked.error();
    if constexpr (std::is_same_v<Request, SyncRequest>) {
      if (asking.sendings > 0 && !request.dry_run) error.text += "; the round may have committed";
    }
    return std::unexpected(std::move(error));
  }
};

}  // namespace waggle
