#pragma once

// Holds the offers that an agent has made in advance, until each has its outcome.
//
// Once an offer has been sent, only the coordinator knows whether a round has used it. Heartbeats
// name the oldest offer that is still here, so the coordinator can repeat an outcome that was lost.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <unordered_map>

#include "agent/reading/received_versions.h"
#include "agent/session_link.h"
#include "protocol/calls/rounds.h"

namespace waggle::agent_core {

class StandingOffers final : public Component {
 public:
  enum class State : std::uint8_t {
    kStanding,
    kWithdrawn,    // it gets an outcome only if a round uses the answer that was already sent
    kOverwritten,  // a put or delete supersedes it, unless a round has used it first
  };
  struct Held {
    Offer offer;
    std::uint64_t call = 0;  // see Step::next_call()
    State state = State::kStanding;
    std::optional<Instant> sent_until = {};  // the end of the last round that it was sent to
    bool read_since = false;                 // the application has read the key after making it
  };

  StandingOffers(Step& step, SessionLink& link, const Replica& replica, ReceivedVersions& received);

  // Is called when a put or delete has changed the basis of an offer that still stands.
  std::function<void(const Key& key, const Offer& offer)> on_put_since;

  // The offer replaces any other for the key. It is stamped, unless an earlier agent has done that.
  [[nodiscard]] Status add(const Key& key, Offer offer);
  void withdraw(const Key& key);
  void remove(const Key& key);
  [[nodiscard]] Held* find(const Key& key);
  [[nodiscard]] std::map<Key, Held>& all() { return offers_; }

  // The application puts or deletes the key. Returns Overwrite::after_offer.
  [[nodiscard]] Hlc supersede(const Key& key);
  // Ends an offer without asking the coordinator.
  void end(const Key& key, OfferFate fate);
  // Ends the overwritten offers, whose outcomes the coordinator cannot give.
  void end_overwritten();
  // For the key's last offer or report.
  void note_outcome(const OfferOutcome& outcome);
  // The application changes a part of the key.
  void note_edit(const Key& key);
  // A handler has reported a new value.
  void note_report(const Key& key) { note_unread(key, next_id(latest_)); }
  // Later offers are stamped after this time of the coordinator, however slow the agent's clock is.
  void observe(Hlc time) { latest_ = std::max(latest_, time); }

  // True until the application has restored the offers of its earlier agents.
  [[nodiscard]] bool resuming() const { return resuming_; }

  void on_resume(const ResumeCommand& command) override;
  void on_welcome(const Welcome& welcome) override;
  void on_attached(const Attached& attached) override;
  void on_heartbeat(AgentHeartbeat* heartbeat) override;
  void on_clock_reset(std::int64_t shift_millis) override;

 private:
  struct Unread {
    Hlc id;
    bool overwritten = false;  // a put or delete has named it
    bool edited = false;       // the application's value has changed in another way
  };

  // Null if the key was read since its last offer.
  [[nodiscard]] Unread* find_unread(const Key& key);

  // An id above all earlier ones.
  [[nodiscard]] Hlc next_id(Hlc at_least) {
    return last_id_ = std::max(at_least, Hlc{last_id_.bits + 1});
  }
  void adopt(const Key& key, Offer offer);
  void correct_timestamp(Offer& offer);
  void note_unread(const Key& key, Hlc id);
  void note_read(const Key& key);
  void forget_withdrawn(Instant sent_until);

  Step& step_;
  SessionLink& link_;
  const Replica& replica_;
  ReceivedVersions& received_;
  std::map<Key, Held> offers_;
  std::size_t bytes_ = 0;
  std::set<Key> withdrawn_;  // includes every offer in that state
  Hlc latest_;
  Hlc last_id_;
  // The id of the last offer or report for each key that was not read since, by the key's hash. A
  // full table replaces the older one.
  std::unordered_map<std::uint64_t, Unread> unread_;
  std::unordered_map<std::uint64_t, Unread> older_unread_;
  bool resuming_;
  // By the number of a ResumeChanged that is not confirmed: the oldest offer that it removes. The
  // application would restore that offer, so the coordinator must keep its outcome.
  std::map<std::uint64_t, Hlc> unconfirmed_;
};

}  // namespace waggle::agent_core
