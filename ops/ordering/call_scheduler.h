#pragma once

// Keeps an agent's calls in order. A call starts once the earlier calls that it overlaps have taken
// effect; all others stay pipelined. Both the AgentExecutor and the C++ library use it.
//
// A call that waits for others does not hold up what would end its wait:
//
// - A claim that waits in line counts as finished.
// - Reads and offers pass a round that waits for offers.
// - A call that may come from the state-request handler makes rounds stop holding up other calls.
//
// While the agent is offline, reads go ahead, and a round or direct call fails if it holds up a
// write. Not thread-safe.

#include <chrono>
#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "ops/ordering/footprint.h"
#include "protocol/calls/reads.h"

namespace waggle::cli {

// The most that the owner lets a scheduler hold.
inline constexpr std::size_t kHeldCallsMax = 131'072;
inline constexpr std::size_t kHeldBytesMax = std::size_t{256} << 20;

class CallScheduler {
 public:
  using Clock = std::chrono::steady_clock;
  // Starts a held call or, given an error, reports that it will never run.
  using Turn = std::move_only_function<void(const Status&)>;
  struct Hooks {
    std::function<RequestId()> next_request;
    std::function<void(Command)> post;  // to the agent core
    std::function<void()> flush;        // in interval mode, sends the pending writes now
    // Reports that a started round or direct call was given up.
    std::function<void(RequestId, const Error&)> interrupt;
  };

  explicit CallScheduler(Hooks hooks) : hooks_(std::move(hooks)) {}

  // Ids must increase in the order of the calls. If this returns true, start the call now.
  // Otherwise call hold() or finish() next.
  [[nodiscard]] bool admit(RequestId id, Footprint touched, bool from_handler = false);
  void hold(RequestId id, std::size_t bytes, Turn turn);
  // The call has taken effect, has failed, is withdrawn or waits in line. Ignores unknown ids.
  void finish(RequestId id);
  // A started call must run again as a direct call, and keeps its place.
  void retry_directly(RequestId id, Turn turn);
  // These rounds no longer hold up any call.
  void release_rounds_before(RequestId id);
  // The same for one. Ignores any other call.
  void release_round(RequestId id);
  // Posts the command, but not ahead of a held write, which was made without knowing it.
  void note_received(ReceivedCommand command);
  // Rounds and direct calls wait for these writes of an earlier process.
  void set_recovered_writes(std::size_t count);
  // Refused work that the core sends again counts among them.
  void add_recovered_write() { set_recovered_writes(recovered_writes_ + 1); }
  void on_recovered_write_settled();

  // Empty while the agent is connected.
  void set_offline(std::optional<std::string> reason);
  // The agent is leaving. This is like being offline, but nothing waits for a connection.
  void stop();
  // Starts up to `most` calls whose turn has come. Returns true if more may be ready.
  bool advance(std::size_t most, Clock::time_point now = Clock::now());
  // When advance() is due even if nothing happens.
  [[nodiscard]] std::optional<Clock::time_point> next_expiry() const;
  void fail_held(const Error& error);

  [[nodiscard]] bool is_held(RequestId id) const { return held_.contains(id); }
  [[nodiscard]] std::size_t held() const { return held_.size(); }
  [[nodiscard]] std::size_t held_bytes() const { return held_bytes_; }
  [[nodiscard]] bool full() const { return held() > kHeldCallsMax || held_bytes_ > kHeldBytesMax; }
  // The open calls that the agent core does not order.
  [[nodiscard]] std::size_t outside_core() const { return outside_.size(); }
  [[nodiscard]] std::size_t recovered_writes() const { return recovered_writes_; }

 private:
  struct Call {
    Footprint touched;
    bool started = false;
    bool from_handler = false;
    bool yields = false;  // a round that no longer holds up anything
    std::vector<RequestId> waiters{};
  };
  struct Held {
    RequestId blocker;  // one of the calls that it waits for
    Clock::time_point since;
    std::size_t bytes = 0;
    Turn turn{};
  };
  using Calls = std::map<RequestId, Call>;

  [[nodiscard]] bool waits_for(const Call& later, const Call& earlier) const;
  [[nodiscard]] std::optional<RequestId> find_blocker(RequestId id, const Call& call) const;
  [[nodiscard]] RequestId horizon(RequestId id, const Call& call) const;
  void wait_for(RequestId id, const Call& call, RequestId blocker);
  void add_held(RequestId id, const Call& call);
  Turn take_held(RequestId id, const Call& call);
  void wake_waiters(Call& call);
  void start(Calls::iterator call);
  // Gives up one call that cannot finish offline, or has waited too long. Returns false if there is
  // none.
  bool give_up_one(Clock::time_point now);
  void give_up(RequestId id, Code code);
  [[nodiscard]] std::optional<Clock::time_point> expiry(RequestId id) const;

  const Hooks hooks_;
  Calls calls_;  // the held ones, and the started ones that others may have to wait for
  std::map<RequestId, Held> held_;
  std::set<RequestId> due_;  // held calls whose blocker has changed
  // Indexes, so that a call need not be compared with all others.
  std::set<RequestId> outside_;  // with another route than kCore
  std::set<RequestId> held_writes_;
  std::set<RequestId> held_globs_;
  std::set<std::pair<std::string, RequestId>> held_keys_;
  std::size_t held_bytes_ = 0;
  std::size_t recovered_writes_ = 0;
  std::optional<std::string> offline_;
  Clock::time_point offline_since_;
  bool stopped_ = false;
};

}  // namespace waggle::cli
