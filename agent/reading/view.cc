#include "agent/reading/view.h"

#include <algorithm>
#include <iterator>
#include <ranges>
#include <set>
#include <utility>

#include "base/json/json_document.h"
#include "protocol/work_keys.h"

namespace waggle::agent_core {

bool overwrites(const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  return put != nullptr ? put->type == ValueType::kRegister : std::holds_alternative<DeleteOp>(op);
}

bool changes_task(const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  if (put == nullptr) return std::holds_alternative<DeleteOp>(op);
  // Most new tasks need not be parsed.
  if (!put->bytes.contains(R"("state")")) return false;
  const Result<Json> document = parse_json_document(put->bytes);
  return document && document->find("state") != nullptr;
}

// In a partial replica, a group stays in the overlay until all of its keys have arrived.
bool View::in_replica(const Pending& write, const Key& key) const {
  return write.decided_at && write.decided_at <= follower_.cursor_of(key);
}

const Pending* View::hiding_write(const Key& key) const {
  for (const Pending* write : outbox_.overlay(key) | std::views::reverse) {
    const Mutation& mutation = write->mutation;
    const auto entry = std::ranges::find(mutation.entries, key, &Entry::key);
    if (in_replica(*write, key) || !overwrites(entry->op)) continue;
    const Cursor seen{mutation.context.epoch, revision_seen(mutation, *entry)};
    if (!seen.epoch) return nullptr;
    if (seen.epoch != replica().cursor().epoch) return write;
    if (seen.revision >= follower_.cursor_of(key)) return nullptr;
    // Without a record, what is hidden may be a deletion. A write that refers to an older
    // version has `saw_absent` even if the application has not received that deletion.
    const RecordPtr held = replica().find(key);
    if (!held)
      return entry->saw_absent && mutation.context.heard <= seen.revision ? nullptr : write;
    const bool known =
        held->version <= seen.revision ||
        std::ranges::any_of(mutation.context.own_through, [&](const OwnThrough& own) {
          return own.incarnation == held->writer.incarnation && own.seq >= held->writer.seq;
        });
    // A patch counts all own writes as known, so the put under it decides.
    if (known && write->is_patch()) continue;
    return known ? nullptr : write;
  }
  return nullptr;
}

RecordPtr View::find(const Key& key) const {
  RecordPtr durable = with(key, outbox_.overlay(key));
  return durable ? durable : ephemeral_.find(key);
}

RecordPtr View::with(const Key& key, const std::vector<const Pending*>& writes,
                     const Pending* also) const {
  std::vector<const Mutation*> mutations;
  mutations.reserve(writes.size());
  for (const Pending* pending : writes)
    if (pending == also || !in_replica(*pending, key)) mutations.push_back(&pending->mutation);
  // Only the coordinator can apply a write to a task that exists, so just a new task is shown.
  if (is_task_key(key.value())) {
    if (RecordPtr committed = replica().find(key)) return committed;
    std::erase_if(mutations,
                  [](const Mutation* one) { return changes_task(one->entries.front().op); });
    if (!mutations.empty()) mutations.erase(mutations.begin() + 1, mutations.end());
  }
  if (!own_view_) own_view_.emplace(agent_);
  return own_view_->of(key, replica().find(key), mutations);
}

void View::drop_unused_cache() const {
  if (outbox_.empty()) own_view_.reset();
}

std::vector<Change> View::list(const KeyScan& scan) const {
  const KeyMatcher matches(scan);
  const auto wanted = [&](const Key& key) { return matches(key) && follower_.covers(key); };
  const std::set<Key> written = outbox_.overlaid_keys();
  auto next_written = written.begin();
  std::vector<Change> changes;
  const auto add_written = [&] {
    const Key& key = *next_written++;
    if (RecordPtr record = wanted(key) ? find(key) : nullptr)
      changes.push_back({key, std::move(record)});
  };
  for (const auto& [key, held] : replica().records()) {
    while (next_written != written.end() && *next_written < key) add_written();
    if (next_written != written.end() && *next_written == key) {
      add_written();
    } else if (wanted(key)) {
      changes.push_back({key, held.record});
    }
  }
  while (next_written != written.end()) add_written();

  std::vector<Change> ephemeral = ephemeral_.list(scan.bounding_glob());
  std::erase_if(ephemeral, [&](const Change& change) { return !wanted(change.key); });
  if (ephemeral.empty()) return changes;
  std::vector<Change> all;
  all.reserve(changes.size() + ephemeral.size());
  std::ranges::set_union(changes, ephemeral, std::back_inserter(all), {}, &Change::key,
                         &Change::key);
  return all;
}

bool View::has_pending_write(const Key& key) const {
  return !outbox_.overlay(key).empty() || ephemeral_.pending(key);
}

bool View::known_locally(const Key& key) const {
  if (is_task_key(key.value())) return find(key) != nullptr;
  return has_pending_write(key) || ephemeral_.find(key);
}

}  // namespace waggle::agent_core
