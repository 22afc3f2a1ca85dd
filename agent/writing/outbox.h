#pragma once

// The agent's own writes, from the moment they are made until nothing more has to be known of them.
//
//   queued --(sent, again after silence)--> answered --(the cursor reaches its revision)--> gone
//      \------(an update says it is applied: reflected)-------/
//
// Three things end at different times. A write leaves the *outbox* only with its result, so that
// its writer is always told. It leaves the *overlay* exactly when the cursor reaches the revision
// at which it was decided, known from the result or from an update's `applied`, so that a view
// never counts it twice and never loses it. It leaves the *disk* when it has its result and the
// stored replica includes it, so that the same holds after a restart.
//
// Writes are numbered per incarnation, a start of the process. Incarnations drain in order: nothing
// of a later one is sent before the earlier one is answered.
//
// Refused work that is sent again has incarnations of its own. To the application it is another
// writer's: it is not in the overlay, and no context of another incarnation names it.

#include <algorithm>
#include <any>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <typeindex>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "protocol/storage/row.h"
#include "protocol/writes/mutation.h"

namespace waggle {

struct RemoteCall;

// Computes a write again from another value of its key; see UpdateCommand::make.
using Remake = std::shared_ptr<const std::function<Result<std::vector<Entry>>(const Record*)>>;

// What an agent that applies a patch itself needs to find and settle a conflict.
struct AppliedPatch {
  std::vector<std::uint64_t> targets;  // see PatchTargets::hashes()
  bool is_list = false;
  // The write's first timestamp and base, once it has been applied to a newer value.
  Hlc made_at = {};
  Revision made_on = {};

  void note_origin(Hlc at, Revision on) {
    if (made_at != Hlc{}) return;
    made_at = at;
    made_on = on;
  }
};

struct Pending {
  Mutation mutation;
  RequestId request;                   // 0: written by an earlier process
  bool has_context = true;             // false: written before a state was ever held
  bool sent = false;                   // ever
  bool answered = false;               // has its result: no longer in the outbox
  bool committed = false;              // the result says so
  bool conditional = false;            // has an expected version: enters the view only on commit
  std::optional<Revision> decided_at;  // known from result or update
  std::size_t bytes = 0;      // counted for it in Outbox::bytes(), however it is changed later
  std::uint64_t call = 0;     // see Step::next_call(); 0: written by an earlier process
  bool awaits_claim = false;  // not sent until an earlier claim request is answered
  bool awaits_room = false;   // a full swarm has deferred it
  bool stale_token = false;   // bound to be refused: this agent has a later token for its keys
  SessionId made_in;          // the session that was attached when it was made, if any
  std::vector<bool> blind;    // by entry, while that session lasts; empty for a full replica
  Intent intent;
  Remake remake;  // null unless this process made it as a patch
  AppliedPatch applied;
  std::shared_ptr<const RemoteCall> remote;
  std::uint32_t rebuilds = 0;  // by this process
  bool derived = false;        // the agent has computed its values from the view
  bool overtaken = false;      // it repeats a patch, and has yet to be applied to the new value
  std::optional<Error> withdrawn_for;  // if that is not an earlier write

  // Null if the write has no entry for the key.
  [[nodiscard]] const Entry* entry_of(const Key& key) const {
    const auto found = std::ranges::find(mutation.entries, key, &Entry::key);
    return found == mutation.entries.end() ? nullptr : &*found;
  }
  [[nodiscard]] OwnThrough first_number() const {
    return intent.queued_as.seq ? intent.queued_as : OwnThrough{mutation.incarnation, mutation.seq};
  }
  [[nodiscard]] bool is_patch() const {
    return remake || !intent.patch.empty() ||
           (mutation.entries.size() == 1 &&
            std::holds_alternative<PatchOp>(mutation.entries.front().op));
  }
  // True if the application knows the values that it writes.
  [[nodiscard]] bool is_chosen() const { return !derived && !is_patch(); }

  // True if it is known that the write has no effect.
  [[nodiscard]] bool void_write() const {
    return intent.superseded || (answered ? !committed : withdrawn());
  }
  [[nodiscard]] bool withdrawn() const { return mutation.kind == MutationKind::kWithdrawn; }
  // A write whose upload has failed stays as it is in the outbox, because an earlier attempt may
  // have committed it.
  [[nodiscard]] bool sent_as_withdrawn() const { return withdrawn() || withdrawn_for; }
  [[nodiscard]] bool in_view() const {
    return !intent.superseded && (committed || (!conditional && !stale_token && !withdrawn()));
  }
  // The same, or its condition waits for its answer.
  [[nodiscard]] bool hoped_for() const { return in_view() || (!answered && !void_write()); }
};

// True for the completion, a step or a charge of a task, and the acknowledgement of messages.
[[nodiscard]] bool finishes_work(const Mutation& write);

class Outbox {
 public:
  // Position of a write: its incarnation's place among the agent's own, then its seq.
  struct Place {
    std::uint64_t order = 0;
    Seq seq;
    friend auto operator<=>(const Place&, const Place&) = default;
  };

