#pragma once

// The state of one sync round, from its request to its report. rounds.h describes its life cycle.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/fields.h"
#include "base/time.h"
#include "coordinator/offers/answer_list.h"
#include "coordinator/offers/joined_offers.h"
#include "coordinator/offers/spent_offers.h"
#include "coordinator/rounds/key_answers.h"
#include "coordinator/state/write_jobs.h"
#include "protocol/rounds/round_options.h"
#include "protocol/sessions/access.h"

namespace waggle {

// Identifies a request for a round, also after its caller has reconnected.
struct RoundCall {
  SwarmId swarm;
  AgentId agent;
  Incarnation process;
  RequestId request;
  friend auto operator<=>(const RoundCall&, const RoundCall&) = default;
  // As the key of a row, which belongs to its swarm.
  friend void layout(Fields& fields, RoundCall& call) {
    fields.string(call.agent);
    fields.fixed(call.process);
    fields.fixed(call.request);
  }
};

struct Round {
  // The phase of the current asking. It only moves down this list.
  enum class Phase : std::uint8_t {
    kAsked,
    kReminded,       // the silent members were asked once more
    kOffersChanged,  // members or offers arrived during a wait, so everybody will be asked again
    kSettlingEarly,  // no further answer is needed
    kSettlingLate,   // the deadline has passed
  };
  enum class Attempt : std::uint8_t {
    kFirst,
    kMovedKeys,  // it was narrowed to the keys that moved during the first one
  };

  // What to synchronize, for whom and until when.
  struct Request : RoundOptions {
    SwarmId swarm;
    PeerId caller;
    SessionId caller_session;
    RoundCall call;
    Instant caller_heard;                 // when the request last arrived
    std::string asker;                    // its rounds are counted together; empty: not counted
    std::optional<std::size_t> schedule;  // the schedule that started it; there is no caller then
    bool all = false;
    bool named = false;  // the caller named its keys
    std::vector<Key> wanted;
    std::vector<Key> patterns;  // with `all`: restricts the round to the keys that match
    std::optional<std::set<AgentId>> in_area;  // if set, only these members are asked
    std::optional<Instant> poll_at;            // set while it waits for members or offers
    Instant started;
    Instant deadline;
    bool extended = false;  // the deadline was moved for the last asking of a round that waited
  };

  // A key that keeps the round open until it changes, or until this many members have answered.
  struct Unsettled {
    Key key;
    Revision version;  // as of the asking; see asked_version()
    std::size_t answers = 0;
    Instant recount_at = {};  // further answers are not counted before then
  };
  // One state request and its answers.
  struct Asking {
    Revision head;
    Hash128 digest;
    Hlc hlc;
    std::vector<AskedKey> keys;  // sorted
    std::uint64_t scope = 0;     // identifies the keys or globs
    std::uint64_t purges = 0;    // StepContext::purges() at the asking
    Instant remind_at;
    Instant probe_at;  // when the connections of the silent members are checked next
    std::vector<AgentId> roster;
    std::unordered_map<AgentId, std::size_t> places;  // in the roster
    // The members that may read only some of the keys, and take no part in the others.
    std::map<AgentId, RightsPtr> restricted;
    // Live members outside the area. They are not asked, but a quorum still counts their votes.
    std::map<AgentId, RightsPtr> outside;
    // The voters that have vanished. They count only in the size of the electorate.
    std::map<AgentId, RightsPtr> absent;
    // The agent of each instance in `roster` or `outside`. They count once in quorums and
    // min_offers.
    std::map<AgentId, AgentId> instances;
    std::vector<MemberAnswer> answers;  // in the order of the roster
    std::size_t answered = 0;
    std::set<AgentId> offering;  // members whose answer is usable; only with `min_offers`
    std::map<AgentId, std::size_t> offering_voters;  // how many of those each voter has
    // The merge states against which offers were checked, with their sizes.
    std::map<Key, std::pair<MergeStatePtr, std::size_t>> measured;
    std::set<AgentId> failed;      // missing members whose handler has failed
    std::set<AgentId> asked_full;  // members whose delta could not be used
    std::set<Key> mentioned;       // with `all`: reported even if no answer names them
    std::set<AgentId> late;        // members that answered after the reminder
    std::optional<Unsettled> unsettled;

    void reserve(std::size_t members) {
      roster.reserve(members);
      places.reserve(members);
      answers.reserve(members);
    }
  };

