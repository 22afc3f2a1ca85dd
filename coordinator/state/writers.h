#pragma once

// Who has written how far: the table that makes a mutation's effect exactly-once.
//
//   (agent, incarnation) -> the last seq that was consumed, and the outcomes not yet confirmed
//
// A seq is consumed in the same batch as the commit it made, so after a crash either both are there
// or none. A repeated mutation finds its seq consumed and gets its first outcome again.
//
// A member's row goes when its agent no longer lists the incarnation (none, when it leaves with all
// its answers), or after 30 days in which its agent was not there, or sooner where there are more
// than kMemberRows. What agents that are not there never confirmed is bounded as a whole: beyond
// kUntoldBytes the outcomes of those who were away longest go. A mark stands for them, so nothing
// is applied twice, and whoever comes back for them is told that they are not known any more.
//
// If the agent has a data directory, an older copy of it may come back with writes that were
// applied. So the rows of its last incarnations stay as retired ones, and a write that is older
// than all of those is answered `unknown`.
//
// A client (`waggle state put`) has one row for each run: these are remembered for 10 minutes and
// up to limits::kClientRows of them. Forgetting a row whose mutation made a commit or was parked
// raises a durable mark above what its writer had heard of; a first write whose writer had heard of
// less could be a repetition of one that was forgotten, so it is answered `unknown` and not
// applied.
//
// Safety: the mark is never above the head, so a new writer, whom the welcome told the head, is not
// below it. A commit is above everything its writer had heard of. A parked write need not be: if
// nothing was committed since, a repetition of it is parked once more.

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "coordinator/state/outcome_queue.h"
#include "coordinator/state/refused_writes.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"
#include "protocol/storage/row.h"
#include "protocol/writes/mutation.h"

namespace waggle {

inline constexpr std::int64_t kClientRowMillis = std::int64_t{10} * 60 * 1000;
inline constexpr std::int64_t kMemberRowMillis = std::int64_t{30} * 24 * 3600 * 1000;
// A large swarm keeps more, in proportion to the most members that were connected at once.
inline constexpr std::size_t kMemberRows = 100'000;
// Of a swarm, about; a thousand agents that lose their line with full windows find their answers.
inline constexpr std::size_t kUntoldBytes = std::size_t{128} << 20;

class Writers {
 public:
  explicit Writers(SwarmId swarm, std::size_t untold_bytes_max = kUntoldBytes)
      : swarm_(std::move(swarm)), untold_bytes_max_(untold_bytes_max) {}

  void restore(const WriterRow& row);
  void restore(const OutcomeRow& row);

  // The agent has a session, or none any more. Both may be said again. After restore() nobody is
  // there, which has to be said too.
  void came(const AgentId& agent);
  void went(const AgentId& agent, std::int64_t wall_millis);

  enum class Turn : std::uint8_t {
    kNext,          // to be stepped now
    kRepeated,      // was consumed before; `outcome` when it is not confirmed yet
    kGap,           // `expected` must come first
    kForgotten,     // a member's row is gone though it confirmed results: write again
    kUnknown,       // may be a repetition of a write whose row is gone
    kMaybeRefused,  // was consumed and confirmed before, and it or a later one was refused
    kBeyond,  // further ahead of what is confirmed than the window allows, or too many writers
  };
  struct Answer {
    Turn turn = Turn::kNext;
    Seq expected;
    std::shared_ptr<const Outcome> outcome;
  };
  // `confirmed`: what the agent says it has results for; `heard`: the newest revision of this epoch
  // that its author had heard of when it made the mutation.
  [[nodiscard]] Answer turn_of(const AgentId& agent, Incarnation incarnation, Seq seq,
                               Seq confirmed, Revision heard, const SwarmRow& marks) const;

