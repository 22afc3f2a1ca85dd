#pragma once

// Puts detached values into the answers that the application gets: reads, and the results of a
// task's dependencies that did not fit its grant. An answer is fixed when it is made, and then
// waits here for the bytes that the cache lacks. Large values, and all change events, keep their
// stubs.

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "agent/following/follower.h"
#include "agent/reading/value_cache.h"
#include "agent/session_link.h"
#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/reads.h"
#include "protocol/messages/values.h"

namespace waggle::agent_core {

class ValueLoader final : public Service, public DeliveryFilter {
 public:
  ValueLoader(Step& step, SessionLink& link, Follower& follower, Outbox& outbox);

  // Fails if the values that the read needs cannot be fetched now.
  [[nodiscard]] Status check(const ReadDone& read);
  // Delivers the read once it has its values, or fails it after `silence` without progress and
  // calls `on_failure`.
  void deliver(ReadDone read, Millis silence, std::function<void(const ReadDone&)> on_failure);
  // Caches the values that the coordinator will detach from these writes.
  void note_write(const std::vector<Entry>& entries);

  bool filter(Delivery& delivery) override;
  bool on_message(const Message& message) override;
  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void finish() override;
  void on_welcome(const Welcome& welcome) override;
  void on_ended(const Error& error) override;
  void on_rate_limited(RequestId request, Instant retry_at) override;

 private:
  struct Load {
    Delivery answer;  // a ReadDone or a ClaimDone
    Millis silence;
    Instant deadline;
    std::function<void(const ReadDone&)> on_failure = {};
    std::size_t bytes = 0;  // of all its values
    std::deque<ValueChunk> missing = {};
    std::map<std::pair<Key, Hash128>, std::string> values = {};
    RequestId request = {};  // for the first of `missing`
    Instant send_at = Instant{0};
  };
  using Loads = std::deque<Load>;

  void cache_parts(const Key& key, const Register& value, bool wanted);
  void start_load(Load load, const std::vector<ValueChunk>& needed);
  [[nodiscard]] Status take(Load& load, const ValueResult& result);
  void complete(Load load);
  void fail(Load load, const Error& error);
  [[nodiscard]] Load remove(const Loads::iterator& load);
  [[nodiscard]] Instant deadline_of(const Load& load) const;

  Step& step_;
  SessionLink& link_;
  Follower& follower_;
  Outbox& outbox_;
  ValueCache cache_;
  Loads loads_;  // the first few are being fetched
};

}  // namespace waggle::agent_core
