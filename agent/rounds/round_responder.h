#pragma once

// Answers the state requests of sync rounds with the agent's offers and its handler's reports.

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "agent/following/follower.h"
#include "agent/rounds/answer_sender.h"
#include "agent/rounds/offer_bases.h"
#include "agent/rounds/standing_offers.h"
#include "agent/writing/submitter.h"

namespace waggle::agent_core {

class RoundResponder final : public Component {
 public:
  RoundResponder(Step& step, SessionLink& link, Follower& follower, const View& view,
                 const ReceivedVersions& received, Submitter& submitter, StandingOffers& offers)
      : step_(step),
        link_(link),
        follower_(follower),
        submitter_(submitter),
        offers_(offers),
        sender_(link),
        bases_(step, link, follower, view, received),
        epoch_(follower.replica().cursor().epoch) {
    offers.on_put_since = std::bind_front(&OfferBases::save_offer, &bases_);
  }

  void offer(const OfferCommand& command);
  void reply(const StateReplyCommand& command);
  void handle(const StateRequest& request);
  void handle(const OfferResult& result);
  // What a broadcast says about this agent's offers.
  [[nodiscard]] OfferResult result_in(const StateUpdate& update);

  void start() override { bases_.restore(); }
  [[nodiscard]] Instant next_wake() const override;
  void tick() override;
  void finish() override;
  void on_resume(const ResumeCommand& command) override;
  void on_welcome(const Welcome& welcome) override;
  void on_rolled_back(Revision head) override { go_back(head); }
  void on_write_rebased(const Key& key, const OwnThrough& write) override;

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
    Instant asked_at = {};
    std::uint64_t call = 0;  // when the application was last asked; see Step::next_call()
    Instant replied_at = Instant::never();  // never while the application is being asked
    bool failure_reported = false;
    bool incomplete = false;  // see StateResponse

    void note_sent(SentAnswerPtr answer);
    [[nodiscard]] std::size_t bytes() const;
  };

  // A round that waits for offers and has some of this agent's.
  struct WaitingRound {
    StateRequest request;
    Instant ends;
    Instant next_answer;    // not before
    bool outdated = false;  // an offer has changed since the last answer
  };

  // An answer that waits until the writes before one of its offers have their outcomes.
  struct DelayedAnswer {
    StateRequest request;
    Key key;
    std::uint64_t call = 0;  // of the latest such offer
  };
  using OfferList = std::vector<std::pair<const Key*, StandingOffers::Held*>>;

  [[nodiscard]] Status change_offer(const OfferCommand& command);
  void go_back(Revision end);
  // If the handler has failed to answer, tells the coordinator not to wait.
  void report_failure(const AskedRound& asked);
  void send_failure(RoundId round);
  void ask_application(AskedRound& asked, const StateRequest& request);
  void note_answered(const StateRequest& request, std::size_t offers);
  [[nodiscard]] AskedRound* find_round(RoundId round);
  [[nodiscard]] std::vector<Answer> make_reply(const AskedRound& asked,
                                               std::vector<const OfferCommand*> offers);
  void forget_old_replies();
  // `asked` is null if the application is not asked.
  void respond(const StateRequest& request, AskedRound* asked, bool may_delay = true);
  void respond_again(const StateRequest& request, bool may_delay);
  [[nodiscard]] OfferList standing_for(const StateRequest& request, const AskedRound* asked);
  // Returns true if the answer has to wait.
  [[nodiscard]] bool delay(const StateRequest& request, const OfferList& standing);
  [[nodiscard]] std::vector<Answer> offers_for(const StateRequest& request,
                                               const OfferList& standing, const AskedRound* asked);
  void settle(RoundId round, AskedRound* asked, const OfferOutcome& outcome);

  Step& step_;
  SessionLink& link_;
  Follower& follower_;
  Submitter& submitter_;
  StandingOffers& offers_;
  AnswerSender sender_;
  OfferBases bases_;
  Epoch epoch_;                   // to which the bases refer
  std::deque<AskedRound> asked_;  // at most limits::kOpenRounds, oldest first
  std::deque<WaitingRound> waiting_;
  std::deque<DelayedAnswer> delayed_;  // at most limits::kOpenRounds
  // The requests that arrived before the offers were restored, and when their rounds end.
  std::deque<std::pair<StateRequest, Instant>> postponed_;
};

}  // namespace waggle::agent_core
