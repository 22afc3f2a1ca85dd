#include "resolver/patch_targets.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "base/hash.h"
#include "base/json/json_pointer.h"
#include "base/overload.h"
#include "resolver/update.h"

namespace waggle {
namespace {

// Beyond this, the whole document is a merge patch's one target. Each path repeats its parents.
constexpr std::size_t kTargetBytesMax = std::size_t{8} << 20;

Json document_of(const Register* value) {
  return value != nullptr ? parse_json_document(value->bytes).value_or(Json()) : Json();
}

// Makes `into` equal to `from` at the path, or where the path leaves the objects of either.
void copy_target(const Json& from, std::span<const std::string> path, Json& into) {
  if (path.empty() || from.object() == nullptr || into.object() == nullptr) {
    into = from;
  } else if (const Json* const member = from.find(path.front())) {
    copy_target(*member, path.subspan(1), (*into.object())[path.front()]);
  } else {
    into.erase(path.front());
  }
}

PartPath part_at(const std::vector<std::string>& path, std::size_t depth) {
  PartPath part;
  for (const std::string& name : std::span(path).first(std::min(depth, kJsonNestingMax)))
    part = part_below(std::move(part), name);
  return part;
}

}  // namespace

bool is_patch_list(const Op& op) {
  const auto* patch = std::get_if<PatchOp>(&op);
  return patch != nullptr && patch_form_of(patch->text) == PatchForm::kList;
}

bool replaces_part(const Op& op) {
  return std::holds_alternative<PatchOp>(op) ||
         (!field_path(op).empty() && is_one_of<PutOp, DeleteOp>(op_at_path(op)));
}

PatchTargets::PatchTargets(const Op& op, const Register* document)
    : document_(document_of(document)) {
  if (const auto* patch = std::get_if<PatchOp>(&op))
    add_patch(*patch);
  else
    paths_ = {field_path(op)};
  hashes_ = hashes_in(document_);
}

void PatchTargets::add_patch(const PatchOp& patch) {
  const Json changes = parse_json_document(patch.text).value_or(Json());
  is_list_ = changes.array() != nullptr;
  if (is_list_) {
    for (const Json& operation : *changes.array()) add_operation(operation);
  } else {
    Path root;
    std::size_t bytes = 0;
    add_members(changes, root, 0, bytes);
    if (bytes > kTargetBytesMax) {
      paths_ = {Path()};
      unwritten_.clear();
    }
  }
}

void PatchTargets::add_members(const Json& patch, Path& path, std::size_t path_bytes,
                               std::size_t& all_bytes) {
  if (all_bytes > kTargetBytesMax) return;
  if (patch.object() == nullptr || (patch.object()->empty() && !path.empty())) {
    all_bytes += path_bytes;
    if (patch.object() != nullptr) unwritten_.insert(paths_.size());
    return paths_.push_back(path);
  }
  for (const auto& [name, member] : *patch.object()) {
    path.push_back(name);
    add_members(member, path, path_bytes + sizeof(std::string) + name.size(), all_bytes);
    path.pop_back();
  }
}

void PatchTargets::add_operation(const Json& operation) {
  const Json* const verb = operation.find("op");
  if (verb == nullptr || *verb == "test") return;
  for (const char* name : {"path", "from"})
    if (const Json* pointer = operation.find(name);
        pointer != nullptr && pointer->text() != nullptr)
      paths_.push_back(parse_json_pointer(*pointer->text()).value_or(Path()));
  if (*verb == "copy" && !paths_.empty()) unwritten_.insert(paths_.size() - 1);
}

PatchTargets::Found PatchTargets::find(const Json& document, const Path& path) const {
  Found found{&document, 0};
  for (; found.depth < path.size() && found.value->object() != nullptr; ++found.depth) {
    found.value = found.value->find(path[found.depth]);
    if (found.value == nullptr) return found;
  }
  // An append replaces nothing.
  const bool appends = is_list_ && found.depth + 1 == path.size() && path.back() == "-" &&
                       found.value->array() != nullptr;
  if (appends || (found.depth < path.size() && found.value->is_null())) found.value = nullptr;
  return found;
}

std::vector<std::uint64_t> PatchTargets::hashes_in(const Json& document) const {
  // Many operations can name one large array.
  std::map<const Json*, std::uint64_t> known{{nullptr, 0}};
  std::vector<std::uint64_t> hashes;
  hashes.reserve(paths_.size());
  for (const Path& path : paths_) {
    const Json* const value = find(document, path).value;
    const auto [entry, is_new] = known.try_emplace(value);
    if (is_new) entry->second = hash128(value->canonical()).low;
    hashes.push_back(entry->second);
  }
  return hashes;
}

std::uint64_t PatchTargets::digest() const {
  std::string text;
  std::set<const Json*> added{nullptr};
  for (const Path& path : paths_) {
    const auto [value, depth] = find(document_, path);
    text += (depth == path.size() && added.insert(value).second ? value->canonical() : "") + '\n';
  }
  return hash128(text).low | 1U;
}

bool PatchTargets::is_position(const Path& path) const {
  const auto [value, depth] = find(document_, path);
  return is_list_ && value != nullptr && value->array() != nullptr && depth < path.size();
}

bool PatchTargets::misses_position(const std::vector<std::uint64_t>& seen) const {
  for (std::size_t i = 0; i < paths_.size(); ++i)
    if (is_position(paths_[i]) && (i >= seen.size() || seen[i] != hashes_[i])) return true;
  return false;
}

std::vector<PartPath> PatchTargets::indexed_arrays() const {
  std::set<PartPath> arrays;
  for (const Path& path : paths_)
    if (is_position(path)) arrays.insert(part_at(path, find(document_, path).depth));
  return {arrays.begin(), arrays.end()};
}

std::vector<PartPath> PatchTargets::named_parts() const {
  std::set<PartPath> parts;
  for (std::size_t i = 0; i < paths_.size(); ++i)
    if (!unwritten_.contains(i)) parts.insert(part_at(paths_[i], paths_[i].size()));
  return {parts.begin(), parts.end()};
}

std::vector<PatchTargets::Target> PatchTargets::changed_in(const Register& result) const {
  const std::vector<std::uint64_t> after = hashes_in(document_of(&result));
  std::vector<Target> targets;
  std::set<const Json*> values;  // several paths can end at the same one
  for (std::size_t i = 0; i < paths_.size(); ++i) {
    const auto [value, depth] = find(document_, paths_[i]);
    if (hashes_[i] == after[i] || (value != nullptr && !values.insert(value).second)) continue;
    targets.push_back(
        {i, part_at(paths_[i], value != nullptr ? depth : paths_[i].size()), value != nullptr});
  }
  return targets;
}

std::vector<std::string> PatchTargets::pointers(const std::vector<Target>& targets) const {
  std::vector<std::string> all;
  for (const Target& target : targets) {
    std::string& pointer = all.emplace_back();
    for (const std::string& name : paths_[target.index])
      pointer = json_pointer_below(pointer, name);
  }
  std::ranges::sort(all);
  return all;
}

std::optional<Register> PatchTargets::without(const std::vector<Target>& targets,
                                              const Register& result) const {
  if (is_list_) return std::nullopt;
  Json rest = document_of(&result);
  for (const Target& target : targets) copy_target(document_, paths_[target.index], rest);
  return Register{result.content, rest.canonical()};
}

}  // namespace waggle
