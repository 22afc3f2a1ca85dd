#include "agent/tree/tree_service.h"

#include <memory>
#include <utility>

#include "features/tree/planner.h"
#include "features/tree/queries.h"
#include "protocol/calls/claims.h"

namespace waggle::agent_core {
namespace {

// Keys that a subscription matches only if it covers the whole tree.
std::vector<Key> tree_key_patterns(const std::string& name) {
  std::vector<Key> keys = {tree::make_key(name, tree::Field::kModel)};
  for (const tree::Field field : tree::kNodeFields)
    keys.push_back(tree::make_key(name, field, "*"));
  return keys;
}

}  // namespace

bool TreeService::on_command(const Command& command) {
  const auto* call = get_if<TreeCommand>(&command);
  if (call == nullptr) return false;
  if (!std::exchange(in_use_, true)) step_.add_filter(*this);
  // Only a subscription has a consistency level.
  if (call->call->is_edit() || follower_.subscriptions() == nullptr ||
      !view_.replica().holds_state()) {
    run(*call);
  } else {
    reader_.when_readable({call->request, tree_key_patterns(call->call->tree), {}, {}},
                          [this, read = *call] { run(read); });
  }
  return true;
}

void TreeService::run(const TreeCommand& command) {
  Status done;
  for (const Key& key : tree_key_patterns(command.call->tree))
    if (done) done = follower_.check_held(key);
  if (done) done = command.call->is_edit() ? edit(command) : read(command);
  if (done) return;
  if (done.error().code == Code::kNotFound && !view_.replica().holds_state())
    done = failed(Code::kUnavailable,
                  done.error().text + "; the agent has not received the swarm's state yet");
  step_.fail(command.request, std::move(done.error()));
}

Status TreeService::read(const TreeCommand& command) {
  const tree::Index& index = trees_.refresh(command.call->tree, view_);
  if (index.slots() == 0 && !view_.replica().holds_state())
    return failed(Code::kNotFound, "the tree has no local nodes");
  Result<tree::Answer> answer = tree::run_query(index, *command.call);
  if (!answer) return std::unexpected(std::move(answer.error()));
  for (const tree::Node& node : answer->nodes) note_received(command.call->tree, node.id);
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
  auto plan = tree::plan_edit(trees_.refresh(command.call->tree, view_), *command.call,
                              tree::Coverage::kWholeTree, step_.options().agent.value(),
                              link_.welcome().tree_merges);
  if (!plan) return std::unexpected(std::move(plan.error()));
  // Either all writes of an edit enter the outbox or none does.
  if (Status room = writes_.check_all(plan->writes, command.fence); !room) return room;
  if (plan->embeddings_sent + plan->embeddings_skipped > 0) {
    step_.count("embeddings_sent", plan->embeddings_sent);
    step_.count("embeddings_skipped", plan->embeddings_skipped);
  }
  Outcome outcome = tree::initial_outcome(*plan, view_.replica().cursor().revision);
  if (plan->writes.empty()) {
    step_.deliver(WriteQueued{command.request, view_.outbox().incarnation(), {}});
    step_.deliver(
        WriteSettled{command.request, view_.outbox().incarnation(), {}, std::move(outcome)});
    return {};
  }
  trees_.begin_edit(command.request, plan->writes.size(), std::move(outcome));
  for (std::vector<Entry>& entries : plan->writes) {
    const WriteOptions options = write_options(*command.call, entries);
    writes_.write(WriteCommand{command.request, std::move(entries), {}, command.fence}, options);
  }
  if (const auto* node = std::get_if<tree::NewNode>(&command.call->action))
    note_received(command.call->tree, node->id);
  return {};
}

void TreeService::note_received(const std::string& name, const std::string& node) {
  for (const tree::Field field : {tree::Field::kText, tree::Field::kPlace})
    received_.note_read(tree::make_key(name, field, node));
}

// The plan is derived from the view, except for what the application has chosen: a text that the
// planner has not merged already, a place, or the deletion of the subtree as it last saw it.
WriteOptions TreeService::write_options(const tree::Call& call,
                                        const std::vector<Entry>& entries) const {
  const Key& key = entries.front().key;
  const auto* update = std::get_if<tree::NodeUpdate>(&call.action);
  if (update != nullptr && !update->base && tree::is_field(key, tree::Field::kText)) return {};
  // A patch that shares its mutation with other fields is handed back rather than rebuilt.
  if (update != nullptr && tree::is_field(key, tree::Field::kMeta) && entries.size() > 1)
    return {.derived = !update->content || update->base,
            .basis = received_.view_basis(key),
            .kind = MutationKind::kComputed};
  if (update != nullptr && tree::is_field(key, tree::Field::kMeta))
    return {.derived = true,
            .kind = MutationKind::kComputed,
            .intent = {.patch = update->metadata_patch}};
  if (std::holds_alternative<tree::MoveNode>(call.action)) return {};
  const std::string* deleted = nullptr;
  if (const auto* soft = std::get_if<tree::SoftDelete>(&call.action)) deleted = &soft->id;
  if (const auto* hard = std::get_if<tree::HardDelete>(&call.action)) deleted = &hard->id;
  if (deleted == nullptr) return {.derived = true};
  const Key place = tree::make_key(call.tree, tree::Field::kPlace, *deleted);
  return {.derived = true, .seen_at_most = received_.tree_read_at(place)};
}

bool TreeService::filter(Delivery& delivery) {
  const auto invalidate_write = [this](Incarnation incarnation, Seq seq) {
    const Pending* const pending = view_.outbox().find(incarnation, seq);
    if (pending == nullptr) return;
    for (const Entry& entry : pending->mutation.entries)
      trees_.invalidate(entry.key, pending->decided_at.value_or(Revision()));
  };
  // A new claim hides the pending writes that carry an earlier token.
  const auto invalidate_pending = [this](const std::string& pattern) {
    if (!pattern.starts_with(tree::kKeyPrefix)) return;
    for (const Key& key : view_.outbox().overlaid_keys()) trees_.invalidate(key);
  };
  if (const auto* queued = get_if<WriteQueued>(&delivery)) {
    invalidate_write(queued->incarnation, queued->seq);
    return trees_.on_queued(queued->request);
  }
  if (auto* settled = get_if<WriteSettled>(&delivery)) {
    invalidate_write(settled->incarnation, settled->seq);
    return trees_.on_settled(*settled);
  }
  if (const auto* changed = get_if<StateChanged>(&delivery)) {
    if (changed->cleared || changed->source == ChangeSource::kSnapshot ||
        changed->from.epoch != changed->to.epoch)
      trees_.invalidate_all();
    for (const Change& change : changed->changes) trees_.invalidate(change.key);
  } else if (holds_alternative<SubscriptionsListed>(delivery)) {
    trees_.invalidate_all();
  } else if (const auto* gained = get_if<ClaimGained>(&delivery)) {
    invalidate_pending(gained->pattern);
  } else if (const auto* done = get_if<ClaimDone>(&delivery);
             done && done->verb == ClaimVerb::kTake) {
    invalidate_pending(done->result.pattern);
  }
  return true;
}

}  // namespace waggle::agent_core
