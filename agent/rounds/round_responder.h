#pragma once

// Keeps an agent's offers and answers the state requests of sync rounds.

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "agent/following/follower.h"
#include "agent/rounds/answer_sender.h"
#include "agent/writing/submitter.h"

namespace waggle::agent_core {

class RoundResponder final : public Component {
 public:
  RoundResponder(Step& step, SessionLink& link, Follower& follower, Submitter& submitter)
      : step_(step), link_(link), follower_(follower), submitter_(submitter), sender_(link) {}

  void offer(const OfferCommand& command);
  void reply(const StateReplyCommand& command);
  void handle(const StateRequest& request);
  void handle(const OfferResult& result);

  void on_clock_reset() override;

 private:
  // A round that was passed to the application.
  struct AskedRound {
    StateRequest request;
    // Sorted by key, and kept to answer a repeated request. The offers have no `hlc`.
    std::optional<std::vector<Answer>> reply = {};
    std::vector<bool> settled = {};  // by position in `reply`
    std::size_t accepted = 0;        // settled without a refusal
    std::size_t reply_bytes = 0;
    // A repeated request can get another answer, and the coordinator may have used any of them.
    std::vector<SentAnswerPtr> sent = {};

    void note_sent(SentAnswerPtr answer);
    [[nodiscard]] std::size_t bytes() const;
  };

  [[nodiscard]] Status change_offer(const OfferCommand& command);
  [[nodiscard]] Offer make_offer(const OfferCommand& command);
  void withdraw(std::map<Key, Offer>::iterator offer);
  [[nodiscard]] AskedRound* find_round(RoundId round);
  [[nodiscard]] std::vector<Answer> make_reply(const StateRequest& request,
                                               const std::vector<OfferCommand>& offers);
  void forget_old_replies();
  // `asked` is null if the application is not asked.
  void respond(const StateRequest& request, AskedRound* asked);
  [[nodiscard]] std::vector<Answer> offers_for(const StateRequest& request,
                                               const AskedRound* asked) const;
  void settle(RoundId round, AskedRound* asked, const OfferOutcome& outcome);

  Step& step_;
  SessionLink& link_;
  Follower& follower_;
  Submitter& submitter_;
  AnswerSender sender_;
  std::map<Key, Offer> offers_;
  std::size_t offer_bytes_ = 0;
  std::deque<AskedRound> asked_;  // the last limits::kOpenRounds, or fewer with large replies
};

}  // namespace waggle::agent_core
