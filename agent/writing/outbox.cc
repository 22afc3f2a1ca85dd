#include "agent/writing/outbox.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/limits.h"
#include "features/tasks/task.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/keys/work_keys.h"

namespace waggle {
namespace {

// Of earlier processes; beside them the present one and the process's first are named.
constexpr std::size_t kIncarnationsListed = limits::kOwnThrough - 2;

bool is_conditional(const Mutation& mutation) {
  return std::any_of(mutation.entries.begin(), mutation.entries.end(), [](const Entry& entry) {
    return is_one_of<ExpectVersion, ExpectMine>(entry.expect) || !entry.dependencies.empty();
  });
}

bool is_mark(const Mutation& mutation) {
  return mutation.was_lost() && finishes_work(mutation);
}

std::size_t bytes_of(const Pending& pending) {
  return wire_size(pending.mutation) + pending.intent.patch.size();
}

}  // namespace

bool finishes_work(const Mutation& write) {
  const Entry& entry = write.entries.front();
  if (is_mail_key(entry.key.value())) return std::holds_alternative<SetRemoveOp>(entry.op);
  const TaskWrite kind = task_write_of(entry);
  return kind == TaskWrite::kDone ? static_cast<bool>(write.fence)
                                  : amends_task(kind) && kind != TaskWrite::kBudget;
}

void Outbox::restore(const OutboxRow& row) {
  if (!row.mutation) return;
  Line& line = lines_[row.incarnation];
  line.order = row.order;
  line.resends = row.mutation->resends.has_value();
  if (!line.confirmed && !line.last) line.confirmed = Seq(row.seq.value() - 1);
  // What is missing in between was answered before.
  if (line.last)
    for (Seq seq = line.last.next(); seq < row.seq; seq = seq.next()) mark_answered(line, seq);
  line.last = std::max(line.last, row.seq);
  next_order_ = std::max(next_order_, row.order + 1);
  Pending pending;
  pending.mutation = *row.mutation;
  pending.intent = row.intent;
  pending.has_context = row.mutation->context.epoch || row.mutation->context.seen;
  // Whether it was sent is not stored: it may have been.
  pending.sent = true;
  pending.conditional = is_conditional(pending.mutation);
  const Place place{row.order, row.seq};
  pending.bytes = bytes_of(pending);
  bytes_ += pending.bytes;
  if (line.resends) ++resends_;
  if (row.decided_at) decide(place, pending, row.decided_at);
  if (row.acknowledged) {
    pending.answered = pending.committed = true;
    mark_answered(line, row.seq);
    kept_rows_.emplace(row.decided_at, OutboxRow{row.incarnation, row.seq, row.order, {}});
  } else {
    unanswered_.insert(place);
    ++line.unanswered;
    if (is_mark(pending.mutation)) ++marks_;
  }
  index(*pending_.emplace(place, std::move(pending)).first);
}

Outbox::Writes::iterator Outbox::erase(Writes::iterator write) {
  bytes_ -= write->second.bytes;
  if (write->second.mutation.resends) --resends_;
  return pending_.erase(write);
}

void Outbox::begin() {
  lines_[incarnation_].order = next_order_++;
}

void Outbox::invalidate(const Place& place, const Pending& pending) const {
  for (const Entry& entry : pending.mutation.entries)
    if (const auto found = by_key_.find(entry.key); found != by_key_.end())
      for (auto& [type, kept] : found->second.summaries)
        if (kept.writes > 0 && place <= found->second.writes[kept.writes - 1]->first)
          kept.writes = 0;
}

void Outbox::index(const Writes::value_type& write) {
  if (write.second.mutation.resends) return;
  invalidate(write.first, write.second);
  for (const Entry& entry : write.second.mutation.entries) {
    auto& writes = by_key_[entry.key].writes;
    const auto at = std::ranges::lower_bound(writes, write.first, {}, &Writes::value_type::first);
    if (at != writes.end() && *at == &write) continue;
    writes.insert(at, &write);
    if (is_removal(entry.op)) ++removals_[entry.key];
  }
}

void Outbox::unindex(const Writes::value_type& write) {
  invalidate(write.first, write.second);
  for (const Entry& entry : write.second.mutation.entries) {
    const auto found = by_key_.find(entry.key);
    if (found == by_key_.end()) continue;
    auto& writes = found->second.writes;
    const auto at = std::ranges::lower_bound(writes, write.first, {}, &Writes::value_type::first);
    if (at == writes.end() || *at != &write) continue;
    writes.erase(at);
    if (is_removal(entry.op) && --removals_.at(entry.key) == 0) removals_.erase(entry.key);
    if (writes.empty()) by_key_.erase(found);
  }
}

Pending& Outbox::add(Mutation mutation, RequestId request, bool has_context, std::vector<Row>& rows,
                     Intent intent) {
  Line& line = lines_[incarnation_];
  line.last = line.last.next();
  line.resends = mutation.resends.has_value();
  if (line.resends) ++resends_;
  if (is_mark(mutation)) ++marks_;
  mutation.incarnation = incarnation_;
  mutation.seq = line.last;
  const Place place{line.order, line.last};
  Pending pending;
  pending.conditional = is_conditional(mutation);
  pending.mutation = std::move(mutation);
  pending.request = request;
  pending.has_context = has_context;
  pending.intent = std::move(intent);
  pending.bytes = bytes_of(pending);
  bytes_ += pending.bytes;
  unanswered_.insert(unanswered_.end(), place);
  ++line.unanswered;
  Writes::value_type& added = *pending_.emplace_hint(pending_.end(), place, std::move(pending));
  index(added);
  store_again(added.second, rows);
  return added.second;
}

Pending* Outbox::find(Incarnation incarnation, Seq seq) {
  return const_cast<Pending*>(std::as_const(*this).find(incarnation, seq));
}

const Pending* Outbox::find(Incarnation incarnation, Seq seq) const {
  const auto line = lines_.find(incarnation);
  if (line == lines_.end()) return nullptr;
  const auto found = pending_.find({line->second.order, seq});
  return found == pending_.end() ? nullptr : &found->second;
}

void Outbox::mark_answered(Line& line, Seq seq) {
  line.ahead.insert(seq);
  while (!line.ahead.empty() && *line.ahead.begin() <= line.confirmed.next()) {
    line.confirmed = std::max(line.confirmed, *line.ahead.begin());
    line.ahead.erase(line.ahead.begin());
  }
}

bool Outbox::answer(Incarnation incarnation, Seq seq, Revision decided_at, bool committed,
                    std::vector<Row>& rows, bool keep_row) {
  Pending* pending = find(incarnation, seq);
  if (pending == nullptr || pending->answered) return false;
  Line& line = lines_[incarnation];
  if (is_mark(pending->mutation)) --marks_;
  pending->answered = true;
  newest_answered_ = std::max(newest_answered_, place_of(*pending));
  pending->committed = committed;
  // Another subscription may have named a later revision, which a refused write must not wait for.
  const Revision known = pending->decided_at.value_or(decided_at);
  decide({line.order, seq}, *pending, committed ? known : std::min(known, decided_at));
  unanswered_.erase({line.order, seq});
  --line.unanswered;
  mark_answered(line, seq);
  OutboxRow deletion{incarnation, seq, line.order, std::nullopt};
  if (keep_row) {
    store_again(*pending, rows);
    kept_rows_.emplace_hint(kept_rows_.end(), *pending->decided_at, std::move(deletion));
  } else {
    rows.emplace_back(std::move(deletion));
  }
  return true;
}

void Outbox::update_rows(Revision stored, std::vector<Row>& rows) {
  while (!kept_rows_.empty() && kept_rows_.begin()->first <= stored)
    rows.emplace_back(std::move(kept_rows_.extract(kept_rows_.begin()).mapped()));
  for (const Place& place : newly_reflected_)
    if (unanswered_.contains(place)) store_again(pending_.at(place), rows);
  newly_reflected_.clear();
}

void Outbox::decide(const Place& place, Pending& pending, Revision at) {
  if (pending.decided_at) decided_.erase({*pending.decided_at, place});
  pending.decided_at = at;
  invalidate(place, pending);
  decided_.insert(decided_.end(), {at, place});
}

void Outbox::reflected(Incarnation incarnation, Seq through, Revision at) {
  const auto line = lines_.find(incarnation);
  if (line == lines_.end()) return;
  for (auto p = pending_.lower_bound({line->second.order, Seq(0)});
       p != pending_.end() && p->first.order == line->second.order && p->first.seq <= through;
       ++p) {
    if (p->second.decided_at && at >= *p->second.decided_at) continue;
    decide(p->first, p->second, at);
    if (stores_rows_ && !p->second.answered) newly_reflected_.push_back(p->first);
  }
}

void Outbox::drop_reflected(Revision cursor) {
  while (!decided_.empty() && decided_.begin()->first <= cursor) {
    const auto p = pending_.find(decided_.begin()->second);
    decided_.erase(decided_.begin());
    unindex(*p);
    // One that is not answered is reflected: only its result is awaited, which decides it again.
    if (p->second.answered)
      erase(p);
    else if (!p->second.mutation.resends)
      left_view_ = std::max(left_view_, p->first);
  }
}

void Outbox::drop_reflected_if(const std::function<bool(const Key&, Revision)>& reached) {
  std::erase_if(decided_, [&](const auto& decision) {
    const auto write = pending_.find(decision.second);
    for (const Entry& entry : write->second.mutation.entries)
      if (!reached(entry.key, decision.first)) return false;
    unindex(*write);
    if (write->second.answered)
      erase(write);
    else if (!write->second.mutation.resends)
      left_view_ = std::max(left_view_, write->first);
    return true;
  });
}

void Outbox::limit_decisions(Revision head) {
  for (auto& [place, pending] : pending_)
    if (pending.answered && pending.decided_at > head) decide(place, pending, head);
  while (!kept_rows_.empty() && kept_rows_.rbegin()->first > head) {
    auto row = kept_rows_.extract(std::prev(kept_rows_.end()));
    row.key() = head;
    kept_rows_.insert(std::move(row));
  }
}

void Outbox::forget_decisions(std::vector<Row>& rows) {
  for (auto& [at, deletion] : std::exchange(kept_rows_, {})) rows.emplace_back(std::move(deletion));
  decided_.clear();
  left_view_ = {};
  for (auto p = pending_.begin(); p != pending_.end();) {
    if (!p->second.answered) {
      if (p->second.decided_at) {
        p->second.decided_at.reset();
        index(*p);
        store_again(p->second, rows);
      }
      ++p;
      continue;
    }
    unindex(*p);
    p = erase(p);
  }
}

std::vector<OwnThrough> Outbox::confirmed() const {
  std::vector<OwnThrough> confirmed;
  for (const Incarnation incarnation : incarnations())
    if (const Seq through = lines_.at(incarnation).confirmed)
      confirmed.push_back({incarnation, through});
  return confirmed;
}

std::vector<OwnThrough> Outbox::own_through() const {
  std::vector<OwnThrough> through;
  for (const auto& [incarnation, line] : lines_) {
    const auto next = pending_.lower_bound({line.order + 1, Seq(0)});
    if (next == pending_.begin() || line.resends) continue;
    const auto& newest = std::prev(next)->first;
    if (newest.order == line.order) through.push_back({incarnation, newest.seq});
  }
  if (through.size() > limits::kOwnThrough) through.resize(limits::kOwnThrough);
  return through;
}

std::vector<OwnThrough> Outbox::all_own() const {
  std::vector<OwnThrough> through;
  for (const auto& [incarnation, line] : lines_)
    if (line.last && !line.resends) through.push_back({incarnation, line.last});
  if (through.size() <= limits::kOwnThrough) return through;
  std::ranges::sort(through, std::greater(),
                    [this](const OwnThrough& own) { return lines_.at(own.incarnation).order; });
  through.resize(limits::kOwnThrough);
  return through;
}

std::vector<Incarnation> Outbox::incarnations() const {
  std::map<std::uint64_t, Incarnation> waiting;
  for (const auto& [incarnation, line] : lines_)
    if (incarnation != incarnation_ && line.unanswered > 0)
      waiting.emplace(line.order, incarnation);
  std::vector<Incarnation> listed;
  for (const auto& [order, incarnation] : waiting) {
    // Safety: they drain in order, so the coordinator has never seen the later ones.
    if (listed.size() == kIncarnationsListed) break;
    listed.push_back(incarnation);
  }
  listed.push_back(incarnation_);
  return listed;
}

const Pending* Outbox::first_unanswered() const {
  return unanswered_.empty() ? nullptr : &pending_.at(*unanswered_.begin());
}

std::size_t Outbox::awaited_outcomes() const {
  return static_cast<std::size_t>(std::ranges::count_if(
      unanswered_, [this](const Place& place) { return !pending_.at(place).intent.superseded; }));
}

const Pending* Outbox::last_unanswered(const std::function<bool(const Pending&)>& wanted) const {
  for (auto p = pending_.rbegin(); p != pending_.rend(); ++p)
    if (!p->second.answered && wanted(p->second)) return &p->second;
  return nullptr;
}

std::vector<Pending*> Outbox::to_send(const Place& after, std::size_t most, std::size_t bytes_max) {
  std::vector<Pending*> chosen;
  const Pending* first = first_unanswered();
  if (first == nullptr) return chosen;
  const std::uint64_t order = lines_.at(first->mutation.incarnation).order;
  Place from = after;
  if (from.order != order) from = {order, Seq(0)};
  std::size_t bytes = 0;
  for (auto p = pending_.upper_bound(from); p != pending_.end() && p->first.order == order; ++p) {
    Pending& pending = p->second;
    if (!pending.has_context || pending.awaits_claim) break;
    if (pending.answered) continue;
    const std::size_t size = wire_size(pending.mutation);
    if (chosen.size() >= most || (!chosen.empty() && bytes + size > bytes_max)) break;
    bytes += size;
    chosen.push_back(&pending);
  }
  return chosen;
}

std::size_t Outbox::bytes_between(const Place& after, const Place& last) const {
  std::size_t bytes = 0;
  for (auto p = pending_.upper_bound(after); p != pending_.end() && p->first <= last; ++p)
    if (!p->second.answered) bytes += p->second.bytes;
  return bytes;
}

Outbox::Place Outbox::place_of(const Pending& pending) const {
  return {lines_.at(pending.mutation.incarnation).order, pending.mutation.seq};
}

Outbox::Place Outbox::before(Incarnation incarnation, Seq seq) const {
  const auto line = lines_.find(incarnation);
  if (line == lines_.end() || !seq) return {};
  return {line->second.order, Seq(seq.value() - 1)};
}

std::vector<Pending*> Outbox::writes_of(const Key& key) {
  std::vector<Pending*> writes;
  if (const auto found = by_key_.find(key); found != by_key_.end())
    for (const Writes::value_type* write : found->second.writes)
      writes.push_back(const_cast<Pending*>(&write->second));
  const auto place = [this](const Pending* write) { return place_of(*write); };
  for (auto p = unanswered_.begin(); p != unanswered_.end() && *p <= left_view_; ++p) {
    Pending& write = pending_.at(*p);
    if (std::ranges::count(write.mutation.entries, key, &Entry::key) == 0) continue;
    const auto at = std::ranges::lower_bound(writes, *p, {}, place);
    if (at == writes.end() || *at != &write) writes.insert(at, &write);
  }
  return writes;
}

const Pending* Outbox::in_doubt(const Key& key) const {
  if (by_key_.contains(key)) return nullptr;
  // Outcomes can arrive out of order, and an answered write to the key may be gone already.
  for (auto p = unanswered_.upper_bound(left_view_);
       p != unanswered_.begin() && *--p > newest_answered_;)
    if (const Pending& write = pending_.at(*p); write.entry_of(key) != nullptr) return &write;
  return nullptr;
}

OwnThrough Outbox::left_view() const {
  if (unanswered_.empty() || *unanswered_.begin() > left_view_) return {};
  return {first_unanswered()->mutation.incarnation, left_view_.seq};
}

Seq Outbox::last() const {
  const auto line = lines_.find(incarnation_);
  return line == lines_.end() ? Seq() : line->second.last;
}

std::set<Key> Outbox::overlaid_keys() const {
  std::set<Key> keys;
  for (const auto& [key, writes] : by_key_) keys.insert(keys.end(), key);
  return keys;
}

void Outbox::for_each(const std::function<void(Pending&)>& visit) {
  for (auto& [place, pending] : pending_) {
    visit(pending);
    invalidate(place, pending);
  }
}

void Outbox::store_again(const Pending& pending, std::vector<Row>& rows) const {
  invalidate(place_of(pending), pending);
  if (!stores_rows_) return;
  const Line& line = lines_.at(pending.mutation.incarnation);
  rows.emplace_back(OutboxRow{pending.mutation.incarnation, pending.mutation.seq, line.order,
                              pending.mutation, pending.decided_at.value_or(Revision()),
                              pending.answered, pending.intent});
}

void Outbox::rewrite(Pending& pending, std::vector<Row>& rows) {
  pending.conditional = is_conditional(pending.mutation);
  bytes_ -= std::exchange(pending.bytes, bytes_of(pending));
  bytes_ += pending.bytes;
  store_again(pending, rows);
}

void Outbox::renumber(Incarnation fresh, const std::function<bool(const Pending&)>& chosen,
                      std::vector<Row>& rows) {
  std::vector<std::pair<Place, Pending>> moved;
  for (auto p = pending_.begin(); p != pending_.end();) {
    if (p->second.answered || !chosen(p->second)) {
      ++p;
      continue;
    }
    const Mutation& mutation = p->second.mutation;
    unindex(*p);
    rows.emplace_back(OutboxRow{mutation.incarnation, mutation.seq, p->first.order, std::nullopt});
    // For the old incarnation it counts as answered: nothing of it is awaited there any more.
    Line& old = lines_[mutation.incarnation];
    mark_answered(old, mutation.seq);
    --old.unanswered;
    if (p->second.decided_at) decided_.erase({*p->second.decided_at, p->first});
    unanswered_.erase(p->first);
    moved.emplace_back(p->first, std::move(p->second));
    p = pending_.erase(p);  // its bytes stay counted
  }
  incarnation_ = fresh;
  Line& line = lines_[fresh];
  line.order = next_order_++;
  line.unanswered = moved.size();
  std::map<std::pair<Incarnation, Seq>, Seq> renamed;
  for (auto& [place, pending] : moved) {
    Mutation& mutation = pending.mutation;
    const Incarnation old = mutation.incarnation;
    line.resends = mutation.resends.has_value();
    line.last = line.last.next();
    renamed[{old, mutation.seq}] = line.last;
    for (Entry& entry : mutation.entries) {
      const auto put = renamed.find({old, entry.base.own_put()});
      if (auto* overwrite = std::get_if<BaseDetails::Overwrite>(&entry.base.subject))
        overwrite->own_put = put != renamed.end() ? put->second : Seq();
      auto* mine = std::get_if<ExpectMine>(&entry.expect);
      if (mine == nullptr) continue;
      const auto now = renamed.find({old, mine->seq});
      if (now != renamed.end()) {
        mine->seq = now->second;
      } else {
        // What it builds on belongs to a history that is gone: it can't hold any more.
        entry.expect = ExpectVersion{Revision(limits::kNumberMax)};
      }
    }
    Seq first_unknown = line.last;
    for (const OwnThrough& own : mutation.context.own_through) {
      const auto next = renamed.upper_bound({own.incarnation, own.seq});
      if (next != renamed.end() && next->first.first == own.incarnation)
        first_unknown = std::min(first_unknown, next->second);
    }
    if (first_unknown > Seq(1) && mutation.context.own_through.size() < limits::kOwnThrough)
      mutation.context.own_through.push_back({fresh, Seq(first_unknown.value() - 1)});
    pending.intent.queued_as = pending.first_number();
    mutation.incarnation = fresh;
    mutation.seq = line.last;
    pending.sent = false;
    pending.decided_at.reset();
    const Place now{line.order, line.last};
    unanswered_.insert(now);
    const Writes::value_type& placed = *pending_.emplace(now, std::move(pending)).first;
    index(placed);
    store_again(placed.second, rows);
  }
}

}  // namespace waggle