  // A decided key that a late answer may amend.
  struct Left {
    Key key;
    Revision asked;    // the key's version for the decision
    RecordPtr stood;   // the current record in the decision
    Revision version;  // of the record or tombstone after the decision; 0: none
    Revision head;     // of the swarm then
    Instant until;     // the end of the policy's `amend` period
    // The offers as they were merged. History has replaced their ancestors since.
    std::map<AgentId, RoundInput> merged = {};
  };
  // The progress of deciding the keys of one asking.
  struct Settling {
    std::shared_ptr<JoinedOffers> joined;  // null if no answer has a repeatable offer
    coord::WriteJobs::Progress jobs;       // of the next slice
    std::map<std::pair<Key, AgentId>, RecordPtr> ancestors;  // of the next slice, from the log
    std::size_t ancestor_bytes = 0;
    std::size_t pending_ancestors = 0;  // the slice waits for them
    Key through;                        // the keys are settled up to this one
    bool gave_way = false;              // it left the previous group to other writers
    std::vector<Key> moved;             // to be asked again
    std::vector<Left> left;
    std::map<AgentId, MemberAnswer> belated;  // answers that arrived meanwhile
    std::optional<Error> stopped;             // why the other keys stay as they are
  };

  // The offers for one key that broke a write rule.
  struct Refusals {
    std::map<std::size_t, UnusedOffer> offers;  // numbered in the order of arrival
    std::map<AgentId, std::size_t> numbers;     // only with `min_offers`
  };

  // What all askings contribute to the report.
  struct Findings {
    bool committed = false;  // a value has changed
    bool weighed = false;    // a receipt was written
    RoundId interrupted;     // the same call's round, which committed something before a restart
    std::string unusable;    // why an offer did not count towards `min_offers`
    std::map<Key, Refusals> refused;
    std::vector<KeyReport> reports;  // of keys that are decided already
    std::size_t report_bytes = 0;    // of those that the caller may see
    std::size_t unlisted = 0;        // keys for which the report has no room
    RoundOutcome worst_unlisted = RoundOutcome::kUnchanged;
    std::vector<KeyAnswers> key_answers;  // of the first of them, for the RoundJournal
  };

  RoundId id;  // each asking has a new one
  Phase phase = Phase::kAsked;
  Attempt attempt = Attempt::kFirst;
  Request request;
  Asking asking;
  Settling settling;
  Findings result;

  // True once answers are no longer collected.
  [[nodiscard]] bool is_settling() const { return phase >= Phase::kSettlingEarly; }
  // True if the next slice waits for a job or for the log.
  [[nodiscard]] bool is_blocked() const {
    return settling.jobs.wanted || settling.pending_ancestors > 0;
  }
  void enroll(const AgentId& member);
  // Takes the selected ones of the missing members out of the roster. Returns their number.
  std::size_t drop_missing(const std::function<bool(const AgentId&)>& selected);
  // Null if the member is not in the roster or has not answered.
  [[nodiscard]] const MemberAnswer* answer_of(const AgentId& member) const;
  // The answers' entries for the keys above `after`.
  [[nodiscard]] AnswerMerge merge_answers(const Key& after = {}) const;
  [[nodiscard]] Offer offer_of(const ListedAnswer& entry) const;
  [[nodiscard]] coord::SpentOffers::Process process_of(std::size_t member) const {
    return {asking.answers[member].process, asking.roster[member]};
  }
  [[nodiscard]] bool misses(const AgentId& member) const;
  // True if an answer of this member would still be taken.
  [[nodiscard]] bool awaits(const AgentId& member) const;
  [[nodiscard]] const AgentId& voter(const AgentId& member) const;
  [[nodiscard]] std::size_t voters_offering() const { return asking.offering_voters.size(); }
  // A recount goes through all answers, so a large round collects new ones for this long in
  // between. It is 0 for a round of ordinary size.
  [[nodiscard]] Millis recount_pause() const;
  [[nodiscard]] bool lacks_offers() const { return voters_offering() < request.min_offers; }
  // True if the round can only go on when a member joins or makes an offer.
  [[nodiscard]] bool idles() const {
    return request.poll_at && lacks_offers() && asking.answered == asking.roster.size();
  }
  [[nodiscard]] bool covers(const Key& key) const;
  [[nodiscard]] bool asks(const AgentId& member, const Key& key) const;
};

}  // namespace waggle