  // Without `stores_rows`, it saves the work of making rows for new writes.
  explicit Outbox(Incarnation incarnation, bool stores_rows = true)
      : incarnation_(incarnation), stores_rows_(stores_rows) {}
  Outbox(Outbox&&) = default;
  Outbox& operator=(Outbox&&) = default;

  void restore(const OutboxRow& row);
  // Begins the present incarnation, after all that were restored.
  void begin();
  void begin(Incarnation fresh) {
    incarnation_ = fresh;
    begin();
  }

  [[nodiscard]] Incarnation incarnation() const { return incarnation_; }
  // Given out in the present incarnation; 0: none yet.
  [[nodiscard]] Seq last() const;
  [[nodiscard]] std::size_t unanswered() const { return unanswered_.size(); }
  // Of all writes that are kept, those among them that are answered and not in the copy yet.
  [[nodiscard]] std::size_t size() const { return pending_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  // True while lost writes of tasks or messages are being sent again.
  [[nodiscard]] bool repeats_lost_work() const { return marks_ > 0; }
  // How many of its writes are refused work. Those do not count against the limit of writes.
  [[nodiscard]] std::size_t resends() const { return resends_; }
  [[nodiscard]] bool empty() const { return pending_.empty(); }

  // Adds a write under the next seq; its row goes to the disk.
  Pending& add(Mutation mutation, RequestId request, bool has_context, std::vector<Row>& rows,
               Intent intent = {});
  Pending* find(Incarnation incarnation, Seq seq);
  [[nodiscard]] const Pending* find(Incarnation incarnation, Seq seq) const;

  // The result came. Deletes the row, unless `keep_row`. False: unknown or answered before.
  bool answer(Incarnation incarnation, Seq seq, Revision decided_at, bool committed,
              std::vector<Row>& rows, bool keep_row = false);
  // Deletes the kept rows that the replica stored at this revision includes, and stores the
  // revisions that reflected() has named for writes without a result.
  void update_rows(Revision stored, std::vector<Row>& rows);
  [[nodiscard]] std::size_t kept_rows() const { return kept_rows_.size(); }
  // An update or a chunk says that everything up to that seq is reflected at `at`.
  void reflected(Incarnation incarnation, Seq through, Revision at);
  // The cursor reached `cursor`: what was decided at or below it leaves the overlay.
  void drop_reflected(Revision cursor);
  // The same where each key has its own cursor: `reached` must hold for all keys of a write.
  void drop_reflected_if(const std::function<bool(const Key&, Revision)>& reached);
  // Revisions of another epoch mean nothing any more: whatever is answered leaves the overlay.
  void forget_decisions(std::vector<Row>& rows);
  // An answered write that was decided after `head` counts as decided there.
  void limit_decisions(Revision head);

  // Of the incarnations below, through which seq all have their results: what is confirmed.
  [[nodiscard]] std::vector<OwnThrough> confirmed() const;
  // Own writes that a new write of this agent knows of.
  [[nodiscard]] std::vector<OwnThrough> own_through() const;
  // The same, including the writes that the replica already has.
  [[nodiscard]] std::vector<OwnThrough> all_own() const;
  // With unanswered writes, oldest first and not more than a message may name; last the present
  // one.
  [[nodiscard]] std::vector<Incarnation> incarnations() const;

  // What to send now, after `after`: of the first incarnation with unanswered writes only, each
  // with a context, at most `most` and about `bytes_max`.
  [[nodiscard]] std::vector<Pending*> to_send(const Place& after, std::size_t most,
                                              std::size_t bytes_max);
  // Of the unanswered ones behind `after`, up to `last`.
  [[nodiscard]] std::size_t bytes_between(const Place& after, const Place& last) const;
  [[nodiscard]] Place place_of(const Pending& pending) const;
  // Place before that seq of that incarnation, to send it again.
  [[nodiscard]] Place before(Incarnation incarnation, Seq seq) const;
  [[nodiscard]] const Pending* first_unanswered() const;
  // The unanswered writes whose outcome will be delivered, which a superseded write's is not.
  [[nodiscard]] std::size_t awaited_outcomes() const;
  // The newest unanswered write that is `wanted`, or null.
  [[nodiscard]] const Pending* last_unanswered(
      const std::function<bool(const Pending&)>& wanted) const;

  // Passes the writes to a key in order to Summary::add(write, entry), and keeps the result, so
  // that the next call costs only the writes that were added since. Any other change starts again
  // with Summary::clear(). Leaves out the writes that a replica at revision `held` reflects; all
  // callers with one type of summary must agree on that. Valid until the outbox changes.
  template <typename Summary>
  [[nodiscard]] Summary& summarize(const Key& key, std::optional<Revision> held = {}) const;
  // The writes to a key for which kWanted(write) or kWanted(write, op) holds, kept likewise.
  template <auto kWanted>
  [[nodiscard]] const std::vector<const Pending*>& select(const Key& key,
                                                          std::optional<Revision> held = {}) const {
    return summarize<Selection<kWanted>>(key, held);
  }
  [[nodiscard]] const std::vector<const Pending*>& overlay(const Key& key) const {
    return select<&Pending::in_view>(key);
  }
  [[nodiscard]] const std::vector<const Pending*>& hoped_for(const Key& key) const {
    return select<&Pending::hoped_for>(key);
  }
  // The writes to a key that have no result, or that the replica does not reflect yet, in order.
  [[nodiscard]] std::vector<Pending*> writes_of(const Key& key);
  // The newest of those if it has left the view although its outcome is unknown, or else null.
  [[nodiscard]] const Pending* in_doubt(const Key& key) const;
  // True if one of those may delete the key or a field of it.
  [[nodiscard]] bool has_removal(const Key& key) const { return removals_.contains(key); }
  // The newest write that has left the view although its outcome is unknown. Seq 0: there is none.
  [[nodiscard]] OwnThrough left_view() const;
  [[nodiscard]] std::set<Key> overlaid_keys() const;
  void for_each(const std::function<void(Pending&)>& visit);
  // Must follow each change of a write that affects the view, except one made in for_each().
  void store_again(const Pending& pending, std::vector<Row>& rows) const;
  // The same after its operations or conditions have changed. Its keys must be the same.
  void rewrite(Pending& pending, std::vector<Row>& rows);

  // Moves the unanswered writes for which `chosen` holds under a new incarnation, in order. What
  // they expect of each other is translated.
  void renumber(Incarnation fresh, const std::function<bool(const Pending&)>& chosen,
                std::vector<Row>& rows);

 private:
  using Writes = std::map<Place, Pending>;
  struct Line {
    std::uint64_t order = 0;
    Seq last;                    // given out
    std::size_t unanswered = 0;  // of this incarnation
    Seq confirmed;               // all results through here were received
    std::set<Seq> ahead;         // results received beyond it
    bool resends = false;
  };

  template <auto kWanted>
  struct Selection : std::vector<const Pending*> {
    void add(const Pending& write, const Entry& entry) {
      if constexpr (std::is_invocable_v<decltype(kWanted), const Pending&>) {
        if (std::invoke(kWanted, write)) push_back(&write);
      } else if (kWanted(write, entry.op)) {
        push_back(&write);
      }
    }
  };
  struct KeptSummary {
    std::any summary;
    std::size_t writes = 0;  // how many of the key's writes it covers
    std::optional<Revision> held;
  };
  struct KeyWrites {
    // By their places, which a burst of writes to one key only adds to at the end. Of `pending_`.
    std::vector<const Writes::value_type*> writes;
    mutable std::map<std::type_index, KeptSummary> summaries;
  };

  // Invalidates the summaries that include this write.
  void invalidate(const Place& place, const Pending& pending) const;
  void index(const Writes::value_type& write);
  void unindex(const Writes::value_type& write);
  void mark_answered(Line& line, Seq seq);
  void decide(const Place& place, Pending& pending, Revision at);
  Writes::iterator erase(Writes::iterator write);

  Incarnation incarnation_;
  std::map<Incarnation, Line> lines_;
  Writes pending_;
  std::set<Place> unanswered_;
  std::map<Key, KeyWrites> by_key_;
  std::map<Key, std::size_t> removals_;  // how many of those delete something
  // Decided, and the cursor has not reached it yet or its result came since: what drop_reflected()
  // looks at, so that an update costs nothing for the writes that still wait.
  std::set<std::pair<Revision, Place>> decided_;
  std::multimap<Revision, OutboxRow> kept_rows_;  // the deletion of each, by its commit
  std::vector<Place> newly_reflected_;            // see update_rows()
  Place left_view_;
  Place newest_answered_;
  bool stores_rows_;
  std::uint64_t next_order_ = 1;
  std::size_t bytes_ = 0;
  std::size_t marks_ = 0;  // unanswered
  std::size_t resends_ = 0;
};

template <typename Summary>
Summary& Outbox::summarize(const Key& key, std::optional<Revision> held) const {
  static thread_local Summary empty;
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) return empty;
  const auto& [writes, summaries] = found->second;
  KeptSummary& kept = summaries[typeid(Summary)];
  if (!kept.summary.has_value()) kept.summary.emplace<Summary>();
  auto& summary = std::any_cast<Summary&>(kept.summary);
  if (std::exchange(kept.held, held) != held) kept.writes = 0;
  if (kept.writes == 0) summary.clear();
  for (; kept.writes < writes.size(); ++kept.writes)
    if (const Pending& write = writes[kept.writes]->second;
        !write.decided_at || write.decided_at > held)
      summary.add(write, *write.entry_of(key));
  return summary;
}

}  // namespace waggle
