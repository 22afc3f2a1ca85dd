// The join of registers, by their JSON structure.

#include <algorithm>
#include <deque>
#include <tuple>

#include "base/json/json_document.h"
#include "base/json/json_number.h"
#include "resolver/join/join.h"

namespace waggle {
namespace {

// One input's value at some path.
struct JsonSide {
  const Json* value;
  Hlc stamp;
  const MergeState* state;  // of the current value; null for an offer
};

// A total order: by kind, numbers by value, the rest by text.
bool json_less(const Json& a, const Json& b) {
  if (a.content.index() != b.content.index()) return a.content.index() < b.content.index();
  if (a.text() != nullptr) return *a.text() < *b.text();
  if (a.number() != nullptr) {
    if (less_json_number(a.number()->text, b.number()->text)) return true;
    if (less_json_number(b.number()->text, a.number()->text)) return false;
  }
  return to_json(a) < to_json(b);
}

Json array_union(const std::vector<JsonSide>& sides) {
  const Json& first = *sides.front().value;
  if (std::ranges::all_of(sides, [&](const JsonSide& side) { return *side.value == first; }))
    return first;
  std::map<std::string, const Json*> distinct;
  for (const JsonSide& side : sides)
    for (const Json& item : *side.value->array()) distinct.emplace(to_json(item), &item);
  Json::Array items;
  for (const auto& [text, item] : distinct) items.push_back(*item);
  const auto numbers_end = std::stable_partition(
      items.begin(), items.end(), [](const Json& item) { return item.number() != nullptr; });
  std::sort(items.begin(), numbers_end, json_less);
  return {std::move(items)};
}

// Records in `state` the timestamp of each field that differs from its parent's.
Json join_json(std::vector<JsonSide> sides, PathHash path, Hlc parent, MergeState& state) {
  const JsonSide last = std::ranges::max(sides, [](const JsonSide& a, const JsonSide& b) {
    return a.stamp != b.stamp ? a.stamp < b.stamp : json_less(*a.value, *b.value);
  });
  if (last.stamp != parent) state.stamps[path] = last.stamp;
  std::erase_if(sides, [&](const JsonSide& side) {
    return side.value->content.index() != last.value->content.index();
  });
  if (last.value->number() != nullptr)
    return *std::ranges::max(sides, json_less, [](const JsonSide& side) {
              return *side.value;
            }).value;
  if (last.value->array() != nullptr) return array_union(sides);
  if (last.value->object() == nullptr) return *last.value;

  std::map<std::string_view, std::vector<JsonSide>> fields;
  for (const JsonSide& side : sides) {
    for (const auto& [name, value] : *side.value->object()) {
      const Hlc stamp = side.state != nullptr
                            ? side.state->stamp_or(child_path(path, name), side.stamp)
                            : side.stamp;
      fields[name].push_back({&value, stamp, side.state});
    }
  }
  Json::Object object;
  for (auto& [name, values] : fields)
    object.emplace(name, join_json(std::move(values), child_path(path, name), last.stamp, state));
  return {std::move(object)};
}

// The register's document, if it is a JSON number, array or object. Text that spells one counts
// only beside real JSON: `state put` stores text by default, but strings go by last write.
std::optional<Json> structure_of(const Register& value) {
  if (value.content != ContentType::kJson && value.content != ContentType::kText)
    return std::nullopt;
  Result<Json> json = parse_json_document(value.bytes);
  if (!json || (json->number() == nullptr && json->array() == nullptr && json->object() == nullptr))
    return std::nullopt;
  return *std::move(json);
}

struct RegisterSide {
  const Register* value;
  Hlc stamp;
  const MergeState* state;
  bool opaque;

  [[nodiscard]] auto order() const { return std::tie(stamp, value->content, value->bytes, opaque); }
};

}  // namespace

bool joins_by_structure(const Register& a, const Register& b) {
  if (a.content != ContentType::kJson && b.content != ContentType::kJson) return false;
  const std::optional<Json> first = structure_of(a);
  const std::optional<Json> second = structure_of(b);
  return first && second && first->content.index() == second->content.index();
}

Join join_registers(const Record* current, const std::vector<RoundInput>& inputs) {
  std::vector<RegisterSide> sides;
  if (current != nullptr && current->live())
    sides.push_back({&std::get<Register>(*current->value), current->stamp(),
                     current->merge_state.get(), false});
  for (const RoundInput& input : inputs)
    if (input.kind == AnswerKind::kOffer)
      sides.push_back(
          {&input.offer.value, input.offer.stamp(), nullptr, input.offer.hints.crdt.has_value()});
  const RegisterSide last = std::ranges::max(sides, {}, &RegisterSide::order);

  Join join;
  join.value = *last.value;
  join.state.stamps[kRootPath] = last.stamp;
  const bool has_json = std::ranges::any_of(
      sides, [](const RegisterSide& side) { return side.value->content == ContentType::kJson; });
  if (!has_json || last.opaque || !structure_of(*last.value)) return join;

  std::deque<Json> documents;
  std::vector<JsonSide> json_sides;
  for (const RegisterSide& side : sides) {
    std::optional<Json> json = side.opaque ? std::nullopt : structure_of(*side.value);
    if (json)
      json_sides.push_back({&documents.emplace_back(*std::move(json)), side.stamp, side.state});
  }
  const Json joined = join_json(std::move(json_sides), kRootPath, last.stamp, join.state);
  join.value = Register{ContentType::kJson, to_json(joined)};
  return join;
}

}  // namespace waggle
