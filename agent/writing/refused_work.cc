#include "agent/writing/refused_work.h"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/writes/time_to_live.h"
#include "resolver/returned_value.h"

namespace waggle {

void layout(Fields& fields, KeptRefusal& write) {
  Outcome& outcome = write.settled.outcome;
  fields.number(write.number, limits::kNumberMax);
  fields.fixed(write.settled.incarnation);
  fields.number(write.settled.seq);
  fields.number(outcome.revision);
  fields.byte(outcome.code);
  fields.byte(outcome.reason);
  fields.byte(outcome.conflict);
  fields.string(outcome.key);
  fields.string(outcome.text);
  fields.string(write.settled.returned_key);
  fields.list(write.operations, limits::kGroupEntries, [&](auto& operation) {
    fields.string(operation.first);
    fields.string(operation.second);
  });
  if (!fields.has_more(outcome.returned.has_value())) return;
  Register& returned = outcome.returned ? *outcome.returned : outcome.returned.emplace();
  fields.byte(returned.content);
  fields.rest(returned.bytes);
}

}  // namespace waggle

namespace waggle::agent_core {
namespace {

constexpr std::size_t kRefusalsMax = side_table(AuxTable::kRefusedWork).entries;
constexpr std::size_t kKeptRefusalBytes = side_table(AuxTable::kRefusedWork).bytes;
constexpr const char* kLastNumberRow = "0";
constexpr std::size_t kRecentRefusalBytes = std::size_t{4} << 20;

bool is_node_edit(const std::vector<Entry>& entries) {
  return entries.size() > 1 && tree::is_tree_key(entries.front().key) && has_dependencies(entries);
}

// A conditional edit is not parked, and the coordinator hands back at most one of its fields.
bool loses_node_fields(const std::vector<Entry>& entries, const Outcome& outcome) {
  const auto is_metadata = [](const Entry& one) {
    return tree::is_field(one.key, tree::Field::kMeta);
  };
  return outcome.code == Code::kConflict && is_node_edit(entries) &&
         (!outcome.returned || std::ranges::any_of(entries, is_metadata));
}

// True if the writer may have no other copy of what it wrote. The process that made a queued write
// may be gone, and the application never had the result of a patch.
bool must_hand_back(const Pending& write, const Outcome& outcome) {
  const std::vector<Entry>& entries = write.mutation.entries;
  const Key& first = entries.front().key;
  if (outcome.code == Code::kConflict)
    return !write.request || write.is_patch() || outcome.changed ||
           outcome.conflict == ConflictKind::kDependencyChanged || is_node_edit(entries) ||
           std::ranges::any_of(entries, is_edit, &Entry::op);
  if (outcome.code == Code::kUnknown) return !write.request;
  return (outcome.code == Code::kDenied || outcome.code == Code::kRejected) &&
         !(write.request && has_trait(first.value(), &Keyspace::holds_documents));
}

void hand_back(const std::vector<Entry>& entries, WriteSettled& settled) {
  Outcome& outcome = settled.outcome;
  // The outcome names only the dependency, or one field of the node.
  if (outcome.conflict == ConflictKind::kDependencyChanged || loses_node_fields(entries, outcome)) {
    ReturnedWrite returned = returned_by_key(entries);
    outcome.returned = std::move(returned.value);
    settled.returned_key = std::move(returned.key);
    return;
  }
  if (outcome.returned &&
      (outcome.code != Code::kConflict || entries.size() == 1 || settled.request))
    return;
  const Key& first = entries.front().key;
  const bool names_entry = std::ranges::count(entries, outcome.key, &Entry::key) > 0;
  outcome.returned = returned_value(entries, names_entry ? outcome.key : first);
  if (!names_entry && outcome.returned && outcome.returned->content == ContentType::kSealed)
    settled.returned_key = first;
}

std::size_t refusal_bytes(const KeptRefusal& write) {
  const Outcome& outcome = write.settled.outcome;
  std::size_t bytes = sizeof write + outcome.text.size();
  for (const auto& [key, verb] : write.operations) bytes += key.value().size() + 64;
  return bytes + (outcome.returned ? outcome.returned->bytes.size() : 0);
}

// As for a caller that is gone.
KeptRefusal shown_refusal(const Mutation& write, WriteSettled settled, bool is_patch) {
  KeptRefusal shown{.settled = std::move(settled)};
  shown.settled.request = {};
  shown.settled.outcome.committed = nullptr;
  hand_back(write.entries, shown.settled);
  for (const Entry& entry : write.entries)
    shown.operations.emplace_back(entry.key, is_patch ? "patch" : verb_of(entry.op));
  // Only one number is stored, so it is the one that the application knows.
  if (const OwnThrough first = std::exchange(shown.settled.queued_as, {}); first.seq) {
    shown.settled.incarnation = first.incarnation;
    shown.settled.seq = first.seq;
  }
  return shown;
}

KeptRefusal shown_loss(std::uint64_t number, const StoredWrite& write) {
  WriteSettled settled{{}, write.id.incarnation, write.id.seq, {}};
  Outcome& outcome = settled.outcome;
  outcome.code = Code::kStale;
  outcome.reason = Reason::kLost;
  outcome.revision = write.at.revision;
  outcome.text =
      write.obstacle == Obstacle::kNotRetained
          ? "this agent's writes between the restored backup and this revision are lost for good"
          : "this write was acknowledged, and then lost when the store was restored";
  KeptRefusal shown{.settled = settled};
  if (const std::optional<Mutation> mutation = write.mutation()) {
    outcome.key = mutation->entries.front().key;
    shown = shown_refusal(*mutation, std::move(settled), false);
  }
  shown.number = number;
  return shown;
}

// A signature covers the metadata, so a signed key gets its whole time again.
void shorten_ttls(Mutation& write, std::int64_t passed_millis) {
  for (Entry& entry : write.entries)
    if (const std::optional<std::int64_t> ttl = ttl_millis_of(entry.metadata);
        ttl && !entry.signature)
      entry.metadata[kTtlMetadata] =
          std::to_string(std::clamp<std::int64_t>(*ttl - passed_millis, 1, *ttl));
}

// Writes that are sent again together, under one incarnation.
class ResendBatch {
 public:
  // Returns false if the write needs earlier ones that the batch lacks.
  bool add(Mutation write, std::uint64_t predecessors) {
    std::uint64_t present = 0;
    for (const Entry& entry : write.entries) present += keys_[entry.key].writes;
    if (needs_predecessors(write) && present != predecessors) return false;
    for (Entry& entry : write.entries) {
      KeyWrites& key = keys_[entry.key];
      if (auto* mine = std::get_if<ExpectMine>(&entry.expect)) mine->seq = key.last;
      key = {key.writes + 1, Seq(writes_.size() + 1)};
    }
    writes_.push_back(std::move(write));
    return true;
  }
  [[nodiscard]] std::vector<Mutation> take() {
    keys_.clear();
    return std::exchange(writes_, {});
  }

