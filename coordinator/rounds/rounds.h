#pragma once

// Full synchronisations: ask the live members what they hold of some keys, collect the answers,
// decide each key by its policy, and hand what is to be committed to the coordinator.
//
//   waiting --(no open round shares a key, a place is free)--> asked --(all settled, or the time is
//   over)--> over --(slice by slice)--> decided --(a key moved, first time, time left)--> asked
//   again for those keys
//
// A round that is over is settled in slices of its keys, one in each group, so that one over very
// many keys holds nobody else. It keeps its place meanwhile. What others write between two slices
// came after the asking, as what they wrote before the first; an answer that comes between them is
// heard after the last, as one that is late.
//
// The roster is that of Members::roster() when the round is asked, without those whose connection
// turns out to be closed. Each member counts once, by its first answer. One that is silent at a
// quarter of the time is asked once more by ROUTER, and one that was awaited when it attaches.
// Rounds are not stored: after a restart the caller asks again, and gets the stored report if the
// round had committed (see RecentReports).
//
// A round with `min_offers` is the exception. Until that many members have usable offers, it polls:
// new members join its roster, and those without an offer are asked again. A later answer replaces
// an earlier one. A round that had to wait then asks everybody once more under a new id, so that it
// decides on the offers as they are now. If time runs out first, it decides nothing.
//
// A decided round whose policies let late answers amend it is kept for that time: an answer that
// was missing is taken in, the key is decided again as it stood then, and the value that comes out
// is committed where it differs and nobody wrote the key since. Kept in memory only: after a
// restart a late answer is one to no round, and its offer waits for the next. Where the rules now
// decide nothing any more (`keep`, or a person) what the round committed stays; and of a round over
// all keys only those are decided again that somebody had named in time.
//
// The class decides nothing about messages and commits: it tells the coordinator what to ask and
// what was decided.

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "coordinator/offers/offer_bases.h"
#include "coordinator/offers/repeats.h"
#include "coordinator/rounds/round.h"
#include "coordinator/state/history.h"
#include "coordinator/state/swarm_state.h"
#include "resolver/policy.h"
#include "resolver/round.h"

namespace waggle {

// A round that is over, and what it left.
struct DecidedRound {
  Round round;
  std::vector<Round::Left> keys;
  std::vector<AnswerListPtr> late = {};  // the answers that no amendment has weighed yet
  Instant late_since = {};               // when the first of them arrived
  Instant amend_at = {};                 // see Round::recount_pause()
};

// What a decided round wants committed and told.
struct Settlement {
  struct Put {
    Key key;
    Value value;
    Hlc hlc;         // of the winning offer; of a value made of several the greatest
    AgentId winner;  // empty: made of several, or what stood before the round
    std::optional<Revision> amends;  // the version that the round had left; 0: none

    [[nodiscard]] std::size_t size() const;  // of its record, about
  };
  std::vector<Put> puts;
  struct Weighed {
    Key key;
    std::string rule;
    std::vector<RoundInput> inputs;     // of those who named the key
    std::vector<std::size_t> repeated;  // indexes of those that the receipt leaves out
    // Where a quorum was asked: votes of each input's agent, and of the members that did not
    // name the key.
    std::vector<std::uint32_t> weights;
    std::uint64_t same = 0;
    std::uint64_t electorate = 0;
    bool needs_receipt = true;  // false if nothing new differs from the current value
    bool park = false;          // a person decides among them
    bool merges = false;        // what the offers began from is an input too
    // The committed input, where it is not the key's record now; null: there was none.
    std::optional<RecordPtr> stood;
    MergeStatePtr merge_state;
    Revision merged_at;
    std::vector<std::size_t> disputed;  // see RoundDecision
    std::vector<std::size_t> order;
    std::vector<RecordPtr> before;  // if it merges: the kept versions before the commit

    [[nodiscard]] bool parks(std::size_t input) const;
  };
  std::vector<Weighed> weighed;
  struct Named {  // the answers' entries for a key that was looked at
    Key key;
    std::vector<Word> words;   // without the skipped offers
    OfferCounts skipped = {};  // offers that the key's value already includes
    bool decided = true;       // otherwise the offers keep standing
    bool by_silence = false;   // see RoundDecision; the offers of other values keep standing
    std::vector<TrackedOffer> tracked = {};
    // Sorted indexes of `words`.
    std::vector<std::size_t> left_out = {};  // offers that are spent, and reports that are outdated
    std::vector<std::size_t> merged = {};    // see RoundDecision
    std::vector<std::size_t> parked = {};
    std::vector<std::size_t> without_room = {};  // in the conflict, so they keep standing
  };
  std::vector<Named> named;  // sorted
  std::map<Key, std::vector<UnusedOffer>> unused;
  std::set<Key> joined;  // the value includes every offer that is not in `unused`
  std::vector<KeyReport> reports;
  std::vector<Key> moved;              // to be asked again
  std::vector<Round::Left> amendable;  // from `version` on it is the coordinator's to say
  Key through;                         // the last key that was looked at
  bool complete = false;               // no other one is left
  bool refused = false;                // the commit gate has refused a value

