#include "agent/writing/refused_work.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "protocol/keyspace.h"
#include "protocol/tree_keys.h"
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

}  // namespace

void hand_back_if_needed(const Pending& write, WriteSettled& settled) {
  if (must_hand_back(write, settled.outcome)) hand_back(write.mutation.entries, settled);
}

void RefusedWork::Refusals::add(KeptRefusal write) {
  bytes += refusal_bytes(writes.emplace_back(std::move(write)));
}

KeptRefusal RefusedWork::Refusals::take(const std::deque<KeptRefusal>::iterator& write) {
  bytes -= refusal_bytes(*write);
  KeptRefusal taken = std::move(*write);
  writes.erase(write);
  return taken;
}

RefusedWork::RefusedWork(Step& step, const Outbox& outbox) : step_(step), outbox_(outbox) {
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
                                kept_.add(*std::move(write));
                                return true;
                              });
  std::ranges::sort(kept_.writes, {}, &KeptRefusal::number);
}

bool RefusedWork::filter(Delivery& delivery) {
  const auto* settled = get_if<WriteSettled>(&delivery);
  if (settled == nullptr) return true;
  const Code code = settled->outcome.code;
  if (code == Code::kCommitted || code == Code::kDuplicate || code == Code::kParked) return true;
  const Pending* const pending = outbox_.find(settled->incarnation, settled->seq);
  if (pending == nullptr) return true;
  KeptRefusal write{.settled = *settled};
  write.settled.request = {};
  write.settled.outcome.committed = nullptr;
  hand_back(pending->mutation.entries, write.settled);  // as for a caller that is gone
  for (const Entry& entry : pending->mutation.entries)
    write.operations.emplace_back(entry.key,
                                  pending->intent.patch.empty() ? verb_of(entry.op) : "patch");
  if (!settled->request) {
    keep(std::move(write));
    return true;
  }
  recent_.add(std::move(write));
  while (recent_.bytes > kRecentRefusalBytes) (void)recent_.take(recent_.writes.begin());
  return true;
}

void RefusedWork::keep(KeptRefusal write) {
  write.number = ++last_number_;
  // Only one number is stored, so it is the one that the application knows.
  if (const OwnThrough first = std::exchange(write.settled.queued_as, {}); first.seq) {
    write.settled.incarnation = first.incarnation;
    write.settled.seq = first.seq;
  }
  step_.tables().put(AuxTable::kRefusedWork, kLastNumberRow, std::to_string(last_number_));
  step_.tables().put(AuxTable::kRefusedWork, std::to_string(write.number), encode_fields(write));
  kept_.add(std::move(write));
  while (kept_.writes.size() > kRefusalsMax || kept_.bytes > kKeptRefusalBytes) {
    dismiss(kept_.writes.begin());
    if (!step_.counters().contains("refused_writes_dropped"))
      step_.deliver(Alarm{"too many refused writes are kept, so the oldest are dropped"});
    step_.count("refused_writes_dropped");
  }
}

KeptRefusal RefusedWork::dismiss(const std::deque<KeptRefusal>::iterator& write) {
  step_.tables().erase(AuxTable::kRefusedWork, std::to_string(write->number));
  return kept_.take(write);
}

bool RefusedWork::on_command(const Command& command) {
  const auto* call = get_if<RefusedCommand>(&command);
  if (call == nullptr) return false;
  RefusedListed listed{call->request};
  if (call->keep.seq) {
    const auto write = std::ranges::find(recent_.writes, call->keep, [](const KeptRefusal& one) {
      return OwnThrough{one.settled.incarnation, one.settled.seq};
    });
    if (write != recent_.writes.end()) {
      keep(recent_.take(write));
      listed.writes = {kept_.writes.back()};
    }
  } else if (call->dismiss != 0) {
    const auto write = std::ranges::find(kept_.writes, call->dismiss, &KeptRefusal::number);
    if (write != kept_.writes.end()) listed.writes = {dismiss(write)};
  } else {
    listed.writes = {kept_.writes.begin(), kept_.writes.end()};
  }
  if (listed.writes.empty() && (call->keep.seq || call->dismiss != 0))
    step_.fail(call->request, {Code::kNotFound, "there is no such refused write"});
  else
    step_.deliver(std::move(listed));
  return true;
}

}  // namespace waggle::agent_core