  [[nodiscard]] bool has_consumed(const AgentId& agent, const OwnThrough& write) const;
  // REQUIRES: turn_of said kNext. Its rows come with take_advanced().
  void consume(const AgentId& agent, Incarnation incarnation, Seq seq, const Outcome& outcome,
               Revision heard, std::int64_t wall_millis);
  // Records that the mutation, which was just consumed, did not commit.
  void refused(const AgentId& agent, const Mutation& mutation);
  [[nodiscard]] bool has_refusals(const AgentId& agent, Incarnation incarnation) const;
  // True if the agent sent the mutation before it knew of a refusal that affects it.
  [[nodiscard]] bool must_postpone(const AgentId& agent, const Mutation& mutation,
                                   Seq confirmed) const;
  // The agent has its results up to these seqs.
  void confirm(const AgentId& agent, const std::vector<OwnThrough>& confirmed,
               std::vector<Row>& rows);
  // The agent is there: its rows are young again. Stored at most once a day.
  void touch(const AgentId& agent, std::int64_t wall_millis, std::vector<Row>& rows);
  // The agent's outbox holds nothing of other incarnations any more. Returns those that had a row.
  // `has_directory`: the outbox is stored.
  std::vector<Incarnation> retire_others(const AgentId& agent, const std::vector<Incarnation>& kept,
                                         std::vector<Row>& rows, bool has_directory = false);
  // Forgets what is too much, and of what is too old a bounded part. Raises the marks in
  // `swarm_row`; true iff it did.
  bool forget_old(std::int64_t wall_millis, bool members, SwarmRow& swarm_row,
                  std::vector<Row>& rows);
  // Of agents that are not there, a bounded part of what is too much. How many outcomes.
  std::size_t forget_outcomes(std::vector<Row>& rows);

  // Removes the key's value, and any text that may quote it, from the unconfirmed outcomes.
  // An empty key stands for all keys.
  void erase_values(const Key& key, std::vector<Row>& rows);

  // What each writer consumed since the last call, and appends their rows: one of the writer and,
  // as far as their size allows, one of all its new outcomes. `as_runs` allows
  // OutcomeRow::followers.
  [[nodiscard]] std::vector<Applied> take_advanced(std::vector<Row>& rows, bool as_runs = false);
  // Of one agent, all its incarnations.
  [[nodiscard]] std::vector<OwnThrough> through(const AgentId& agent) const;
  // Outcomes that were not confirmed: sent again after a welcome, as far as one answer holds them.
  // The others are told when their writes come again.
  [[nodiscard]] std::vector<MutationResult> unconfirmed(const AgentId& agent,
                                                        std::size_t most) const;
  [[nodiscard]] std::size_t rows() const { return rows_count_; }

 private:
  struct Line {
    Seq through;
    Revision beyond_heard;  // 1 + the greatest it had heard of at a commit or parked write; 0: none
    std::int64_t used_wall_millis = 0;
    bool advanced = false;
    bool retired = false;
    Seq last_refused;
    // Not confirmed: of `first` and the seqs after it. One that is not final is a mark: it stands
    // for all before it too. Invariant: `stored` are the rows that hold them on disk, rising; the
    // newest `unstored` outcomes have no row yet.
    Seq first;
    OutcomeQueue outcomes;
    std::size_t unstored = 0;
    struct StoredRow {
      Seq first;
      Seq last;
    };
    std::list<StoredRow> stored;  // a deque would take 600 bytes for each client
    RefusedWrites refused;

    [[nodiscard]] std::optional<Outcome> outcome_of(Seq seq) const;
  };
  using Lines = std::map<Incarnation, Line>;
  using Absence = std::pair<std::int64_t, AgentId>;  // since it wrote last or beat, about

  [[nodiscard]] const Line* find(const AgentId& agent, Incarnation incarnation) const;
  // With `beyond_heard`, in descending order of that.
  [[nodiscard]] static std::vector<std::pair<Revision, Incarnation>> retired_of(const Lines& lines);
  void used_now(const AgentId& agent, Incarnation incarnation, Line& line,
                std::int64_t wall_millis);
  void erase(const AgentId& agent, Incarnation incarnation, std::vector<Row>& rows);
  [[nodiscard]] WriterRow row_of(const AgentId& agent, Incarnation incarnation,
                                 const Line& line) const;
  void count_in(const AgentId& agent);
  void count_out(const AgentId& agent);
  [[nodiscard]] static Absence absence_of(const AgentId& agent, const Lines& lines);
  void erase_values(const Key& key, const AgentId& agent, Incarnation incarnation,
                    std::vector<Row>& rows);
  std::size_t mark_forgotten(const AgentId& agent, Incarnation incarnation, Line& line,
                             std::vector<Row>& rows);

  SwarmId swarm_;
  std::unordered_map<AgentId, Lines> lines_;
  std::vector<std::pair<AgentId, Incarnation>> advanced_;
  std::set<std::pair<std::int64_t, std::pair<AgentId, Incarnation>>> clients_by_use_;
  std::set<std::pair<std::int64_t, std::pair<AgentId, Incarnation>>> members_by_use_;
  std::set<AgentId> here_;                 // members
  std::map<Absence, std::size_t> untold_;  // bytes of outcomes of agents that are not there
  std::size_t untold_bytes_ = 0;
  std::size_t untold_bytes_max_;
  std::size_t rows_count_ = 0;
  std::size_t member_rows_max_ = kMemberRows;
};

}  // namespace waggle
