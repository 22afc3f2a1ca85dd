#include "agent/tree/tree_views.h"

#include <utility>
#include <vector>

#include "features/tree/planner.h"

namespace waggle {
namespace {

// Beyond these, the indexes are dropped and rebuilt when they are next used.
constexpr std::size_t kMaxStaleTreeKeys = 500'000;
constexpr std::size_t kMaxIndexedTrees = 4'096;

// The keys of the writes that are known to be decided. They are at the front of the outbox.
std::vector<Key> keys_of_decided_writes(const Outbox& outbox) {
  std::vector<Key> keys;
  const Pending* const first = outbox.first_unanswered();
  if (first == nullptr) return keys;
  for (Seq seq = first->mutation.seq;; seq = seq.next()) {
    const Pending* const write = outbox.find(first->mutation.incarnation, seq);
    if (write != nullptr && write->decided_at) {
      for (const Entry& entry : write->mutation.entries) keys.push_back(entry.key);
    } else if (seq >= outbox.left_view().seq) {
      return keys;
    }
  }
}

}  // namespace

const tree::Index& TreeViews::refresh(const std::string& name, const agent_core::View& view) {
  if (indexes_.size() > kMaxIndexedTrees) indexes_.clear();
  // A refused write can leave the view before its outcome arrives, and so without any delivery.
  for (const Key& key : keys_of_decided_writes(view.outbox())) invalidate(key);
  const auto due = stale_.upper_bound(view.replica().cursor().revision);
  for (auto stale = stale_.begin(); stale != due; stale = stale_.erase(stale)) {
    const Key& key = stale->second;
    if (const auto found = indexes_.find(tree::parse_key(key)->tree); found != indexes_.end())
      found->second.apply(key, view.find(key));
  }
  const auto [entry, added] = indexes_.try_emplace(name, name);
  if (!added) return entry->second;
  for (Change& change : view.list({tree::key_prefix(name) + '*'}))
    entry->second.apply(change.key, std::move(change.record));
  // A write that was refused before the index existed will leave the view without any delivery.
  for (const Key& key : view.outbox().overlaid_keys()) {
    for (const Pending* write : view.outbox().overlay(key))
      if (write->decided_at && tree::is_tree_key(key)) stale_.emplace(*write->decided_at, key);
  }
  return entry->second;
}

void TreeViews::invalidate(const Key& key, Revision at) {
  if (!tree::is_tree_key(key) || !indexes_.contains(tree::parse_key(key)->tree)) return;
  stale_.emplace(at, key);
  if (stale_.size() > kMaxStaleTreeKeys) invalidate_all();
}

void TreeViews::invalidate_all() {
  indexes_.clear();
  stale_.clear();
}

void TreeViews::begin_edit(RequestId request, std::size_t writes, Outcome initial) {
  if (request && (writes > 1 || !initial.text.empty()))
    edits_.emplace(request, Edit{writes, writes, std::move(initial)});
}

bool TreeViews::on_queued(RequestId request) {
  const auto edit = edits_.find(request);
  return edit == edits_.end() || --edit->second.unqueued == 0;
}

bool TreeViews::on_settled(WriteSettled& settled) {
  const auto edit = edits_.find(settled.request);
  if (edit == edits_.end()) return true;
  tree::combine_outcome(edit->second.outcome, settled.outcome);
  if (--edit->second.unsettled > 0) return false;
  settled.outcome = std::move(edit->second.outcome);
  edits_.erase(edit);
  return true;
}

}  // namespace waggle
