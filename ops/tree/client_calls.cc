#include "ops/tree/client_calls.h"

#include <algorithm>
#include <set>
#include <utility>

#include "agent/agent.h"
#include "agent/reading/received_versions.h"
#include "base/overload.h"
#include "features/tree/planner.h"
#include "features/tree/queries.h"
#include "ops/json/record_json.h"
#include "ops/tree/replies.h"
#include "protocol/calls/tree.h"
#include "protocol/messages/session.h"

namespace waggle::cli {
namespace {

class TreeLoader {
 public:
  TreeLoader(ClientExecutor& executor, tree::Index& index) : executor_(executor), index_(index) {}

  Status load_for(const tree::Call& call, const Request& request) {
    return std::visit(
        Overload{[&](const tree::NewNode& node) { return load_placement(node.id, node.place); },
                 [&](const tree::MoveNode& move) { return load_placement(move.id, move.place); },
                 [&](const tree::Listing& listing) {
                   const bool one_node = !listing.root.empty() && listing.depth == 0U;
                   return one_node ? load_node(listing.root) : load_tree();
                 },
                 [&](const tree::EmbedNodes& embed) {
                   return embed.vectors.size() == 1 ? load_node(embed.vectors.begin()->first)
                                                    : load_tree();
                 },
                 [&](const tree::HardDelete&) { return load_tree(); },
                 [&](const tree::SoftDelete& deletion) {
                   // See revision_received().
                   const bool needs_subtree =
                       !request.own_commits.empty() && has_unseen_changes(request);
                   return needs_subtree ? load_tree() : load_node(deletion.id);
                 },
                 [&](const tree::Search&) { return load_tree(); },
                 [&](const auto& edit) { return load_node(edit.id); }},
        call.action);
  }

  // Everything that was loaded is at least this recent.
  [[nodiscard]] const std::optional<Cursor>& seen() const { return seen_; }

 private:
  Status load_tree() { return load_prefix(tree::key_prefix(index_.name())); }

  // True if the tree has changes since the agent's read that are not its own.
  bool has_unseen_changes(const Request& request) {
    const auto delta = executor_.client().delta(
        {executor_.client().welcome().epoch, *request.received_at}, tree::key_prefix(index_.name()),
        false, executor_.options().timeout_millis);
    return !delta || std::ranges::any_of(delta->changes, [&](const Change& change) {
      return !change.record ||
             !std::ranges::binary_search(request.own_commits, change.record->version);
    });
  }

  // Unlike the pages of a listing, a delta is one consistent state.
  Status load_prefix(const std::string& prefix) {
    const auto delta = executor_.client().delta({executor_.client().welcome().epoch, {}}, prefix,
                                                true, executor_.options().timeout_millis);
    return delta ? take(delta->to, delta->changes) : std::unexpected(delta.error());
  }

  Status load(Ask ask) {
    const Result<QueryResult> read = executor_.query(std::move(ask));
    return read ? take(read->at, read->changes) : std::unexpected(read.error());
  }

  Status take(const Cursor& at, const std::vector<Change>& changes) {
    if (!seen_) seen_ = at;
    for (const Change& change : changes) index_.apply(change.key, change.record);
    return {};
  }

  Status load_node(const std::string& id) {
    GetQuery fields{{index_.key(tree::Field::kModel)}, {}};
    for (const tree::Field field : tree::kNodeFields) fields.keys.push_back(index_.key(field, id));
    Status loaded = load(std::move(fields));
    // One vector is enough to show that the tree's model is in use.
    if (loaded && index_.model() && index_.count(tree::Field::kVector) == 0)
      loaded = load(ListQuery{index_.key(tree::Field::kVector, "*").value(), {}, 1, {}});
    std::set<std::string> ancestors;
    for (const tree::Slot* node = index_.find(id); loaded && node != nullptr;) {
      const std::string parent(node->parent->id);
      if (parent.empty() || !ancestors.insert(parent).second) break;
      loaded = load(GetQuery{
          {index_.key(tree::Field::kPlace, parent), index_.key(tree::Field::kTrash, parent)}, {}});
      if (loaded && index_.find(parent) == nullptr)
        loaded = load(GetQuery{{index_.key(tree::Field::kText, parent)}, {}});
      node = index_.find(parent);
    }
    return loaded;
  }

  Status load_placement(const std::string& id, const tree::Placement& place) {
    const std::string& sibling = place.before.empty() ? place.after : place.before;
    Status loaded =
        sibling.empty() ? Status() : load_prefix(index_.key(tree::Field::kPlace).value());
    for (const std::string& node : {id, place.parent, sibling})
      if (loaded && !node.empty()) loaded = load_node(node);
    return loaded;
  }

