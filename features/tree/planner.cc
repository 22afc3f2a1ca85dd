#include "features/tree/planner.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "base/limits.h"
#include "base/text.h"
#include "features/tree/rules.h"
#include "protocol/writes/shape.h"
#include "resolver/json/json_patch.h"
#include "resolver/three_way.h"

namespace waggle::tree {
namespace {

MergeRule text_merge_rule(const TextMerges& merges, const Key& key) {
  MergeRule rule;
  for (const auto& [prefix, words] : merges)
    if (key.value().starts_with(prefix)) rule = merge_rule_of(words).value_or(MergeRule{});
  return rule;
}

Result<std::string> rebased_content(const NodeUpdate& update, std::string_view current,
                                    const MergeRule& rule) {
  if (!update.base || *update.base == current) return *update.content;
  constexpr ContentType kText = ContentType::kText;
  const std::optional<ThreeWay> merged = merge_three_way(
      {kText, *update.base}, {kText, std::string(current)}, {kText, *update.content}, rule);
  if (merged && merged->conflicts.empty()) return merged->value.bytes;
  return failed(Code::kConflict,
                fmt::format("the edit overlaps a change made to '{}' since its base; read it again",
                            printable(update.id, 64)));
}

class Planner {
 public:
  Planner(const Index& index, Coverage coverage, std::string_view author, const TextMerges& merges,
          const Undecided& undecided, bool conditional)
      : index_(index),
        coverage_(coverage),
        author_(author),
        merges_(merges),
        undecided_(undecided),
        conditional_(conditional) {}

  Status operator()(const NewNode& node);
  Status operator()(const NodeUpdate& update);
  Status operator()(const MoveNode& move);
  Status operator()(const SoftDelete& deletion);
  Status operator()(const HardDelete& deletion);
  Status operator()(const Undelete& undelete);
  Status operator()(const EmbedNodes& embed);
  Status operator()(const auto& /*read*/) { return failed(Code::kInternal, "expected an edit"); }

  Plan take() { return std::move(plan_); }

 private:
  [[nodiscard]] Entry put(Field field, std::string_view id, std::string bytes) const {
    return {index_.key(field, id), {}, PutOp{content_type_of(field), std::move(bytes)}, {}};
  }
  [[nodiscard]] Entry erase(Field field, std::string_view id) const {
    return {index_.key(field, id), {}, DeleteOp{}, {}};
  }
  void add(Entry entry) { plan_.writes.emplace_back().push_back(std::move(entry)); }
  [[nodiscard]] std::optional<std::string> undecided_value(Field field, std::string_view id) const {
    return undecided_.value_of ? undecided_.value_of(index_.key(field, id)) : std::nullopt;
  }
  [[nodiscard]] std::string expected_value(const Slot& node, Field field) const {
    return undecided_value(field, node.id).value_or(std::string(node.bytes(field)));
  }
  // True if the index cannot show that a write is unnecessary. Only the coordinator can check the
  // conditions of this edit and of earlier ones.
  [[nodiscard]] bool must_write(Field field, std::string_view id) const {
    return conditional_ || undecided_value(field, id);
  }
  void set_field(const Slot& node, Field field, const std::string& bytes) {
    if (must_write(field, node.id) || node.bytes(field) != bytes) add(put(field, node.id, bytes));
  }
  // Keeps the entries together, in the same mutation as the previous batch if they fit.
  void add_batched(std::vector<Entry> entries);

  [[nodiscard]] std::string_view author_or(std::string_view id) const {
    return author_.empty() ? id : author_;
  }
  [[nodiscard]] Result<const Slot*> visible(std::string_view id) const;
  [[nodiscard]] Result<Place> resolve(std::string_view id, const Placement& placement) const;
  [[nodiscard]] Result<Place> beside_sibling(std::string_view id, const Placement& placement) const;
  Status choose_model(const std::string& name, std::size_t dimension);
  Status set_embedding(std::string_view id, const std::vector<float>& values,
                       const EmbeddingOptions& options);

