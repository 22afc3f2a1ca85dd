#include "coordinator/services/tree_service.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "features/tree/conflicts.h"
#include "features/tree/expiry.h"
#include "features/tree/packed_write.h"
#include "features/tree/pending_nodes.h"
#include "features/tree/rules.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

// Refuses a write that counts on a node whose creation was refused. The policy decides about a node
// that was deleted concurrently.
std::optional<Verdict> check_needed_nodes(Ledger& ledger, const tree::Index& index,
                                          const Mutation& mutation, const Standing& standing,
                                          const Author& author) {
  const Entry& entry = mutation.entries[standing.index];
  const bool is_new = tree::creates_node(mutation.entries);
  if (is_client_agent(author.sender()) || (!is_new && !entry.metadata.contains(tree::kNeedsNode)))
    return std::nullopt;
  for (const Key& place : tree::needed_places(entry, is_new)) {
    const std::string_view node = tree::parse_key(place)->node;
    if (index.find(node) != nullptr) continue;
    const RecordPtr tombstone = ledger.find(place);
    if (tombstone && tombstone->version > author.seen && !author.own(tombstone->writer)) continue;
    const bool maybe_compacted = !tombstone && author.seen < standing.floor;
    if (!entry.metadata.contains(tree::kNeedsNode) && maybe_compacted &&
        !ledger.writers().has_refusals(author.sender(), mutation.incarnation))
      continue;
    return Verdict::rejects(
        Reason::kBaseLost,
        fmt::format("node '{}' was not created, or no longer exists; create it and write again",
                    printable(node, 64)));
  }
  return std::nullopt;
}

}  // namespace

Verdict TreeService::judge(const Mutation& mutation, Standing standing, const Author& author,
                           RecordPtr& ancestor) {
  const tree::KeyParts key = *tree::parse_key(mutation.entries[standing.index].key);
  const tree::Index& index = index_of(key.tree);
  if (auto refusal = check_needed_nodes(ledger_, index, mutation, standing, author))
    return *std::move(refusal);
  if (!ancestor && mutation.entries[standing.index].metadata.contains(tree::kFirstMetadata)) {
    auto empty = std::make_shared<Record>();
    empty->writer = step_.system_writer();
    empty->value = Register{ContentType::kJson, "{}"};
    empty->content = content_hash(*empty->value);
    ancestor = std::move(empty);
    standing.ancestor = ancestor.get();
  }
  const RecordPtr place = ledger_.find(index.key(tree::Field::kPlace, key.node));
  return tree::judge_write(index, {mutation, key, standing, author, place.get()},
                           step_.options().policies);
}

Outcome TreeService::park_write(const Mutation& mutation, const Entry& entry, const Author& author,
                                const Verdict& verdict, const Record* ancestor) {
  Outcome outcome = park(entry, author, verdict, ancestor);
  // The only group that is parked is the second creation of an id. Keep its other fields too.
  for (const Entry& other : mutation.entries) {
    const std::optional<tree::KeyParts> key = tree::parse_key(other.key);
    const std::optional<Register> value = tree::register_written(other.op);
    if (&other == &entry || !key || !std::holds_alternative<PutOp>(other.op) ||
        value == register_of(ledger_.find(other.key).get()))
      continue;
    (void)park(other, author, Verdict::parks(tree::conflict_kind_of(key->field), {}), nullptr);
  }
  return outcome;
}

Outcome TreeService::park(const Entry& entry, const Author& author, const Verdict& verdict,
                          const Record* ancestor) {
  const RecordPtr current = ledger_.find(entry.key);
  const Record absent;
  Outcome outcome = conflicts_.park_write(
      entry, author, verdict.conflict, current ? *current : absent, ancestor, /*is_partial=*/true);
  if (outcome.parked && !verdict.text.empty())
    outcome.text = fmt::format("{}; the write is parked as conflict C{}", verdict.text,
                               outcome.parked.value());
  return outcome;
}

std::optional<WriteRefusal> TreeService::validate(std::span<const Candidate> changes) {
  // `state rm --prefix` removes a large tree in full groups, in the order of its keys.
  if (changes.size() == limits::kGroupEntries && std::ranges::none_of(changes, &Candidate::stores))
    return std::nullopt;
  std::map<std::string_view, tree::GroupChanges> groups;
  for (const Candidate& change : changes)
    if (const auto parts = tree::parse_key(*change.key); parts && changes.size() > 1)
      groups[parts->tree].add(index_of(parts->tree), *change.key, change.value);
  for (const Candidate& change : changes) {
    const std::optional<tree::KeyParts> parts = tree::parse_key(*change.key);
    if (!parts) continue;
    const tree::Index& index = index_of(parts->tree);
    const tree::GroupChanges& group = groups[parts->tree];
    Status valid;
    if (!change.stores) {
      valid = tree::check_deletion(index, *parts, group);
    } else if (change.value != nullptr) {
      valid = tree::check_field(index, *parts, *change.value, group);
    } else {
      valid = failed(Code::kRejected, "the keys of a tree can only hold registers");
    }
    if (!valid)
      return WriteRefusal{Code::kRejected, Reason::kInvalid, valid.error().text, *change.key};
  }
  return std::nullopt;
}