  ClientExecutor& executor_;
  tree::Index& index_;
  std::optional<Cursor> seen_;
};

// The key whose received version the edit is checked against. Other edits act on the current tree.
std::optional<Key> chosen_key(const tree::Call& call) {
  const auto key = [&](tree::Field field, const std::string& id) {
    return std::optional(tree::make_key(call.tree, field, id));
  };
  return std::visit(
      Overload{
          [&](const tree::NodeUpdate& update) {
            return update.content && !update.base ? key(tree::Field::kText, update.id)
                                                  : std::nullopt;
          },
          [&](const tree::MoveNode& move) { return key(tree::Field::kPlace, move.id); },
          [&](const tree::SoftDelete& deletion) { return key(tree::Field::kPlace, deletion.id); },
          [&](const tree::HardDelete& deletion) { return key(tree::Field::kPlace, deletion.id); },
          [](const auto&) { return std::optional<Key>(); }},
      call.action);
}

bool is_deletion(const tree::Call& call) {
  return is_one_of<tree::SoftDelete, tree::HardDelete>(call.action);
}

// The agent's direct edits have other writers, so a deletion can include them only by its revision.
// That may advance up to the first change of the subtree that the agent has neither seen nor made.
std::optional<Revision> revision_received(const tree::Index& index, const Request& request) {
  if (request.own_commits.empty()) return request.received_at;
  const auto& action = get_as<TreeCommand>(*request.command).call->action;
  const auto* const hard = std::get_if<tree::HardDelete>(&action);
  const tree::Slot* const top =
      index.find(hard != nullptr ? hard->id : std::get<tree::SoftDelete>(action).id);
  if (top == nullptr) return request.received_at;
  Revision seen = request.own_commits.back();
  const auto stop_before = [&](const Record* record) {
    if (record != nullptr && record->version > *request.received_at &&
        !std::ranges::binary_search(request.own_commits, record->version))
      seen = std::min(seen, Revision(record->version.value() - 1));
  };
  tree::walk(*top, [&](const tree::Slot& node, std::size_t /*depth*/) {
    for (const tree::Field field : tree::kNodeFields)
      if (hard != nullptr || field != tree::Field::kVector) stop_before(node.record(field));
    return true;
  });
  if (hard != nullptr)
    (void)index.find_upward(top, [&](const tree::Slot& above) {
      stop_before(above.record(tree::Field::kPlace));
      return false;
    });
  return seen;
}

Result<Reply> commit_tree_plan(ClientExecutor& executor, const Request& request, tree::Plan plan,
                               const std::optional<Cursor>& loaded_at,
                               std::optional<Revision> received_at) {
  const tree::Call& call = *get_as<TreeCommand>(*request.command).call;
  const std::optional<Key> chosen = chosen_key(call);
  Outcome total = tree::initial_outcome(plan, executor.client().known().revision);
  for (std::vector<Entry>& entries : plan.writes) {
    std::optional<Cursor> seen = loaded_at;
    if (seen && received_at && (is_deletion(call) || entries.front().key == chosen))
      seen->revision = std::min(seen->revision, *received_at);
    std::vector<Observed::Write> known = writes_of(entries);
    std::erase_if(known, [&](const Observed::Write& write) {
      return write.key != chosen && !std::holds_alternative<tree::NewNode>(call.action);
    });
    const auto outcome =
        executor.client().write(std::move(entries), executor.options().timeout_millis, seen);
    if (!outcome) return std::unexpected(outcome.error());
    known.push_back({Key()});
    executor.observed().add_written(std::move(known), *outcome);
    tree::combine_outcome(total, *outcome);
  }
  Reply reply{{}, total.code, total.text};
  add_outcome(reply.body, total);
  return reply;
}

}  // namespace

void set_received_node(const Agent& agent, Request& request) {
  const tree::Call& call = *get_as<TreeCommand>(*request.command).call;
  const std::optional<Key> key = chosen_key(call);
  if (!key) return;
  if (is_deletion(call)) {
    request.received_at = agent.received().tree_read_at(*key);
    const std::set<Revision>& own = agent.received().own_commits();
    if (request.received_at)
      request.own_commits.assign(own.upper_bound(*request.received_at), own.end());
    return;
  }
  const agent_core::Basis basis = agent.received().received_basis({*key, {}, DeleteOp{}, {}});
  if (basis.behind) request.received_at = basis.seen.revision;
}

Result<Reply> call_tree(ClientExecutor& executor, const Request& request) {
  const tree::Call& call = *get_as<TreeCommand>(*request.command).call;
  tree::Index index(call.tree);
  TreeLoader loader(executor, index);
  // The first write creates a missing swarm.
  if (Status loaded = loader.load_for(call, request);
      !loaded && !(call.is_edit() && loaded.error().code == Code::kNotFound))
    return std::unexpected(std::move(loaded.error()));
  if (call.is_edit()) {
    Result<tree::Plan> plan = tree::plan_edit(index, call, tree::Coverage::kNamedNodes, {},
                                              executor.client().welcome().tree_merges);
    if (!plan) return std::unexpected(plan.error());
    return commit_tree_plan(executor, request, *std::move(plan), loader.seen(),
                            revision_received(index, request));
  }
  const Result<tree::Answer> answer = tree::run_query(index, call);
  if (!answer) return std::unexpected(answer.error());
  for (const tree::Node& node : answer->nodes)
    for (const tree::Field field : {tree::Field::kText, tree::Field::kPlace})
      if (const std::optional<Cursor>& at = loader.seen())
        executor.observed().read.push_back(
            {index.key(field, node.id), *at, false, {}, {}, at->revision});
  return Reply{tree_answer_json(*request.operation, request.arguments, *answer)};
}

Result<Reply> call_tree_list(ClientExecutor& executor, const Request& /*request*/) {
  Json::Array trees;
  ListQuery next{std::string(tree::kKeyPrefix) + '*', {}, 1, {}};
  while (true) {
    const Result<QueryResult> page = executor.query(next);
    if (!page && page.error().code != Code::kNotFound) return std::unexpected(page.error());
    if (!page || page->changes.empty()) return Reply{Json::object({{"trees", trees}})};
    next.after = page->changes.front().key;
    const auto parts = tree::parse_key(page->changes.front().key);
    if (!parts || parts->field == tree::Field::kModel) continue;
    trees.push_back(Json::object({{"tree", parts->tree}}));
    next.after = Key(tree::key_prefix(parts->tree) + '~');  // sorts after every field
  }
}

}  // namespace waggle::cli
