#pragma once

// Keeps an agent's offers and answers the state requests of sync rounds.

#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <vector>

#include "agent/following/follower.h"
#include "agent/rounds/answer_sender.h"
#include "agent/rounds/offer_bases.h"
#include "agent/writing/submitter.h"

namespace waggle::agent_core {

class RoundResponder final : public Component {
 public:
  RoundResponder(Step& step, SessionLink& link, Follower& follower, const View& view,
                 const ReceivedVersions& received, Submitter& submitter, std::vector<AuxRow> stored)
      : step_(step),
        link_(link),
        follower_(follower),
        submitter_(submitter),
        sender_(link),
        bases_(step, link, follower, view, received, std::move(stored)),
        epoch_(follower.replica().cursor().epoch) {}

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
  void on_welcome(const Welcome& welcome) override;
  void on_rolled_back(Revision head) override { go_back(head); }
  void on_write_rebased(const Key& key, const OwnThrough& write) override;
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
    Instant asked_at = {};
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

  [[nodiscard]] Status change_offer(const OfferCommand& command);
  [[nodiscard]] Offer make_offer(const OfferCommand& command);
  // A timestamp after `latest_`, however slow the agent's clock is.
  [[nodiscard]] Hlc timestamp();
  void go_back(Revision end);
  // If the handler has failed to answer, tells the coordinator not to wait.
  void report_failure(const AskedRound& asked);
  void send_failure(RoundId round);
  void ask_application(AskedRound& asked, const StateRequest& request);
  void note_answered(const StateRequest& request, std::size_t offers);
  void withdraw(std::map<Key, Offer>::iterator offer);
  [[nodiscard]] AskedRound* find_round(RoundId round);
  [[nodiscard]] std::vector<Answer> make_reply(const StateRequest& request,
                                               std::vector<const OfferCommand*> offers);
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
  OfferBases bases_;
  Epoch epoch_;  // to which the bases refer
  Hlc latest_;   // the coordinator's time at the last welcome or round
  std::map<Key, Offer> offers_;
  std::size_t offer_bytes_ = 0;
  std::deque<AskedRound> asked_;  // at most limits::kOpenRounds, oldest first
  std::deque<WaitingRound> waiting_;
};

}  // namespace waggle::agent_core
