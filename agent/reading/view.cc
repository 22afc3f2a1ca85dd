#include "agent/reading/view.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <set>
#include <utility>

#include "base/json/json_document.h"
#include "protocol/keys/work_keys.h"
#include "resolver/own_view.h"

namespace waggle::agent_core {
namespace {

// Applies the writes for which kWanted holds; a summary for Outbox::summarize().
template <auto kWanted>
struct Projection : OwnView {
  void add(const Pending& write, const Entry& entry) {
    // Only the coordinator can apply a write to a task that exists, so just a new task is shown.
    if (std::invoke(kWanted, write) &&
        !(is_task_key(entry.key.value()) &&
          (!empty() || changes_task(write.mutation.entries.front().op))))
      OwnView::add(write.mutation);
  }
  RecordPtr on(const Replica& replica, const AgentId& agent, const Key& key) {
    const RecordPtr committed = replica.find(key);
    return committed && is_task_key(key.value()) ? committed : of(agent, key, committed);
  }
};

bool is_shown_overwrite(const Pending& write, const Op& op) {
  return write.in_view() && overwrites(op);
}

bool differs_from_view(const Pending& write) {
  return write.in_view() != is_expected(write);
}

}  // namespace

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

bool is_expected(const Pending& write) {
  return write.hoped_for() && (write.committed || !write.answered);
}

bool is_hidden(const Pending& write) {
  return write.hoped_for() && !write.in_view();
}

const Pending* View::hiding_write(const Key& key) const {
  for (const Pending* write : unreflected<is_shown_overwrite>(key) | std::views::reverse) {
    const Mutation& mutation = write->mutation;
    const Entry* const entry = write->entry_of(key);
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
  RecordPtr durable =
      outbox_.summarize<Projection<&Pending::in_view>>(key, follower_.cursor_of(key))
          .on(replica(), agent_, key);
  return durable ? durable : ephemeral_.find(key);
}

RecordPtr View::expected(const Key& key) const {
  const std::optional<Revision> held = follower_.cursor_of(key);
  // Usually that is the view, which need not be computed twice.
  if (unreflected<differs_from_view>(key).empty())
    return outbox_.summarize<Projection<&Pending::in_view>>(key, held).on(replica(), agent_, key);
  return outbox_.summarize<Projection<is_expected>>(key, held).on(replica(), agent_, key);
}

RecordPtr View::with(const Key& key, const Pending& write) const {
  Projection<[](const Pending&) { return true; }> one;
  one.add(write, *write.entry_of(key));
  return one.on(replica(), agent_, key);
}

std::vector<Change> View::list(const KeyScan& scan, std::size_t limit) const {
  const KeyMatcher matches(scan);
  const auto wanted = [&](const Key& key) { return matches(key) && follower_.covers(key); };
  const std::set<Key> written = outbox_.overlaid_keys();
  std::vector<Change> changes;
  scan.for_each_candidate(replica().records(), [&](const auto& entry) {
    if (wanted(entry.first) && !written.contains(entry.first))
      changes.push_back({entry.first, entry.second.record()});
    return changes.size() < limit;
  });
  const std::ptrdiff_t committed = std::ssize(changes);
  for (const Key& key : written)
    if (RecordPtr record = wanted(key) ? find(key) : nullptr)
      changes.push_back({key, std::move(record)});
  // A durable record hides an ephemeral one.
  for (Change& change : ephemeral_.list(scan.bounding_glob()))
    if (wanted(change.key) && !written.contains(change.key) && !replica().find(change.key))
      changes.push_back(std::move(change));
  const auto precedes = std::bind_front(&KeyScan::precedes, &scan);
  std::ranges::sort(changes.begin() + committed, changes.end(), precedes, &Change::key);
  std::ranges::inplace_merge(changes, changes.begin() + committed, precedes, &Change::key);
  changes.resize(std::min(changes.size(), limit));
  return changes;
}

bool View::has_pending_write(const Key& key) const {
  return !outbox_.overlay(key).empty() || ephemeral_.pending(key);
}

bool View::known_locally(const Key& key) const {
  if (is_task_key(key.value())) return find(key) != nullptr;
  return has_pending_write(key) || ephemeral_.find(key);
}

}  // namespace waggle::agent_core
