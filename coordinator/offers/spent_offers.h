#pragma once

// The offers that have their outcome, until their agents have confirmed it. An agent keeps sending
// an offer while its outcome is lost or on its way, and no round may weigh it again.
//
// Invariant: a round weighs an offer only if no entry of another round covers it.
//
// A process has one offer for a key, so it has one entry here. The entries are stored as a log,
// which is rewritten once most of it is obsolete. A restart can therefore bring back confirmed
// entries, which match no offer.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "coordinator/state/ledger.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/session.h"

namespace waggle::coord {

// Replaces the text of a refusal in a stored row, because that can quote a value that is purged.
inline constexpr const char* kUnusedOfferText = "the round could not use the offer";

// The outcome of an offer that was compared with its key's value at `version`: taken or lost.
[[nodiscard]] OfferOutcome compared_outcome(const Answer& answer, bool is_equal, Revision version);
[[nodiscard]] OfferOutcome refused_outcome(const Answer& answer, Revision version, Reason reason,
                                           std::string text);

// Sends as many messages as the outcomes need, and none for an empty result.
void send_offer_result(StepContext& step, const Session& session, OfferResult result);
using OutcomesByRound = std::map<RoundId, std::vector<OfferOutcome>>;
void send_offer_results(StepContext& step, const Session& session, OutcomesByRound outcomes);

// Counts a member's heartbeats while it lacks a message. Returns true if the message is due again:
// in a new session, and then at growing intervals.
[[nodiscard]] bool is_due_again(std::uint32_t& heartbeats, const AgentHeartbeat& heartbeat);

class SpentOffers final : public SwarmService {
 public:
  using Process = std::pair<Incarnation, AgentId>;  // see Session::offer_owner()
  struct Spent {
    RoundId round;
    OfferOutcome outcome;
    bool broadcast = false;  // the outcome was only sent in the update of its version
    std::uint32_t heartbeats = 0;

    // A write also supersedes the offers that its writer had replaced.
    [[nodiscard]] bool covers(Hlc id) const {
      return id == outcome.hlc || (id < outcome.hlc && outcome.fate == OfferFate::kSuperseded);
    }
  };

  SpentOffers(StepContext& step, Ledger& ledger)
      : step_(step), ledger_(ledger), tables_(ledger.tables()) {}

  // Ignores a handler's report, which has no id and belongs to one round.
  void add(const Process& process, Spent spent);
  // The entry for the key, of whichever offer. Null if there is none.
  [[nodiscard]] const Spent* last(const Process& process, const Key& key) const;
  // Applies Overwrite::after_offer of a write that has just been decided at `version`.
  void supersede(const Session& writer, const Entry& entry, Revision version);
  // A round has dealt with this answer. If it is a report, that ends the offer that it stood in
  // for.
  void supersede(const Process& process, const Answer& answer, RoundId round, Revision version) {
    if (answer.offer.hlc == Hlc{} && answer.offer.serial != Hlc{})
      add_superseded(process, answer.key, answer.offer.serial, round, version);
  }

  // Repeats the outcomes that the member lacks, and forgets the others unless their key is
  // `in_use`.
  void on_heartbeat(const Session& member, const AgentHeartbeat& heartbeat,
                    const std::function<bool(const Key&)>& in_use);
  // Repeats the outcomes from the updates after `since`, which the member has missed.
  void on_catch_up(const Session& member, Revision since);

  void restore() override;
  void flush() override;

 private:
  struct Member {
    std::map<Key, Spent> entries;
    std::size_t bytes = 0;
    std::uint64_t last_used = 0;
  };

  // Returns false if the offer is spent already.
  bool add_superseded(const Process& process, const Key& key, Hlc id, RoundId round,
                      Revision version);
  void insert(const Process& process, Spent spent);
  void evict();
  void append(const Process& process, const Spent& spent);
  void end_row();
  void read_row(std::string_view bytes);

  StepContext& step_;
  const Ledger& ledger_;
  SideTables& tables_;
  std::map<Process, Member> members_;
  std::size_t bytes_ = 0;
  std::uint64_t uses_ = 0;

  ByteWriter row_;
  Spent previous_;  // in `row_`; only the fields that entries share
  std::vector<std::string> row_keys_;
  std::size_t logged_bytes_ = 0;  // counted like `bytes_`
};

}  // namespace waggle::coord
