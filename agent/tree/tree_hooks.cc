// The parts of Agent that run tree calls on its view and keep the indexes current.

#include <algorithm>
#include <memory>
#include <utility>

#include "agent/agent.h"
#include "agent/tree/tree_views.h"
#include "protocol/shape.h"
#include "tree/packed_write.h"
#include "tree/planner.h"
#include "tree/queries.h"

namespace waggle {
namespace {

// A pending put hides later commits of its key from the view. An edit on top of it has therefore
// seen only what that put had seen, however far the replica has moved.
std::optional<Cursor> edit_basis(const Agent& agent, const std::vector<Entry>& entries) {
  if (entries.size() != 1 || !tree::is_mergeable(entries.front().key)) return std::nullopt;
  const std::vector<const Pending*> pending = agent.outbox().overlay(entries.front().key);
  if (pending.empty()) return std::nullopt;
  const Context& context = pending.back()->mutation.context;
  const Cursor& held = agent.replica().cursor();
  const RecordPtr hidden = agent.replica().find(entries.front().key);
  if (context.epoch != held.epoch || context.seen >= held.revision) return std::nullopt;
  const Mutation& shown = pending.back()->mutation;
  // Without a record, what is hidden may be a hard delete.
  if (hidden &&
      (hidden->version <= context.seen ||
       (hidden->writer.incarnation == shown.incarnation && hidden->writer.seq <= shown.seq)))
    return std::nullopt;
  return Cursor{context.epoch, context.seen};
}

// After a crash, acknowledged writes may be in neither the outbox nor the replica. An edit that
// claimed to know them would overwrite them, so it vouches for an earlier process only up to
// the pending write that it builds on. Returns true if the context changed.
bool narrow_edit_context(const Outbox& outbox, Mutation& edit) {
  const Key& key = edit.entries.front().key;
  if (edit.entries.size() != 1 || !tree::is_mergeable(key)) return false;
  const std::vector<OwnThrough> claimed = edit.context.own_through;
  for (OwnThrough& own : edit.context.own_through) {
    if (own.incarnation == edit.incarnation) continue;
    own.seq = {};
    for (const Pending* write : outbox.overlay(key))
      if (write->mutation.incarnation == own.incarnation) own.seq = write->mutation.seq;
  }
  return edit.context.own_through != claimed;
}

}  // namespace

void Agent::on_tree_command(const TreeCommand& command) {
  if (!trees_) trees_ = std::make_shared<TreeViews>();
  const tree::Call& call = *command.call;
  Status done = check_held(tree::make_key(call.tree, tree::Field::kModel));
  for (const tree::Field field : tree::kNodeFields)
    if (done && partial_) done = check_held(tree::make_key(call.tree, field, "*"));
  if (done) done = call.is_edit() ? edit_tree(command) : read_tree(command);
  if (done) return;
  if (done.error().code == Code::kNotFound && !replica_.holds_state())
    done = failed(Code::kUnavailable,
                  done.error().text + "; the agent has not received the swarm's state yet");
  tell(CommandFailed{command.request, std::move(done.error())});
}

Status Agent::read_tree(const TreeCommand& command) {
  const tree::Index& index = trees_->refresh(command.call->tree, *this);
  if (index.slots() == 0 && !replica_.holds_state())
    return failed(Code::kNotFound, "the tree has no local nodes");
  Result<tree::Answer> answer = tree::run_query(index, *command.call);
  if (!answer) return std::unexpected(std::move(answer.error()));
  tell(TreeDelivery{command.request, std::make_shared<const tree::Answer>(*std::move(answer))});
  return {};
}

Status Agent::edit_tree(const TreeCommand& command) {
  if (Status allowed = may_write(); !allowed) return allowed;
  if (welcomed() && (coordinator_features_ & kFeatureTrees) == 0)
    return failed(Code::kUnsupported, "the coordinator is too old for trees; upgrade it");
  // A refused write can leave the view before its outcome arrives, which the index does not notice.
  if (const auto* change = std::get_if<tree::NodeUpdate>(&command.call->action)) {
    for (const tree::Field field : {tree::Field::kText, tree::Field::kMeta})
      trees_->invalidate(tree::make_key(command.call->tree, field, change->id));
  }
  auto plan = tree::plan_edit(trees_->refresh(command.call->tree, *this), *command.call);
  if (!plan) return std::unexpected(std::move(plan.error()));
  if (Status room = check_tree_writes(plan->writes, command.fence); !room) return room;
  if (plan->embeddings_sent + plan->embeddings_skipped > 0) {
    counters_["embeddings_sent"] += plan->embeddings_sent;
    counters_["embeddings_skipped"] += plan->embeddings_skipped;
  }
  Outcome outcome = tree::initial_outcome(*plan, replica_.cursor().revision);
  if (plan->writes.empty()) {
    tell(WriteQueued{command.request, outbox_.incarnation(), {}});
    tell(WriteSettled{command.request, outbox_.incarnation(), {}, std::move(outcome)});
    return {};
  }
  trees_->begin_edit(command.request, plan->writes.size(), std::move(outcome));
  for (std::vector<Entry>& entries : plan->writes) {
    const std::optional<Cursor> basis = edit_basis(*this, entries);
    write(WriteCommand{command.request, std::move(entries), basis, command.fence});
    Pending* const added = outbox_.find(outbox_.incarnation(), outbox_.last());
    if (added != nullptr && added->request == command.request &&
        narrow_edit_context(outbox_, added->mutation))
      outbox_.store_again(*added, rows());
  }
  return {};
}

// Either all writes of an edit enter the outbox or none does.
Status Agent::check_tree_writes(const std::vector<std::vector<Entry>>& writes, FenceToken fence) {
  // Upper bounds of what the outbox counts besides keys and values.
  constexpr std::size_t kWriteOverhead = 2'048;
  constexpr std::size_t kEntryOverhead = 128;
  std::size_t bytes = outbox_.bytes();
  for (const std::vector<Entry>& entries : writes) {
    if (Status valid = check_entries(entries); !valid) return valid;
    if (const auto seen = revision_seen(entries); !seen) return std::unexpected(seen.error());
    if (const auto own = claims_.fence_of(entries); !own && !fence)
      return std::unexpected(own.error());
    bytes += kWriteOverhead;
    for (const Entry& entry : entries) bytes += input_bytes(entry) + kEntryOverhead;
  }
  if (outbox_.unanswered() + writes.size() > limits::kOutboxEntries ||
      outbox_.size() + writes.size() > 2 * limits::kOutboxEntries || bytes > limits::kOutboxBytes)
    return failed(Code::kOverloaded, "the outbox has no room for this edit; retry after a sync");
  return {};
}

bool Agent::filter_tree_delivery(Delivery& delivery) {
  const auto invalidate_write = [this](Incarnation incarnation, Seq seq) {
    const Pending* const pending = outbox_.find(incarnation, seq);
    if (pending == nullptr) return;
    for (const Entry& entry : pending->mutation.entries)
      trees_->invalidate(entry.key, pending->decided_at.value_or(Revision()));
  };
  if (const auto* queued = std::get_if<WriteQueued>(&delivery)) {
    invalidate_write(queued->incarnation, queued->seq);
    return trees_->on_queued(queued->request);
  }
  if (auto* settled = std::get_if<WriteSettled>(&delivery)) {
    invalidate_write(settled->incarnation, settled->seq);
    return trees_->on_settled(*settled);
  }
  if (const auto* changed = std::get_if<StateChanged>(&delivery)) {
    if (changed->cleared || changed->source == ChangeSource::kSnapshot ||
        changed->from.epoch != changed->to.epoch)
      trees_->invalidate_all();
    for (const Change& change : changed->changes) trees_->invalidate(change.key);
  } else if (std::holds_alternative<SubscriptionsListed>(delivery)) {
    trees_->invalidate_all();
  }
  return true;
}

// Only the first attempt is packed, so any resend also covers a base that the coordinator lacks.
void Agent::pack_tree_write(const Pending& pending, Mutation& outgoing) {
  const Key& key = outgoing.entries.front().key;
  if (!tree::is_tree_key(key) || (coordinator_features_ & kFeatureTrees) == 0) return;
  const Outbox::Place place = outbox_.place_of(pending);
  if (place <= packed_through_) return;
  packed_through_ = place;
  if (std::optional<Entry> packed = tree::pack_write(outgoing.entries, replica_.find(key).get()))
    outgoing.entries = {*std::move(packed)};
}

}  // namespace waggle
