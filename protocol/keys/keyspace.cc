#include "protocol/keys/keyspace.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "base/text.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/keys/work_keys.h"
#include "protocol/values/detached.h"

namespace waggle {

struct ObjectLayout {
  std::vector<Key> (*keys)(const Key&);
  std::optional<Key> (*required)(const Key&, const Register&);
  std::string (*dependents)(const Key&);
  Status (*check_claim)(std::string_view pattern);
};

namespace {

std::vector<Key> node_keys(const Key& key) {
  const std::optional<tree::KeyParts> parts = tree::parse_key(key);
  if (!parts || parts->field == tree::Field::kModel) return {key};
  std::vector<Key> keys;
  keys.reserve(tree::kNodeFields.size());
  for (const tree::Field field : tree::kNodeFields)
    keys.push_back(tree::make_key(parts->tree, field, parts->node));
  // Only a key that was written by hand can be this long.
  const auto too_long = [](const Key& part) { return part.value().size() > limits::kKeyBytes; };
  if (std::ranges::any_of(keys, too_long)) return {key};
  return keys;
}

std::optional<Key> required_by_node(const Key& key, const Register& value) {
  const std::optional<tree::KeyParts> parts = tree::parse_key(key);
  if (!parts) return std::nullopt;
  if (parts->field == tree::Field::kVector) return tree::make_key(parts->tree, tree::Field::kModel);
  if (parts->field != tree::Field::kPlace) return std::nullopt;
  const std::string_view parent = tree::parent_in_place(value.bytes);
  Key place = tree::make_key(parts->tree, tree::Field::kPlace, parent);
  if (parent.empty() || !check_key(place.value())) return std::nullopt;
  return place;
}

std::string node_dependents(const Key& key) {
  const std::optional<tree::KeyParts> parts = tree::parse_key(key);
  if (parts && parts->field == tree::Field::kPlace)
    return tree::make_key(parts->tree, tree::Field::kPlace, "*").value();
  if (parts && parts->field == tree::Field::kModel)
    return tree::make_key(parts->tree, tree::Field::kVector, "*").value();
  return {};
}

// A wildcard inside the tree's name or the field's would hide which nodes the claim covers.
Status check_tree_claim(std::string_view pattern) {
  const std::string_view rest = pattern.substr(tree::kKeyPrefix.size());
  const std::size_t slash = rest.find('/');
  const bool named = slash != std::string_view::npos && is_plain_key(rest.substr(0, slash));
  const std::string_view inside = named ? rest.substr(slash + 1) : rest;
  if (inside == "*" || inside.empty() ||
      (named && (inside.starts_with("*/") || tree::parse_key(Key(pattern)))))
    return {};
  return failed(Code::kRejected,
                fmt::format("claim: '{}' names no tree or node; use '~tree/TREE/*' for a tree, or "
                            "'~tree/TREE/place/NODE' for a node",
                            pattern));
}

constexpr ObjectLayout kNodeLayout{node_keys, required_by_node, node_dependents, check_tree_claim};

// A report, a change of a task or of a group's settings, or a pause.
bool finishes_task(std::string_view key, const Op& op, bool exists) {
  const auto* put = std::get_if<PutOp>(&op);
  return exists || key.starts_with(kTaskGroupKeys) ||
         (put != nullptr && put->bytes == kPauseReport);
}

bool always_finishes(std::string_view /*key*/, const Op& /*op*/, bool /*exists*/) {
  return true;
}

constexpr std::array kKeyspaces = {
    Keyspace{.prefix = tree::kKeyPrefix,
             .contents = "trees",
             .command = "waggle tree",
             .portable = true,
             .has_own_rules = false,
             .holds_documents = false,
             .layout = &kNodeLayout},
    Keyspace{presence::kMarkerKeys, "presence markers", "waggle presence"},
    Keyspace{.prefix = presence::kEntityKeys,
             .contents = "durable entities",
             .command = "waggle presence",
             .portable = true},
    Keyspace{kClaimKeys, "claims", "waggle claim"},
    Keyspace{.prefix = kTaskKeys,
             .contents = "tasks",
             .command = "waggle task",
             .work = {.finishes = finishes_task, .is_queue = true},
             .detaches_above = kInlineTaskMemberBytes},
    Keyspace{kProposalKeys, "proposals", "waggle propose"},
    Keyspace{.prefix = kVoteKeys,
             .contents = "votes",
             .command = "waggle propose",
             .work = {.finishes = always_finishes}},
    Keyspace{.prefix = kMailKeys,
             .contents = "messages",
             .command = "waggle message",
             .is_private = true,
             .replicated = false,
             .counted = false,
             .checks_access = true,
             .holds_documents = false,
             .work = {.unfenced = true}},
    Keyspace{.prefix = kProfileKeys,
             .contents = "profiles",
             .command = "waggle agent describe",
             .checks_access = true,
             .work = {.starts = true}},
    Keyspace{.prefix = kResendLostKey,
             .contents = "decisions about a restore",
             .command = "waggle agent resend",
             .checks_access = true,
             .work = {.finishes = always_finishes}},
};

// Forgetting an uncounted tombstone does not raise the floor, so no replica may hold its key.
static_assert(std::ranges::none_of(kKeyspaces, [](const Keyspace& space) {
  return space.replicated && (space.is_private || !space.counted);
}));

const ObjectLayout* layout_of(std::string_view key) {
  const Keyspace* const space = keyspace_of(key);
  return space != nullptr ? space->layout : nullptr;
}

}  // namespace

const Keyspace* find_keyspace(std::string_view key) {
  for (const Keyspace& space : kKeyspaces)
    if (key.starts_with(space.prefix)) return &space;
  return nullptr;
}

Status check_portable(const Key& key, std::string_view participle) {
  const Keyspace* const space = keyspace_of(key.value());
  if (space == nullptr || space->portable) return {};
  return failed(Code::kRejected, fmt::format("{} cannot be {}", space->contents, participle));
}

bool has_layout(std::string_view key) {
  return layout_of(key) != nullptr;
}

std::vector<Key> object_keys(const Key& key) {
  const ObjectLayout* const layout = layout_of(key.value());
  return layout != nullptr ? layout->keys(key) : std::vector{key};
}

std::optional<Key> required_key(const Key& key, const Register& value) {
  const ObjectLayout* const layout = layout_of(key.value());
  return layout != nullptr ? layout->required(key, value) : std::nullopt;
}

std::string dependents_glob(const Key& key) {
  const ObjectLayout* const layout = layout_of(key.value());
  return layout != nullptr ? layout->dependents(key) : std::string();
}

Status check_reserved_claim(std::string_view pattern) {
  if (is_task_key(pattern)) return {};
  if (const ObjectLayout* layout = layout_of(pattern)) return layout->check_claim(pattern);
  return failed(Code::kRejected,
                fmt::format("claim: '{}' is reserved; {}", pattern,
                            presence::is_entity_key(pattern)
                                ? "only its owner can change an entity, so claim a region instead"
                                : "of the keys that begin with '~', only tasks, trees, regions and "
                                  "files can be claimed"));
}

}  // namespace waggle
