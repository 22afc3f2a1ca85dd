#include "agent/tree/tree_service.h"

#include <memory>
#include <utility>

#include "tree/planner.h"
#include "tree/queries.h"

namespace waggle::agent_core {
namespace {

// A pending put hides later commits of its key from the view. An edit on top of it has therefore
// seen only what that put had seen, however far the replica has moved.
std::optional<Cursor> edit_basis(const View& view, const std::vector<Entry>& entries) {
  if (entries.size() != 1 || !tree::is_mergeable(entries.front().key)) return std::nullopt;
  const std::vector<const Pending*> pending = view.outbox().overlay(entries.front().key);
  if (pending.empty()) return std::nullopt;
  const Context& context = pending.back()->mutation.context;
  const Cursor& held = view.replica().cursor();
  const RecordPtr hidden = view.replica().find(entries.front().key);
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

bool TreeService::on_command(const Command& command) {
  const auto* call = std::get_if<TreeCommand>(&command);
  if (call == nullptr) return false;
  if (!std::exchange(in_use_, true)) step_.add_filter(*this);
  Status done = run(*call);
  if (done) return true;
  if (done.error().code == Code::kNotFound && !view_.replica().holds_state())
    done = failed(Code::kUnavailable,
                  done.error().text + "; the agent has not received the swarm's state yet");
  step_.fail(call->request, std::move(done.error()));
  return true;
}

Status TreeService::run(const TreeCommand& command) {
  const tree::Call& call = *command.call;
  if (Status held = follower_.check_held(tree::make_key(call.tree, tree::Field::kModel)); !held)
    return held;
  for (const tree::Field field : tree::kNodeFields)
    if (Status held = follower_.check_held(tree::make_key(call.tree, field, "*")); !held)
      return held;
  return call.is_edit() ? edit(command) : read(command);
}

Status TreeService::read(const TreeCommand& command) {
  const tree::Index& index = trees_.refresh(command.call->tree, view_);
  if (index.slots() == 0 && !view_.replica().holds_state())
    return failed(Code::kNotFound, "the tree has no local nodes");
  Result<tree::Answer> answer = tree::run_query(index, *command.call);
  if (!answer) return std::unexpected(std::move(answer.error()));
  step_.deliver(
      TreeDelivery{command.request, std::make_shared<const tree::Answer>(*std::move(answer))});
  return {};
}

Status TreeService::edit(const TreeCommand& command) {
  if (Status allowed = link_.check_can_write(); !allowed) return allowed;
  if (link_.lacks(kFeatureTrees))
    return failed(Code::kUnsupported, "the coordinator is too old for trees; upgrade it");
  // A refused write can leave the view before its outcome arrives, which the index does not notice.
  if (const auto* change = std::get_if<tree::NodeUpdate>(&command.call->action)) {
    for (const tree::Field field : {tree::Field::kText, tree::Field::kMeta})
      trees_.invalidate(tree::make_key(command.call->tree, field, change->id));
  }
  auto plan = tree::plan_edit(trees_.refresh(command.call->tree, view_), *command.call);
  if (!plan) return std::unexpected(std::move(plan.error()));
  // Either all writes of an edit enter the outbox or none does.
  if (Status room = writes_.check_all(plan->writes, command.fence); !room) return room;
  if (plan->embeddings_sent + plan->embeddings_skipped > 0) {
    step_.count("embeddings_sent", plan->embeddings_sent);
    step_.count("embeddings_skipped", plan->embeddings_skipped);
  }
  Outcome outcome = tree::initial_outcome(*plan, view_.replica().cursor().revision);
  if (plan->writes.empty()) {
    step_.deliver(WriteQueued{command.request, outbox_.incarnation(), {}});
    step_.deliver(WriteSettled{command.request, outbox_.incarnation(), {}, std::move(outcome)});
    return {};
  }
  trees_.begin_edit(command.request, plan->writes.size(), std::move(outcome));
  for (std::vector<Entry>& entries : plan->writes) {
    const std::optional<Cursor> basis = edit_basis(view_, entries);
    Pending* const added =
        writes_.write(WriteCommand{command.request, std::move(entries), basis, command.fence});
    if (added != nullptr && narrow_edit_context(outbox_, added->mutation))
      outbox_.store_again(*added, step_.rows());
  }
  return {};
}

bool TreeService::filter(Delivery& delivery) {
  const auto invalidate_write = [this](Incarnation incarnation, Seq seq) {
    const Pending* const pending = outbox_.find(incarnation, seq);
    if (pending == nullptr) return;
    for (const Entry& entry : pending->mutation.entries)
      trees_.invalidate(entry.key, pending->decided_at.value_or(Revision()));
  };
  if (const auto* queued = std::get_if<WriteQueued>(&delivery)) {
    invalidate_write(queued->incarnation, queued->seq);
    return trees_.on_queued(queued->request);
  }
  if (auto* settled = std::get_if<WriteSettled>(&delivery)) {
    invalidate_write(settled->incarnation, settled->seq);
    return trees_.on_settled(*settled);
  }
  if (const auto* changed = std::get_if<StateChanged>(&delivery)) {
    if (changed->cleared || changed->source == ChangeSource::kSnapshot ||
        changed->from.epoch != changed->to.epoch)
      trees_.invalidate_all();
    for (const Change& change : changed->changes) trees_.invalidate(change.key);
  } else if (std::holds_alternative<SubscriptionsListed>(delivery)) {
    trees_.invalidate_all();
  }
  return true;
}

}  // namespace waggle::agent_core
