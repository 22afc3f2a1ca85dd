#pragma once

// Keeps an agent's offers and answers the state requests of sync rounds.

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <set>

#include "agent/following/follower.h"
#include "agent/writing/submitter.h"

namespace waggle::agent_core {

class RoundResponder final : public Component {
 public:
  RoundResponder(Step& step, SessionLink& link, Follower& follower, Submitter& submitter)
      : step_(step), link_(link), follower_(follower), submitter_(submitter) {}

  void offer(const OfferCommand& command);
  void reply(const StateReplyCommand& command);
  void handle(const StateRequest& request);
  void handle(const OfferResult& result);

  void on_clock_reset() override;

 private:
  // A round that was passed to the application.
  struct AskedRound {
    StateRequest request;
    std::optional<std::map<Key, Offer>> reply;  // kept to answer a repeated request
    std::set<Key> settled = {};
  };

  [[nodiscard]] Status change_offer(const OfferCommand& command);
  [[nodiscard]] Offer make_offer(const OfferCommand& command);
  void withdraw(std::map<Key, Offer>::iterator offer);
  [[nodiscard]] AskedRound* find_round(RoundId round);
  void respond(const StateRequest& request, std::map<Key, Offer> offers);

  Step& step_;
  SessionLink& link_;
  Follower& follower_;
  Submitter& submitter_;
  std::map<Key, Offer> offers_;
  std::size_t offer_bytes_ = 0;
  std::deque<AskedRound> asked_;  // the last limits::kOpenRounds
};

}  // namespace waggle::agent_core