  [[nodiscard]] std::size_t index_of(const Key& key) const;  // REQUIRES: it is in `named`
  // Why the key's unused offers were refused, by agent.
  [[nodiscard]] std::map<std::string_view, Reason> refusals_of(const Key& key) const;
  // True if the decided value includes every offer for the key.
  [[nodiscard]] bool includes_offers(const Named& key) const;
};

// What deciding a key needs from its swarm.
struct SettleContext {
  const SwarmState& state;
  const History& history;
  const coord::LastOffers* last = nullptr;  // null: every offer is new
  const coord::SpentOffers* spent = nullptr;
  // See RoundQuestion::check.
  std::function<std::optional<ValueRefusal>(const Key&, const Value&)> check = {};
  coord::WriteJobs* jobs = nullptr;  // null: every merge runs inline
  LoadVersion load = {};
};

// How much of a round is settled in one commit. It ends with the key that reaches either number.
struct Slice {
  std::size_t keys = SIZE_MAX;
  std::size_t offers = SIZE_MAX;
};

class Rounds {
 public:
  explicit Rounds(const Policies& policies) : policies_(policies) {}

  // Takes the round, or refuses when too many wait, or `each_max` of that asker are not over; 0:
  // any number.
  [[nodiscard]] Status add(Round& round, std::size_t each_max = 0);
  // The open rounds and those that wait to be asked, of all swarms.
  [[nodiscard]] std::vector<Round*> unfinished();
  // Ends those of these rounds that have decided nothing yet, and returns their number.
  std::size_t abandon(const std::function<bool(const Round&)>& selected);
  // The next waiting round that may be asked now, by priority and then by age; removed from the
  // waiting ones, and open once the caller gave it to start(). A round does not overtake one that
  // shares a key with it.
  [[nodiscard]] std::optional<Round> next_to_ask(Instant now = Instant::never());
  // Puts a round from next_to_ask() back, until its `poll_at`.
  void defer(Round&& round);
  // Open rounds that lack offers and are due to poll.
  [[nodiscard]] std::vector<RoundId> due_polls(Instant now) const;
  // Open rounds whose silent members are due to be probed.
  [[nodiscard]] std::vector<RoundId> due_probes(Instant now) const;
  // Open rounds that have waited and now have enough offers.
  [[nodiscard]] std::vector<RoundId> done_waiting() const;
  // REQUIRES: round.asking.keys, roster and id are set.
  void start(Round&& round);
  // The first answer of a member of the roster. False: no such round, or not in its roster. Of a
  // round that is over it is kept in `belated`.
  bool answer(RoundId id, const SwarmId& swarm, const AgentId& agent, MemberAnswer answer);
  // Open rounds that are over, and stay so: all is settled, or the time is.
  [[nodiscard]] std::vector<RoundId> over(Instant now, const SwarmState& state,
                                          const coord::LastOffers& last);
  // Waiting rounds whose time was over before they could be asked; removed.
  [[nodiscard]] std::vector<Round> starved(Instant now);
  // Members to remind now, once.
  [[nodiscard]] std::vector<std::pair<RoundId, AgentId>> reminders(Instant now);
  [[nodiscard]] Round* find(RoundId id);
  // The same, or a round that a late answer may amend.
  [[nodiscard]] Round* find_recent(RoundId id);
  // True if a round may still weigh an answer for the key, also to amend its decision.
  [[nodiscard]] bool may_weigh(const SwarmId& swarm, const Key& key) const;
  [[nodiscard]] Round take(RoundId id);
  // Of its next keys, in their order: the slice, and of what is to be committed about
  // limits::kCommitBytes. Without `joined`, every offer is evaluated.
  [[nodiscard]] Settlement settle(const Round& round, const SettleContext& context, Slice slice,
                                  const JoinedOffers* joined = nullptr) const;

  // Keeps a round that is over. The oldest go if there are too many rounds or members.
  void keep(DecidedRound decided);
  // Lets go of those that no answer can amend any more.
  void forget_decided(Instant now);
  // The answer of a member that was missing. Null: no such round, or it can't be amended any more.
  [[nodiscard]] DecidedRound* late_answer(RoundId id, const SwarmId& swarm, const AgentId& agent,
                                          MemberAnswer answer, Instant now);
  // What the round decides now, of keys that still stand as it left them and are not too old.
  [[nodiscard]] Settlement amend(const DecidedRound& decided, const SettleContext& context) const;
  // The decided rounds whose late answers have waited long enough.
  [[nodiscard]] std::vector<DecidedRound*> due_amendments(Instant now);
  [[nodiscard]] std::size_t decided() const { return decided_.size(); }
  // Now, where a round that is over has keys left.
  [[nodiscard]] Instant next_wake(Instant now) const;
  [[nodiscard]] std::size_t open(const SwarmId& swarm) const;
  // The open rounds, and those that wait to be asked.
  [[nodiscard]] std::vector<const Round*> unfinished(const SwarmId& swarm) const;
  [[nodiscard]] std::set<SwarmId> swarms_with_rounds() const;

 private:
  class Survey;

  struct Asked {
    const Key& key;
    Revision version;
    const RecordPtr& present;
    Revision next;
    Settlement::Named& named;
    const Round::Left* amended = nullptr;
  };
  void settle_key(Survey& survey, const Asked& asked, const SettleContext& context,
                  Settlement& settlement) const;
  [[nodiscard]] bool has_enough_answers(Round& round, Instant now, const SwarmState& state,
                                        const coord::LastOffers& notes) const;
  // Empty if no missing answer can change the result for any of its keys.
  [[nodiscard]] std::optional<Round::Unsettled> find_unsettled(
      const Round& round, const SwarmState& state, const coord::LastOffers& notes) const;
  // False: it is not in the roster, or has answered a round that does not wait.
  static bool take_answer(Round& round, const AgentId& agent, MemberAnswer answer);

  const Policies& policies_;
  std::deque<Round> waiting_;
  std::map<RoundId, Round> open_;
  std::deque<DecidedRound> decided_;  // oldest first
};

}  // namespace waggle
