#pragma once

// Turns an agent's deliveries into the replies and events of an AgentExecutor.

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "ops/executor/direct_calls.h"
#include "ops/executor/link_monitor.h"
#include "ops/executor/request_table.h"
#include "ops/ordering/call_scheduler.h"

namespace waggle {
struct ClaimWaits;
struct OfferSettled;
struct Progress;
}  // namespace waggle

namespace waggle::cli {

// For a caller that has posted the request's command itself, and has got the delivery that ends it.
[[nodiscard]] Reply last_reply(const Request& call, const Delivery& delivery);

class DeliveryReporter {
 public:
  struct Hooks {
    std::function<void(ReceivedCommand)> note_received;
    // Runs a write again that was refused because its key has another type.
    std::function<void(RequestId, Reply refusal)> retry;
  };

  DeliveryReporter(const AgentCallbacks& callbacks, bool interval_mode, CallScheduler& scheduler,
                   RequestTable& requests, LinkMonitor& link, DirectCalls& direct, Hooks hooks)
      : callbacks_(callbacks),
        interval_mode_(interval_mode),
        scheduler_(scheduler),
        requests_(requests),
        link_(link),
        direct_(direct),
        hooks_(std::move(hooks)) {}

  void report(const Delivery& delivery);
  void watch(bool on) { watching_ = on; }
  // Pauses presence and real-time watches while the owner is backlogged.
  void pace_watches(AgentRuntime& runtime);
  // The ids that it keeps for pending offers have reached their limit.
  [[nodiscard]] bool offers_full() const;
  [[nodiscard]] bool has_offers() const { return !offer_ids_.empty(); }
  // Returns their keys.
  [[nodiscard]] std::set<Key> report_unsettled_offers() const;

 private:
  void on(const Alarm& alarm) { callbacks_.on_notice(alarm.text); }
  void on(const WriteQueued& queued);
  void on(const CommandFailed& failure);
  void on(const WriteSettled& settled);
  void on(const EphemeralChanged& changed);
  void on(const ReadDone& done);
  void on(const StateChanged& changed);
  void on(const CaughtUp& caught_up);
  void on(const Progress& progress);
  void on(const LinkChanged& link);
  void on(const OfferSettled& settled);
  void on(const ClaimWaits& waits);
  void on(const WritesLost& lost);
  void on(const RecoveryStep& step);
  template <typename Other>
  void on(const Other& other);
  // Returns null if the key has no offer.
  Json take_offer_id(const Key& key);

  const AgentCallbacks& callbacks_;
  const bool interval_mode_;
  CallScheduler& scheduler_;
  RequestTable& requests_;
  LinkMonitor& link_;
  DirectCalls& direct_;
  const Hooks hooks_;
  std::map<Key, Json> offer_ids_;  // of the offers that the agent core has
  std::size_t offer_id_bytes_ = 0;
  bool watching_ = false;
  bool watches_paused_ = false;
};

}  // namespace waggle::cli