 private:
  struct KeyWrites {
    std::uint64_t writes = 0;
    Seq last;
  };
  std::vector<Mutation> writes_;
  std::map<Key, KeyWrites> keys_;
};

}  // namespace

void hand_back_if_needed(const Pending& write, WriteSettled& settled) {
  if (must_hand_back(write, settled.outcome)) hand_back(write.mutation.entries, settled);
}

RefusedWork::RefusedWork(Step& step, const SessionLink& link, const Outbox& outbox,
                         Submitter& submitter)
    : step_(step),
      link_(link),
      outbox_(outbox),
      submitter_(submitter),
      refused_writes_(step, AuxTable::kResendable),
      lost_(step, AuxTable::kResendable) {
  if (!step.options().stored) return;
  step.add_filter(*this);
  step.tables().restore_bytes(AuxTable::kRefusedWork,
                              [this](const std::string& key, const std::string& row) {
                                if (key == kLastNumberRow) {
                                  last_number_ = parse_number<std::uint64_t>(row).value_or(0);
                                  return true;
                                }
                                Result<KeptRefusal> write = decode_fields<KeptRefusal>(row);
                                if (!write) return false;
                                refusal_bytes_ += refusal_bytes(*write);
                                const std::uint64_t number = write->number;
                                refusals_.emplace(number, *std::move(write));
                                return true;
                              });
  WriteTable::restore(step, AuxTable::kResendable, [this](std::uint64_t number, StoredWrite write) {
    WriteTable& table = write.at.revision ? lost_ : refused_writes_;
    table.load(number, std::move(write));
  });
}

// ---- keeping -----------------------------------------------------------------------------------

std::size_t RefusedWork::Recent::bytes() const {
  return refusal_bytes(shown) + write.packed.size();
}

bool RefusedWork::filter(Delivery& delivery) {
  const auto* settled = get_if<WriteSettled>(&delivery);
  if (settled == nullptr) return true;
  const Code code = settled->outcome.code;
  if (code == Code::kCommitted || code == Code::kDuplicate || code == Code::kParked) return true;
  const Pending* const pending = outbox_.find(settled->incarnation, settled->seq);
  if (pending == nullptr) return true;
  // The lost writes have room for all that one restore can bring, and the refusals do not.
  if (pending->mutation.was_lost() &&
      (2 * refusals_.size() >= kRefusalsMax ||
       2 * std::max(refusal_bytes_, refused_writes_.bytes()) >= kKeptRefusalBytes)) {
    StoredWrite write{.id = {settled->incarnation, settled->seq},
                      .at = *pending->mutation.resends,
                      .obstacle = Obstacle::kRefusedAgain};
    write.set(pending->mutation);
    keep_lost(std::move(write));
    return true;
  }
  Recent refusal{shown_refusal(pending->mutation, *settled, !pending->intent.patch.empty()),
                 for_resending(*pending, settled->outcome)};
  if (!settled->request) {
    keep(std::move(refusal));
    return true;
  }
  refusal.write.id = {settled->incarnation, settled->seq};
  recent_bytes_ += recent_.emplace_back(std::move(refusal)).bytes();
  for (; recent_bytes_ > kRecentRefusalBytes; recent_.pop_front())
    recent_bytes_ -= recent_.front().bytes();
  return true;
}

StoredWrite RefusedWork::for_resending(const Pending& write, const Outcome& outcome) const {
  if (outcome.changed || outcome.code == Code::kUnknown)
    return {.obstacle = Obstacle::kMayHaveApplied};
  if (outcome.reason == Reason::kExpired || outcome.reason == Reason::kStaleToken)
    return {.obstacle = Obstacle::kFinal};
  StoredWrite stored{.obstacle = own_obstacle(write.mutation)};
  if (stored.obstacle != Obstacle::kNone) return stored;
  if (needs_predecessors(write.mutation)) return {.obstacle = Obstacle::kPositions};
  Mutation mutation = write.mutation;
  stored.obstacle = rebase(mutation, {link_.epoch(), link_.shared_with(newest_base(mutation))});
  if (!mutation.resends) mutation.resends.emplace();
  stored.set(mutation);
  return stored;
}

std::uint64_t RefusedWork::next_number() {
  step_.tables().put(AuxTable::kRefusedWork, kLastNumberRow, std::to_string(++last_number_));
  return last_number_;
}

std::uint64_t RefusedWork::keep(Recent refusal) {
  const std::uint64_t number = refusal.shown.number = next_number();
  step_.tables().put(AuxTable::kRefusedWork, std::to_string(number), encode_fields(refusal.shown));
  refusal_bytes_ += refusal_bytes(refusal.shown);
  refusals_.emplace(number, std::move(refusal.shown));
  refused_writes_.put(number, std::move(refusal.write));
  while (refusals_.size() > kRefusalsMax ||
         std::max(refusal_bytes_, refused_writes_.bytes()) > kKeptRefusalBytes) {
    remove(refusals_.begin()->first);
    note_dropped();
  }
  return number;
}

void RefusedWork::keep_lost(StoredWrite write) {
  lost_.put(next_number(), std::move(write));
  while (lost_.bytes() > side_table(AuxTable::kResendable).bytes) {
    remove(lost_.all().begin()->first);
    note_dropped();
  }
}

void RefusedWork::note_dropped() {
  if (!step_.counters().contains("refused_writes_dropped"))
    step_.deliver(Alarm{"too many refused writes are kept, so the oldest are dropped"});
  step_.count("refused_writes_dropped");
}

void RefusedWork::remove(std::uint64_t number) {
  for (WriteTable* table : {&lost_, &refused_writes_})
    if (table->all().contains(number)) (void)table->take(number);
  if (const auto refusal = refusals_.extract(number)) {
    refusal_bytes_ -= refusal_bytes(refusal.mapped());
    step_.tables().erase(AuxTable::kRefusedWork, std::to_string(number));
  }
}

std::vector<StoredWrite> RefusedWork::change_history(
    const std::function<Revision(const Cursor&)>& shared) {
  std::vector<StoredWrite> returned;
  for (WriteTable* table : {&lost_, &refused_writes_}) {
    for (auto next = table->all().begin(); next != table->all().end();) {
      auto [number, write] = std::pair<std::uint64_t, StoredWrite>(*next++);
      if (write.at.epoch && shared(write.at) == write.at.revision) {
        returned.push_back(table->take(number));
        continue;
      }
      std::optional<Mutation> mutation = write.mutation();
      if (!mutation || write.obstacle != Obstacle::kNone) continue;
      const Cursor base = newest_base(*mutation);
      if (base.epoch == link_.epoch() && shared(base) == base.revision) continue;
      write.obstacle = rebase(*mutation, {link_.epoch(), shared(base)});
      if (shared(base) < base.revision && needs_predecessors(*mutation))
        write.obstacle = Obstacle::kPositions;
      write.set(*mutation);
      table->put(number, std::move(write));
    }
  }
  return returned;
}

// ---- commands ----------------------------------------------------------------------------------

KeptRefusal RefusedWork::describe(std::uint64_t number) const {
  const bool is_lost = lost_.all().contains(number);
  const WriteTable::Writes& writes = (is_lost ? lost_ : refused_writes_).all();
  const auto write = writes.find(number);
  KeptRefusal shown = is_lost ? shown_loss(number, write->second) : refusals_.at(number);
  shown.obstacle = to_text(write != writes.end() ? write->second.obstacle : Obstacle::kNotKept);
  return shown;
}

std::vector<KeptRefusal> RefusedWork::list() const {
  std::vector<KeptRefusal> all;
  all.reserve(refusals_.size() + lost_.all().size());
  for (const auto& [number, refusal] : refusals_) all.push_back(describe(number));
  for (const auto& [number, write] : lost_.all()) all.push_back(describe(number));
  std::ranges::sort(all, {}, &KeptRefusal::number);
  return all;
}

bool RefusedWork::on_command(const Command& command) {
  const auto* call = get_if<RefusedCommand>(&command);
  if (call == nullptr) return false;
  if (Result<std::vector<KeptRefusal>> writes = run(*call))
    step_.deliver(RefusedListed{call->request, *std::move(writes)});
  else
    step_.fail(call->request, std::move(writes.error()));
  return true;
}

Result<std::vector<KeptRefusal>> RefusedWork::run(const RefusedCommand& call) {
  const auto not_found = [] { return failed(Code::kNotFound, "there is no such refused write"); };
  if (call.keep.seq) {
    const auto refusal =
        std::ranges::find(recent_, call.keep, [](const Recent& one) { return one.write.id; });
    if (refusal == recent_.end()) return not_found();
    recent_bytes_ -= refusal_bytes(refusal->shown);
    const std::uint64_t number = keep(std::move(*refusal));
    recent_.erase(refusal);
    return std::vector{describe(number)};
  }
  if (Status allowed = link_.check_can_write(); call.resend && !allowed)
    return std::unexpected(allowed.error());
  const std::uint64_t named = call.resend.value_or(call.dismiss);
  if (named != 0 && !refusals_.contains(named) && !lost_.all().contains(named)) return not_found();
  if (!call.resend && named == 0) return list();
  std::vector<KeptRefusal> affected;
  if (!call.resend) {
    affected.push_back(describe(named));
    remove(named);
    return affected;
  }
  for (WriteTable* table : {&lost_, &refused_writes_})
    resend(
        *table, [&](std::uint64_t number, const auto&) { return named == 0 || number == named; },
        &affected);
  if (named == 0 || !affected.empty()) return affected;
  const std::string obstacle = describe(named).obstacle;
  return failed(
      Code::kRejected,
      fmt::format("refused write {} cannot be sent again: {}; read the key and write it again",
                  named, obstacle.empty() ? to_text(Obstacle::kPositions) : obstacle));
}

// ---- sending again -----------------------------------------------------------------------------

void RefusedWork::resend_lost(const std::vector<ResendRange>& decisions) {
  const auto is_decided = [&](std::uint64_t /*number*/, const StoredWrite& write) {
    return std::ranges::any_of(decisions, [&](const ResendRange& range) {
      return range.after < write.at.revision && write.at.revision <= range.through;
    });
  };
  resend(lost_, is_decided, nullptr);
}

// The writes that different restores have lost did not see each other.
void RefusedWork::resend(WriteTable& table,
                         const std::function<bool(std::uint64_t, const StoredWrite&)>& chosen,
                         std::vector<KeptRefusal>* sent) {
  ResendBatch batch;
  Epoch lost_in;
  for (auto next = table.all().begin(); next != table.all().end();) {
    const auto& [number, write] = *next++;
    if (write.obstacle != Obstacle::kNone || !chosen(number, write)) continue;
    if (std::exchange(lost_in, write.lost_in) != write.lost_in) submitter_.resend(batch.take());
    std::optional<Mutation> mutation = write.mutation();
    if (mutation && write.wall_millis != 0)
      shorten_ttls(*mutation, step_.wall_millis() - write.wall_millis);
    if (!mutation || !batch.add(*std::move(mutation), write.predecessors)) continue;
    if (sent != nullptr) sent->push_back(describe(number));
    remove(number);
  }
  submitter_.resend(batch.take());
}

}  // namespace waggle::agent_core