  const Index& index_;
  Coverage coverage_;
  std::string_view author_;
  const TextMerges& merges_;
  const Undecided& undecided_;
  bool conditional_;
  Plan plan_;
  std::size_t batch_bytes_ = 0;  // 0: no batch is open
  std::optional<Model> model_;
};

Status Planner::operator()(const NewNode& node) {
  if (const Slot* existing = index_.find(node.id))
    return failed(Code::kConflict,
                  fmt::format("node '{}' already exists{}", printable(node.id, 64),
                              index_.deleted_at(existing) ? " and is soft-deleted" : ""));
  if (!undecided_value(Field::kPlace, node.id).value_or("").empty())
    return failed(Code::kConflict,
                  fmt::format("node '{}' is already being created", printable(node.id, 64)));
  const Result<Place> place = resolve(node.id, node.place);
  if (!place) return std::unexpected(place.error());
  std::string metadata;
  if (!node.metadata.empty()) metadata = to_json(*parse_json_document(node.metadata));
  if (!node.embedding.empty())
    if (Status chosen = choose_model(node.embedding_options.model, node.embedding.size()); !chosen)
      return chosen;
  // The coordinator recognizes a creation by this order: text first, place last.
  std::vector<Entry>& group = plan_.writes.emplace_back();
  group.push_back(put(Field::kText, node.id, node.content));
  if (!metadata.empty()) group.push_back(put(Field::kMeta, node.id, metadata));
  if (!node.type.empty()) group.push_back(put(Field::kType, node.id, node.type));
  if (!node.embedding.empty()) {
    group.push_back(put(Field::kVector, node.id, quantize(node.embedding, model_->name)));
    ++plan_.embeddings_sent;
  }
  group.push_back(put(Field::kPlace, node.id, encode_place(*place)));
  return {};
}

Status Planner::operator()(const NodeUpdate& update) {
  const Result<const Slot*> found = visible(update.id);
  if (!found) return std::unexpected(found.error());
  const Slot& node = **found;
  if (update.content) {
    const Result<std::string> content =
        rebased_content(update, expected_value(node, Field::kText),
                        text_merge_rule(merges_, index_.key(Field::kText, node.id)));
    if (!content) return std::unexpected(content.error());
    set_field(node, Field::kText, *content);
  }
  if (update.type) set_field(node, Field::kType, *update.type);
  if (!update.metadata_patch.empty()) {
    const std::string metadata = expected_value(node, Field::kMeta);
    const auto patched = apply_merge_patch(metadata, update.metadata_patch);
    if (!patched) return std::unexpected(patched.error());
    set_field(node, Field::kMeta, *patched);
    if (metadata.empty()) plan_.writes.back().front().metadata[kFirstMetadata] = "true";
  }
  return set_embedding(update.id, update.embedding, update.embedding_options);
}

Status Planner::operator()(const MoveNode& move) {
  if (index_.find(move.id) == nullptr) return no_such_node(index_.name(), move.id);
  const Result<Place> place = resolve(move.id, move.place);
  if (!place) return std::unexpected(place.error());
  add(put(Field::kPlace, move.id, encode_place(*place)));
  return {};
}

Status Planner::operator()(const SoftDelete& deletion) {
  const Slot* const node = index_.find(deletion.id);
  if (node == nullptr) return no_such_node(index_.name(), deletion.id);
  set_field(*node, Field::kTrash, "deleted");
  return {};
}

Status Planner::operator()(const HardDelete& deletion) {
  const Slot* const top = index_.find(deletion.id);
  if (top == nullptr) return no_such_node(index_.name(), deletion.id);
  std::vector<const Slot*> nodes;
  walk(*top, [&](const Slot& node, std::size_t /*depth*/) {
    nodes.push_back(&node);
    return true;
  });
  // Children go first, so that what remains between two commits is still a tree.
  std::ranges::reverse(nodes);
  for (const Slot* node : nodes) {
    std::vector<Entry> entries;
    for (const Field field : kNodeFields)
      if (field == Field::kPlace || node->has(field)) entries.push_back(erase(field, node->id));
    entries.front().expect = ExpectUnchanged{};
    add_batched(std::move(entries));
  }
  return {};
}

Status Planner::operator()(const Undelete& undelete) {
  const Slot* const node = index_.find(undelete.id);
  if (node == nullptr) return no_such_node(index_.name(), undelete.id);
  if (const Slot* above = index_.deleted_at(node->parent); above != nullptr && above != node)
    return failed(Code::kRejected,
                  fmt::format("'{}' is inside the deleted node '{}'; undelete that or move it out",
                              printable(node->id, 64), printable(above->id, 64)));
  if (must_write(Field::kTrash, node->id) || node->has(Field::kTrash))
    add(erase(Field::kTrash, node->id));
  return {};
}

Status Planner::operator()(const EmbedNodes& embed) {
  for (const auto& [id, values] : embed.vectors) {
    const Slot* const node = index_.find(id);
    if (node == nullptr) return no_such_node(index_.name(), id);
    if (values.empty() && (must_write(Field::kVector, id) || node->has(Field::kVector)))
      add_batched({erase(Field::kVector, id)});
    if (Status set = set_embedding(id, values, embed.options); !set) return set;
  }
  return {};
}

void Planner::add_batched(std::vector<Entry> entries) {
  std::size_t bytes = 0;
  for (const Entry& entry : entries) bytes += input_bytes(entry);
  if (batch_bytes_ == 0 || batch_bytes_ + bytes > limits::kGroupBytes ||
      plan_.writes.back().size() + entries.size() > limits::kGroupEntries) {
    plan_.writes.emplace_back();
    batch_bytes_ = 0;
  }
  batch_bytes_ += bytes;
  std::ranges::move(entries, std::back_inserter(plan_.writes.back()));
}

Result<const Slot*> Planner::visible(std::string_view id) const {
  const Slot* const node = index_.find(id);
  if (node == nullptr) return no_such_node(index_.name(), id);
  if (const Slot* deleted = index_.deleted_at(node))
    return failed(Code::kNotFound, fmt::format("node '{}' is deleted; undelete '{}' first",
                                               printable(id, 64), printable(deleted->id, 64)));
  return node;
}

Result<Place> Planner::resolve(std::string_view id, const Placement& placement) const {
  Result<Place> place = Place{placement.parent, {}};
  if (!placement.before.empty() || !placement.after.empty()) {
    place = beside_sibling(id, placement);
    if (!place) return place;
  } else if (coverage_ == Coverage::kWholeTree) {
    place->position = index_.end_position(place->parent, author_or(id));
    if (place->position <= undecided_.last_position)
      place->position = position_between(undecided_.last_position, {}, author_or(id));
  }
  if (place->parent.empty()) return place;
  if (const auto parent = visible(place->parent); !parent) return std::unexpected(parent.error());
  if (index_.would_cycle(id, place->parent))
    return failed(Code::kRejected, cycle_text(id, place->parent));
  return place;
}

Result<Place> Planner::beside_sibling(std::string_view id, const Placement& placement) const {
  const bool after = !placement.after.empty();
  const Result<const Slot*> found = visible(after ? placement.after : placement.before);
  if (!found) return std::unexpected(found.error());
  const Slot& sibling = **found;
  if (sibling.id == id) return failed(Code::kRejected, "a node cannot be its own sibling");
  if (!placement.parent.empty() && placement.parent != sibling.parent_id())
    return failed(Code::kRejected,
                  fmt::format("'{}' is not a child of '{}'", printable(sibling.id, 64),
                              printable(placement.parent, 64)));
  const auto& siblings = sibling.parent->children;
  const auto next = after ? siblings.upper_bound(&sibling) : siblings.find(&sibling);
  const Position open;
  return Place{std::string(sibling.parent_id()),
               position_between(next == siblings.begin() ? open : (*std::prev(next))->position,
                                next == siblings.end() ? open : (*next)->position, author_or(id))};
}

// A tree without embeddings takes any model. If the index does not show whether there are any, the
// coordinator decides.
Status Planner::choose_model(const std::string& name, std::size_t dimension) {
  Model given{name, dimension};
  if (name.empty()) given.name = index_.model() ? index_.model()->name : "default";
  if (model_) return check_same_model(*model_, given);
  if (Status allowed = check_model_change(index_, given); !allowed) return allowed;
  if (index_.model() != given) add_batched({put(Field::kModel, {}, encode_model(given))});
  model_ = std::move(given);
  return {};
}

Status Planner::set_embedding(std::string_view id, const std::vector<float>& values,
                              const EmbeddingOptions& options) {
  if (values.empty()) return {};
  if (Status chosen = choose_model(options.model, values.size()); !chosen) return chosen;
  // A skipped vector is stored nowhere, so small changes add up until they cross the threshold.
  const Slot* const node = index_.find(id);
  const std::string_view sent = node != nullptr ? index_.vector_of(*node) : std::string_view();
  if (options.threshold && !sent.empty() && !must_write(Field::kVector, id) &&
      cosine_similarity(values, sent) >= *options.threshold) {
    ++plan_.embeddings_skipped;
    return {};
  }
  ++plan_.embeddings_sent;
  add_batched({put(Field::kVector, id, quantize(values, model_->name))});
  return {};
}

// A later mutation could find its dependencies changed, even by an earlier part of the same edit.
Status join_writes(Plan& plan, const Call& call) {
  std::vector<Entry> group;
  for (std::vector<Entry>& entries : plan.writes)
    std::ranges::move(entries, std::back_inserter(group));
  if (group.empty())
    return failed(Code::kRejected, R"(an edit with "depends_on" must write something)");
  // A creation starts with its text and ends with its place. An update starts with its metadata,
  // which has its own basis.
  if (std::holds_alternative<NewNode>(call.action))
    std::ranges::stable_partition(group,
                                  [](const Entry& one) { return is_field(one.key, Field::kText); });
  if (std::holds_alternative<NodeUpdate>(call.action))
    std::ranges::stable_partition(group,
                                  [](const Entry& one) { return is_field(one.key, Field::kMeta); });
  group.front().dependencies = call.dependencies;
  if (const Status valid = check_entries(group); !valid)
    return failed(Code::kRejected,
                  R"(an edit with "depends_on" is one atomic write: )" + valid.error().text);
  plan.writes = {std::move(group)};
  return {};
}

}  // namespace

Result<Plan> plan_edit(const Index& index, const Call& call, Coverage coverage,
                       std::string_view author, const TextMerges& merges,
                       const Undecided& undecided) {
  const bool conditional = !call.dependencies.empty();
  Planner planner(index, coverage, author, merges, undecided, conditional);
  if (Status planned = std::visit(planner, call.action); !planned)
    return std::unexpected(std::move(planned.error()));
  Plan plan = planner.take();
  if (Status joined = conditional ? join_writes(plan, call) : Status(); !joined)
    return std::unexpected(std::move(joined.error()));
  for (std::vector<Entry>& entries : plan.writes)
    entries.front().expires_millis = call.expires_millis;
  return plan;
}

Outcome initial_outcome(const Plan& plan, Revision seen) {
  Outcome outcome;
  outcome.code = Code::kCommitted;
  outcome.revision = seen;
  if (plan.embeddings_skipped > 0)
    outcome.text =
        fmt::format("skipped {} of {} embeddings as similar to the last ones sent",
                    plan.embeddings_skipped, plan.embeddings_skipped + plan.embeddings_sent);
  return outcome;
}

void combine_outcome(Outcome& total, const Outcome& part) {
  const bool changed = total.changed || part.changed;
  const bool notable =
      exit_code(part.code) != 0 || part.conflict != ConflictKind::kNone || !part.text.empty();
  if (exit_code(total.code) == 0 && notable) total = part;
  total.changed = changed;
  total.level = part.level;
  total.revision = part.revision;
}

}  // namespace waggle::tree
