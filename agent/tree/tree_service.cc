#include "agent/tree/tree_service.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "features/tree/pending_nodes.h"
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

bool is_undecided(const Pending& write) {
  return write.conditional && is_hidden(write);
}

bool is_queued_creation(const Pending& write) {
  return write.hoped_for() && !write.answered && tree::creates_node(write.mutation.entries);
}

// The first conditional write to the key that is not in the view but may still commit, or null.
const Pending* undecided_write(const View& view, const Key& key) {
  const std::vector<const Pending*>& writes = view.unreflected<is_undecided>(key);
  return writes.empty() ? nullptr : writes.front();
}

std::optional<std::string> value_if_committed(const View& view, const Key& key) {
  if (undecided_write(view, key) == nullptr) return std::nullopt;
  const RecordPtr record = view.expected(key);
  const auto* value = record && record->live() ? std::get_if<Register>(&*record->value) : nullptr;
  return value != nullptr ? value->bytes : std::string();
}

// True if the planner computes the key's new value from its current one.
bool builds_on_value(const tree::Call& call, const Key& key) {
  const auto* update = std::get_if<tree::NodeUpdate>(&call.action);
  return update != nullptr && (tree::is_field(key, tree::Field::kMeta) ||
                               (update->base && tree::is_field(key, tree::Field::kText)));
}

void mark_edits_of_pending_nodes(const View& view, std::vector<Entry>& entries) {
  const bool is_new = tree::creates_node(entries);
  for (Entry& entry : entries)
    for (const Key& place : tree::needed_places(entry, is_new))
      for (const Pending* write : view.outbox().select<is_queued_creation>(place))
        if (!is_new || write->mutation.incarnation != view.outbox().incarnation())
          entry.metadata[tree::kNeedsNode] = "true";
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
  if (view_.outbox().empty()) last_position_ = {};
  const tree::Undecided undecided{[this](const Key& key) { return value_if_committed(view_, key); },
                                  last_position_};
  auto plan = tree::plan_edit(trees_.refresh(command.call->tree, view_), *command.call,
                              tree::Coverage::kWholeTree, step_.options().agent.value(),
                              link_.welcome().tree_merges, undecided);
  if (!plan) return std::unexpected(std::move(plan.error()));
  for (std::vector<Entry>& entries : plan->writes) mark_edits_of_pending_nodes(view_, entries);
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
  for (std::vector<Entry>& entries : plan->writes) queue(command, std::move(entries));
  if (const auto* node = std::get_if<tree::NewNode>(&command.call->action))
    note_received(command.call->tree, node->id);
  return {};
}

void TreeService::queue(const TreeCommand& command, std::vector<Entry> entries) {
  const tree::Call& call = *command.call;
  WriteOptions options = write_options(call, entries);
  for (const Entry& entry : entries) {
    const auto* put = std::get_if<PutOp>(&entry.op);
    if (put != nullptr && !call.dependencies.empty() &&
        tree::is_field(entry.key, tree::Field::kPlace))
      last_position_ =
          std::max(last_position_, tree::decode_place(put->bytes).value_or(tree::Place()).position);
    const Pending* const earlier =
        builds_on_value(call, entry.key) ? undecided_write(view_, entry.key) : nullptr;
    if (earlier == nullptr) continue;
    // The value includes that write, so it cannot commit without it, and lacks what arrived since.
    options.kind = MutationKind::kComputed;
    const Mutation& source = earlier->mutation;
    const Revision seen =
        revision_seen(source, *std::ranges::find(source.entries, entry.key, &Entry::key));
    options.seen_at_most = std::min(seen, options.seen_at_most.value_or(seen));
  }
  writes_.write(
      WriteCommand{command.request, std::move(entries), {}, command.fence, {}, command.attempt},
      options);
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
    for (const Entry& entry : pending->mutation.entries) {
      trees_.invalidate(entry.key, pending->decided_at.value_or(Revision()));
      // It enters the view with its outcome, which can arrive before its commit.
      if (pending->conditional) trees_.invalidate(entry.key);
    }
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
