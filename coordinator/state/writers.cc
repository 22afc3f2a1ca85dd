#include "coordinator/state/writers.h"

#include <algorithm>

#include "base/check.h"
#include "base/limits.h"
#include "coordinator/limits.h"
#include "protocol/values/detached.h"
#include "protocol/writes/compact_outcomes.h"

namespace waggle {
namespace {

constexpr std::size_t kWritersForgottenAtOnce = 256;
// Also of those that are too many: a store of an earlier version may hold any number.
constexpr std::size_t kWritersDroppedAtOnce = 10'000;
constexpr std::size_t kLinesMax = 2 * limits::kSessionIncarnations;  // of one agent
// Retired rows of one agent. Processes that wrote offline have heard of the same revision, and are
// kept together up to the second limit.
constexpr std::size_t kRetiredLines = 8;
constexpr std::size_t kRetiredLinesMax = limits::kSessionIncarnations / 2;
constexpr std::int64_t kTouchMillis = std::int64_t{24} * 3600 * 1000;
// A row of outcomes is cut here.
constexpr std::size_t kOutcomeRowBytes = std::size_t{64} << 10;
constexpr std::size_t kRecordBytes = 1'024;  // that an outcome is kept with
constexpr const char* kPurgedOutcomeText = "the details were erased when the key was purged";

Seq confirmed_of(const std::vector<OwnThrough>& confirmed, Incarnation incarnation) {
  for (const OwnThrough& through : confirmed)
    if (through.incarnation == incarnation) return through.seq;
  return {};
}

Outcome without_large_values(Outcome outcome) {
  // Do not store a large record again for each write that lost to it. A retry gets the key's
  // current record instead.
  if (outcome.committed && (wire_size(outcome.key, *outcome.committed) > kRecordBytes ||
                            has_stubs({{outcome.key, outcome.committed}})))
    outcome.committed = nullptr;
  // A retry carries the returned value again, so an empty one is enough to mark it.
  if (outcome.returned) outcome.returned = Register{};
  return outcome;
}

}  // namespace

void Writers::restore(const WriterRow& row) {
  Line& line = lines_[row.agent][row.incarnation];
  line.through = row.through;
  line.beyond_heard = row.beyond_heard;
  line.used_wall_millis = row.used_wall_millis;
  line.refused = RefusedWrites(row.refused);
  line.retired = row.retired;
  line.last_refused = row.last_refused;
  auto& by_use = is_client_agent(row.agent) ? clients_by_use_ : members_by_use_;
  by_use.insert({line.used_wall_millis, {row.agent, row.incarnation}});
  ++rows_count_;
}

void Writers::restore(const OutcomeRow& row) {
  const auto lines = lines_.find(row.agent);
  if (lines == lines_.end() || row.outcomes.empty()) return;
  const auto found = lines->second.find(row.incarnation);
  if (found == lines->second.end()) return;
  Line& line = found->second;
  if (line.outcomes.empty()) line.first = row.seq;
  // A store that is whole holds no gap; of one that isn't, what follows the gap is not believed.
  if (row.seq.value() != line.first.value() + line.outcomes.size()) return;
  for (const Outcome& outcome : row.outcomes) line.outcomes.push(outcome);
  line.stored.push_back({row.seq, Seq(row.seq.value() + row.outcomes.size() - 1)});
}

void Writers::came(const AgentId& agent) {
  here_.insert(agent);
  member_rows_max_ = std::max(member_rows_max_, (kRetiredLines + 2) * here_.size());
  count_out(agent);
}

void Writers::went(const AgentId& agent, std::int64_t wall_millis) {
  // In memory only: after a restart all have time to come back.
  if (const auto lines = lines_.find(agent); here_.erase(agent) > 0 && lines != lines_.end())
    for (auto& [incarnation, line] : lines->second) used_now(agent, incarnation, line, wall_millis);
  count_in(agent);
}

// Safety: while its agent is not there no line changes, so what is counted in is found again.
void Writers::count_in(const AgentId& agent) {
  const auto lines = lines_.find(agent);
  if (lines == lines_.end() || is_client_agent(agent)) return;
  std::size_t bytes = 0;
  for (const auto& [incarnation, line] : lines->second) bytes += line.outcomes.final_bytes();
  if (bytes > 0 && untold_.try_emplace(absence_of(agent, lines->second), bytes).second)
    untold_bytes_ += bytes;
}

void Writers::count_out(const AgentId& agent) {
  const auto lines = lines_.find(agent);
  if (lines == lines_.end()) return;
  const auto untold = untold_.find(absence_of(agent, lines->second));
  if (untold == untold_.end()) return;
  untold_bytes_ -= untold->second;
  untold_.erase(untold);
}

Writers::Absence Writers::absence_of(const AgentId& agent, const Lines& lines) {
  std::int64_t used = 0;
  for (const auto& [incarnation, line] : lines) used = std::max(used, line.used_wall_millis);
  return {used, agent};
}

std::optional<Outcome> Writers::Line::outcome_of(Seq seq) const {
  if (outcomes.empty() || seq.value() >= first.value() + outcomes.size()) return std::nullopt;
  Outcome outcome = outcomes.at(seq < first ? 0 : seq.value() - first.value());
  if (seq < first && outcome.final()) return std::nullopt;
  return outcome;
}

const Writers::Line* Writers::find(const AgentId& agent, Incarnation incarnation) const {
  const auto lines = lines_.find(agent);
  if (lines == lines_.end()) return nullptr;
  const auto line = lines->second.find(incarnation);
  return line == lines->second.end() ? nullptr : &line->second;
}

Writers::Answer Writers::turn_of(const AgentId& agent, Incarnation incarnation, Seq seq,
                                 Seq confirmed, Revision heard, const SwarmRow& marks) const {
  const Line* line = find(agent, incarnation);
  if (line == nullptr) {
    // A writer that has results was forgotten; one that has none may be new.
    if (confirmed) return {Turn::kForgotten, {}, nullptr};
    const Revision mark = is_client_agent(agent) ? marks.clients_mark : marks.members_mark;
    if (heard < mark) return {Turn::kUnknown, {}, nullptr};
    const auto lines = lines_.find(agent);
    if (lines != lines_.end())
      if (const auto retired = retired_of(lines->second);
          retired.size() >= kRetiredLines && heard.next() < retired.back().first)
        return {Turn::kUnknown, {}, nullptr};
    // Bound: of rows. A beat of an agent that is well tells which of them may go.
    if (lines != lines_.end() && lines->second.size() >= kLinesMax)
      return {Turn::kBeyond, {}, nullptr};
    if (seq != Seq(1)) return {Turn::kGap, Seq(1), nullptr};
    return {Turn::kNext, {}, nullptr};
  }
  if (seq <= line->through) {
    const std::optional<Outcome> outcome = line->outcome_of(seq);
    if (!outcome && seq > confirmed && seq <= line->last_refused)
      return {Turn::kMaybeRefused, {}, nullptr};
    return {Turn::kRepeated, {}, outcome ? std::make_shared<const Outcome>(*outcome) : nullptr};
  }
  if (seq != line->through.next()) return {Turn::kGap, line->through.next(), nullptr};
  if (line->outcomes.size() >= limits::kWindow) return {Turn::kBeyond, {}, nullptr};
  return {Turn::kNext, {}, nullptr};
}

bool Writers::has_consumed(const AgentId& agent, const OwnThrough& write) const {
  const Line* const line = find(agent, write.incarnation);
  return line != nullptr && write.seq <= line->through;
}

void Writers::consume(const AgentId& agent, Incarnation incarnation, Seq seq,
                      const Outcome& outcome, Revision heard, std::int64_t wall_millis) {
  Lines& lines = lines_[agent];
  const auto [slot, fresh] = lines.try_emplace(incarnation);
  Line& line = slot->second;
  WAGGLE_CHECK(seq == line.through.next(), "a seq was consumed out of order");
  if (fresh) ++rows_count_;
  if (fresh || wall_millis - wall_millis % 60'000 != line.used_wall_millis)
    used_now(agent, incarnation, line, wall_millis);
  line.through = seq;
  line.retired = false;
  if (outcome.code != Code::kCommitted && outcome.code != Code::kParked && !is_client_agent(agent))
    line.last_refused = seq;
  if (outcome.changed || outcome.code == Code::kParked)
    line.beyond_heard = std::max(line.beyond_heard, heard.next());
  if (line.outcomes.empty()) line.first = seq;
  if (outcome.committed || outcome.returned)
    line.outcomes.push(without_large_values(outcome));
  else
    line.outcomes.push(outcome);
  ++line.unstored;
  if (!std::exchange(line.advanced, true)) advanced_.emplace_back(agent, incarnation);
}

void Writers::refused(const AgentId& agent, const Mutation& mutation) {
  lines_.at(agent).at(mutation.incarnation).refused.add(mutation);
}

bool Writers::has_refusals(const AgentId& agent, Incarnation incarnation) const {
  const Line* const line = find(agent, incarnation);
  return line != nullptr && !line->refused.all().empty();
}

// An agent has rebuilt its queue before it sends anything of its next incarnation.
bool Writers::must_postpone(const AgentId& agent, const Mutation& mutation, Seq confirmed) const {
  if (!RefusedWrites::can_affect(mutation)) return false;
  const Line* const line = find(agent, mutation.incarnation);
  return line != nullptr && line->refused.must_postpone(mutation, confirmed);
}

void Writers::confirm(const AgentId& agent, const std::vector<OwnThrough>& confirmed,
                      std::vector<Row>& rows) {
  const auto lines = lines_.find(agent);
  if (lines == lines_.end()) return;
  for (auto& [incarnation, line] : lines->second) {
    const Seq through = confirmed_of(confirmed, incarnation);
    if (line.first <= through) {
      const std::size_t count =
          std::min<std::uint64_t>(line.outcomes.size(), through.value() - line.first.value() + 1);
      line.outcomes.pop(count);
      line.first = Seq(line.first.value() + count);
    }
    line.unstored = std::min(line.unstored, line.outcomes.size());
    line.refused.confirm(through);
    // A row goes when all of it is confirmed. Until then a restart may tell an outcome once more.
    for (; !line.stored.empty() && line.stored.front().last <= through; line.stored.pop_front())
      rows.emplace_back(OutcomeRow{swarm_, agent, incarnation, line.stored.front().first, {}});
  }
}

void Writers::touch(const AgentId& agent, std::int64_t wall_millis, std::vector<Row>& rows) {
  const auto lines = lines_.find(agent);
  if (lines == lines_.end()) return;
  for (auto& [incarnation, line] : lines->second) {
    if (wall_millis - line.used_wall_millis < kTouchMillis) continue;
    used_now(agent, incarnation, line, wall_millis);
    rows.emplace_back(row_of(agent, incarnation, line));
  }
}

// To the minute: the order of forgetting needs no more, and the index stays still.
void Writers::used_now(const AgentId& agent, Incarnation incarnation, Line& line,
                       std::int64_t wall_millis) {
  const std::int64_t used = wall_millis - wall_millis % 60'000;
  auto& by_use = is_client_agent(agent) ? clients_by_use_ : members_by_use_;
  by_use.erase({line.used_wall_millis, {agent, incarnation}});
  line.used_wall_millis = used;
  by_use.insert({used, {agent, incarnation}});
}

WriterRow Writers::row_of(const AgentId& agent, Incarnation incarnation, const Line& line) const {
  return {swarm_,
          agent,
          incarnation,
          line.through,
          line.beyond_heard,
          line.used_wall_millis,
          false,
          line.refused.all(),
          line.retired,
          line.last_refused};
}

void Writers::erase(const AgentId& agent, Incarnation incarnation, std::vector<Row>& rows) {
  const auto lines = lines_.find(agent);
  const auto line = lines->second.find(incarnation);
  auto& by_use = is_client_agent(agent) ? clients_by_use_ : members_by_use_;
  by_use.erase({line->second.used_wall_millis, {agent, incarnation}});
  WriterRow row = row_of(agent, incarnation, line->second);
  row.gone = true;
  rows.emplace_back(std::move(row));
  if (line->second.advanced) std::erase(advanced_, std::pair(agent, incarnation));
  lines->second.erase(line);
  if (lines->second.empty()) lines_.erase(lines);
  --rows_count_;
}

std::vector<std::pair<Revision, Incarnation>> Writers::retired_of(const Lines& lines) {
  std::vector<std::pair<Revision, Incarnation>> retired;
  for (const auto& [incarnation, line] : lines)
    if (line.retired) retired.emplace_back(line.beyond_heard, incarnation);
  std::ranges::sort(retired, std::greater());
  return retired;
}

std::vector<Incarnation> Writers::retire_others(const AgentId& agent,
                                                const std::vector<Incarnation>& kept,
                                                std::vector<Row>& rows, bool has_directory) {
  std::vector<Incarnation> others;
  const auto lines = lines_.find(agent);
  if (lines == lines_.end()) return others;
  for (const auto& [incarnation, line] : lines->second)
    if (!line.retired && std::ranges::count(kept, incarnation) == 0) others.push_back(incarnation);
  for (const Incarnation incarnation : others) {
    if (!has_directory) {
      erase(agent, incarnation, rows);
      continue;
    }
    Line& line = lines->second.at(incarnation);
    confirm(agent, {{incarnation, line.through}}, rows);
    line.refused = {};
    line.retired = true;
    rows.emplace_back(row_of(agent, incarnation, line));
  }
  if (!has_directory || others.empty()) return others;
  const auto retired = retired_of(lines->second);
  for (std::size_t i = kRetiredLines; i < retired.size(); ++i)
    if (i >= kRetiredLinesMax || retired[i].first < retired[kRetiredLines - 1].first)
      erase(agent, retired[i].second, rows);
  return others;
}

bool Writers::forget_old(std::int64_t wall_millis, bool members, SwarmRow& swarm_row,
                         std::vector<Row>& rows) {
  bool raised = false;
  const auto sweep = [&](auto& by_use, std::int64_t keep_millis, std::size_t keep_rows,
                         Revision& mark) {
    for (std::size_t n = 0; !by_use.empty() && n < kWritersDroppedAtOnce; ++n) {
      const auto [used, who] = *by_use.begin();
      const bool old = used + keep_millis <= wall_millis && n < kWritersForgottenAtOnce;
      if (!old && by_use.size() <= keep_rows) return;
      Line& line = lines_[who.first][who.second];
      if (here_.contains(who.first)) {
        if (n >= kWritersForgottenAtOnce) return;
        used_now(who.first, who.second, line, wall_millis);
        rows.emplace_back(row_of(who.first, who.second, line));
        continue;
      }
      if (const Revision beyond = std::min(line.beyond_heard, swarm_row.head);
          beyond > mark && !line.retired) {
        mark = beyond;
        raised = true;
      }
      count_out(who.first);
      erase(who.first, who.second, rows);
      count_in(who.first);
    }
  };
  sweep(clients_by_use_, kClientRowMillis, limits::kClientRows, swarm_row.clients_mark);
  if (members) sweep(members_by_use_, kMemberRowMillis, member_rows_max_, swarm_row.members_mark);
  return raised;
}

std::size_t Writers::forget_outcomes(std::vector<Row>& rows) {
  std::size_t forgotten = 0;
  for (std::size_t n = 0; untold_bytes_ > untold_bytes_max_ && n < kWritersForgottenAtOnce; ++n) {
    const auto longest = untold_.begin();
    const AgentId& agent = longest->first.second;
    for (auto& [incarnation, line] : lines_.at(agent))
      if (line.outcomes.final_bytes() > 0)
        forgotten += mark_forgotten(agent, incarnation, line, rows);
    untold_bytes_ -= longest->second;
    untold_.erase(longest);
  }
  return forgotten;
}

// Safety: an answer without outcome says that it was confirmed, which counts as done. Here nobody
// knows who was told what, so its writer is told to give up.
std::size_t Writers::mark_forgotten(const AgentId& agent, Incarnation incarnation, Line& line,
                                    std::vector<Row>& rows) {
  for (const Line::StoredRow& stored : line.stored)
    rows.emplace_back(OutcomeRow{swarm_, agent, incarnation, stored.first, {}});
  Outcome mark;
  mark.code = Code::kStale;
  mark.reason = Reason::kWriterForgotten;
  mark.revision = line.outcomes.at(line.outcomes.size() - 1).revision;
  mark.text = "the results of this writer's last writes are no longer stored";
  const std::size_t forgotten = line.outcomes.size();
  line.first = line.through;
  line.outcomes = {};
  line.outcomes.push(mark);
  line.unstored = 0;
  line.stored = {{line.first, line.first}};
  rows.emplace_back(OutcomeRow{swarm_, agent, incarnation, line.first, {std::move(mark)}});
  return forgotten;
}

void Writers::erase_values(const Key& key, std::vector<Row>& rows) {
  for (const auto* by_use : {&clients_by_use_, &members_by_use_})
    for (const auto& [used, writer] : *by_use) erase_values(key, writer.first, writer.second, rows);
}

void Writers::erase_values(const Key& key, const AgentId& agent, Incarnation incarnation,
                           std::vector<Row>& rows) {
  Line& line = lines_.at(agent).at(incarnation);
  std::set<Seq> changed;
  for (const std::size_t index : line.outcomes.erase_details(key, kPurgedOutcomeText))
    changed.insert(Seq(line.first.value() + index));
  for (Line::StoredRow& stored : line.stored) {
    const auto next_changed = changed.lower_bound(stored.first);
    if (stored.first < line.first) {
      // The row also holds confirmed outcomes, whose keys are no longer known.
      rows.emplace_back(OutcomeRow{swarm_, agent, incarnation, stored.first, {}});
      stored.first = line.first;
    } else if (next_changed == changed.end() || *next_changed > stored.last) {
      continue;
    }
    OutcomeRow row{swarm_, agent, incarnation, stored.first, {}};
    for (Seq seq = stored.first; seq <= stored.last; seq = seq.next())
      row.outcomes.push_back(*line.outcome_of(seq));
    rows.emplace_back(std::move(row));
  }
}

std::vector<Applied> Writers::take_advanced(std::vector<Row>& rows, bool as_runs) {
  std::vector<Applied> applied;
  applied.reserve(advanced_.size());
  for (const auto& [agent, incarnation] : advanced_) {
    Line& line = lines_[agent][incarnation];
    line.advanced = false;
    applied.push_back({agent, incarnation, line.through});
    while (line.unstored > 0) {
      const std::size_t at = line.outcomes.size() - line.unstored;
      OutcomeRow row{swarm_, agent, incarnation, Seq(line.first.value() + at), {}};
      const std::size_t count = line.outcomes.copy_runs(at, kOutcomeRowBytes, row);
      if (!as_runs) row.outcomes = expand_runs(row.outcomes, std::exchange(row.followers, {}));
      line.unstored -= count;
      line.stored.push_back({row.seq, Seq(row.seq.value() + count - 1)});
      rows.emplace_back(std::move(row));
    }
    rows.emplace_back(row_of(agent, incarnation, line));
  }
  advanced_.clear();
  return applied;
}

std::vector<OwnThrough> Writers::through(const AgentId& agent) const {
  std::vector<OwnThrough> through;
  const auto lines = lines_.find(agent);
  if (lines == lines_.end()) return through;
  for (const auto& [incarnation, line] : lines->second)
    through.push_back({incarnation, line.through});
  return through;
}

std::vector<MutationResult> Writers::unconfirmed(const AgentId& agent, std::size_t most) const {
  std::vector<MutationResult> results;
  std::size_t bytes = 0;
  const auto lines = lines_.find(agent);
  if (lines == lines_.end()) return results;
  for (const auto& [incarnation, line] : lines->second)
    for (std::size_t i = 0; i < line.outcomes.size(); ++i) {
      if (results.size() >= most || bytes > limits::kResultBytes) return results;
      results.push_back({incarnation, Seq(line.first.value() + i), line.outcomes.at(i)});
      bytes += wire_size(results.back().outcome);
    }
  return results;
}

}  // namespace waggle