std::optional<std::vector<Key>> TreeService::expiring_with(const Key& due) {
  const std::optional<tree::KeyParts> parts = tree::parse_key(due);
  if (!parts) return std::nullopt;
  const auto find = [this](const Key& key) { return ledger_.find(key); };
  std::vector<Key> keys = tree::expired_keys(index_of(parts->tree), *parts,
                                             {step_.options().policies, step_.wall_millis(), find});
  // A parked conflict may still decide that the node stays.
  const auto parked = [this](const Key& key) { return conflicts_.inbox().of_key(key) != nullptr; };
  if (parked(due) || std::ranges::any_of(keys, parked)) keys.clear();
  return keys;
}

void TreeService::review_deletions(const Entry& written, const Attempt& attempt,
                                   const Author& author, Outcome& outcome) {
  if (!tree::is_tree_key(written.key) || !std::holds_alternative<PutOp>(written.op)) return;
  const tree::KeyParts edited = *tree::parse_key(written.key);
  for (const auto& [key, parks] :
       tree::disputed_deletions(index_of(edited.tree), edited, author, step_.options().policies)) {
    outcome.key = key;
    outcome.conflict = ConflictKind::kDeleteUpdate;
    outcome.text = fmt::format("'{}' was deleted concurrently", tree::parse_key(key)->node);
    // The writer may not be allowed to undo the deletion, for example if an ancestor is claimed.
    const Candidate undo = Candidate::deletion(key);
    const std::expected<Permit, WriteRefusal> permit = gate_.admit(attempt, {&undo, 1});
    const bool waits = parks || !permit;
    if (waits)
      outcome.parked =
          park({key, {}, DeleteOp{}, {}}, author, Verdict::parks(outcome.conflict, {}), nullptr)
              .parked;
    if (waits && outcome.parked) {
      outcome.text += fmt::format("; conflict C{} decides whether it is restored with this change",
                                  outcome.parked.value());
      continue;
    }
    if (!permit) {
      outcome.text += " and stays deleted: " + permit.error().text;
      continue;
    }
    ledger_.commit_for_session(
        {{key, ledger_.system_record(std::nullopt, {}, ledger_.find(key).get())}}, *permit);
    outcome.text += " and has been restored";
  }
}

void TreeService::restore() {
  for (const Key& key : ledger_.state().keys_after(tree::kKeyPrefix, {}, SIZE_MAX))
    if (const auto parts = tree::parse_key(key))
      index_of(parts->tree).apply(key, ledger_.find(key));
}

void TreeService::on_commit(const Commit& commit) {
  for (const Change& change : commit.changes) {
    if (!tree::is_tree_key(change.key)) continue;
    tree::Index& index = index_of(tree::parse_key(change.key)->tree);
    index.apply(change.key, change.record);
    if (index.slots() == 0) may_have_empty_trees_ = true;
  }
}

void TreeService::flush() {
  if (!std::exchange(may_have_empty_trees_, false)) return;
  std::erase_if(
      trees_, [](const auto& entry) { return entry.second.slots() == 0 && !entry.second.model(); });
}

tree::Index& TreeService::index_of(std::string_view name) {
  if (const auto found = trees_.find(name); found != trees_.end()) return found->second;
  may_have_empty_trees_ = true;
  return trees_.try_emplace(std::string(name), std::string(name)).first->second;
}

bool TreeService::resolves(const Key& key) const {
  return tree::is_tree_key(key);
}

bool TreeService::marks_deletion(const Key& key) const {
  return tree::is_field(key, tree::Field::kTrash);
}

bool TreeService::is_packed(const Mutation& mutation) const {
  return tree::is_packed_write(mutation);
}

Result<Mutation> TreeService::expand(const Session& session, const Mutation& packed) {
  const auto find_base = [&](const Key& key, Revision version) -> RecordPtr {
    // Whether a difference applies would reveal something about the value.
    if (!session.rights->allows(Act::kRead, key.value())) return nullptr;
    RecordPtr base = ledger_.find(key);
    if (!base || base->version == version) return base;
    const RecordPtr ancestor = ledger_.history().at(key, version);
    base = ancestor ? ancestor : ledger_.state().held_at(key, version, *base);
    return base && base->version == version ? base : nullptr;
  };
  auto entries = tree::unpack_write(std::get<PutOp>(packed.entries.front().op).bytes, find_base);
  if (!entries) return std::unexpected(std::move(entries.error()));
  Mutation mutation = packed;
  mutation.entries = *std::move(entries);
  return mutation;
}

}  // namespace waggle::coord
