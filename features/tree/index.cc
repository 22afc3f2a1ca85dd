#include "features/tree/index.h"

#include <algorithm>
#include <tuple>

namespace waggle::tree {
namespace {

const Slot* first_of_cycle(const Slot* member) {
  const Slot* first = member;
  for (const Slot* next = member->parent; next != member; next = next->parent)
    if (next->id < first->id) first = next;
  return first;
}

// The member at which top_level() opens the cycle that `node` is in or below, or null.
const Slot* cycle_opening(const Slot* node) {
  for (const Slot* fast = node; fast->parent != nullptr && fast->parent->parent != nullptr;) {
    node = node->parent;
    fast = fast->parent->parent;
    if (node == fast) return first_of_cycle(node);
  }
  return nullptr;
}

}  // namespace

bool Slot::SiblingOrder::operator()(const Slot* a, const Slot* b) const {
  return std::tie(a->position, a->id) < std::tie(b->position, b->id);
}

std::string_view Slot::bytes(Field field) const {
  if (!has(field)) return {};
  return std::get<Register>(*record(field)->value).bytes;
}

void Index::apply(const Key& key, RecordPtr record) {
  const std::optional<KeyParts> parts = parse_key(key);
  if (!parts || parts->tree != name_) return;
  if (record && !(record->live() && std::holds_alternative<Register>(*record->value)))
    record = nullptr;
  if (parts->field == Field::kModel) {
    model_ = record ? decode_model(std::get<Register>(*record->value).bytes) : std::nullopt;
    return;
  }
  Slot& node = intern(parts->node);
  const std::size_t field = std::to_underlying(parts->field);
  const bool existed = node.exists();
  if (node.records[field]) --counts_[field];
  if (record) {
    ++counts_[field];
    version_ = std::max(version_, record->version);
  }
  node.records[field] = std::move(record);
  if (parts->field == Field::kPlace || node.exists() != existed) relink(node);
  drop_if_unused(node);
}

Slot& Index::intern(std::string_view id) {
  if (id.empty()) return root_;
  auto found = slots_.find(id);
  if (found == slots_.end()) {
    found = slots_.try_emplace(std::string(id)).first;
    found->second.id = found->first;
  }
  return found->second;
}

void Index::relink(Slot& node) {
  Slot* const former = std::exchange(node.parent, nullptr);
  if (former != nullptr) former->children.erase(&node);
  if (node.exists()) {
    Place place = decode_place(node.bytes(Field::kPlace)).value_or(Place());
    node.position = std::move(place.position);
    node.parent = &intern(place.parent);
    node.parent->children.insert(node.parent->children.end(), &node);
  }
  if (former != nullptr && former != &node) drop_if_unused(*former);
}

void Index::drop_if_unused(const Slot& slot) {
  if (&slot == &root_ || !slot.children.empty()) return;
  if (std::ranges::none_of(kNodeFields, [&](Field field) { return slot.has(field); }))
    slots_.erase(slots_.find(slot.id));
}

const Slot* Index::slot(std::string_view id) const {
  if (id.empty()) return &root_;
  const auto found = slots_.find(id);
  return found == slots_.end() ? nullptr : &found->second;
}

const Slot* Index::find(std::string_view id) const {
  const Slot* const found = slot(id);
  return found != nullptr && found->exists() ? found : nullptr;
}

std::string_view Index::vector_of(const Slot& node) const {
  const std::string_view vector = node.bytes(Field::kVector);
  if (vector.empty() || !model_ || !check_quantized(vector, *model_)) return {};
  return vector;
}

Position Index::end_position(std::string_view parent, std::string_view author) const {
  const Slot* const above = slot(parent);
  if (above == nullptr || above->children.empty()) return position_between({}, {}, author);
  return position_between((*above->children.rbegin())->position, {}, author);
}

const Slot* Index::any_with(Field field) const {
  const Slot* found = nullptr;
  for (const Slot* top : top_level()) {
    walk(*top, [&](const Slot& node, std::size_t /*depth*/) {
      if (found != nullptr || node.has(Field::kTrash)) return false;
      if (node.has(field)) found = &node;
      return true;
    });
  }
  if (found != nullptr) return found;
  for (const auto& [id, hidden] : slots_)
    if (hidden.has(field) && (found == nullptr || hidden.id < found->id)) found = &hidden;
  return found;
}

const Slot* Index::deleted_at(const Slot* node) const {
  if (count(Field::kTrash) == 0) return nullptr;
  return find_upward(node, [](const Slot& above) { return above.has(Field::kTrash); });
}

bool Index::would_cycle(std::string_view node, std::string_view parent) const {
  if (node == parent) return true;
  const Slot* const moved = slot(node);
  if (moved == nullptr || moved->children.empty()) return false;
  return find_upward(slot(parent), [&](const Slot& above) { return above.parent == moved; }) !=
         nullptr;
}

std::vector<const Slot*> Index::top_level() const {
  std::vector<const Slot*> strays;
  std::unordered_map<const Slot*, const Slot*> reached_from;
  for (const auto& [id, start] : slots_) {
    if (!start.exists()) strays.insert(strays.end(), start.children.begin(), start.children.end());
    if (start.children.empty()) continue;
    const Slot* next = &start;
    while (next != nullptr && reached_from.emplace(next, &start).second) next = next->parent;
    if (next != nullptr && reached_from.at(next) == &start) strays.push_back(first_of_cycle(next));
  }
  std::ranges::sort(strays, Slot::SiblingOrder());
  strays.insert(strays.begin(), root_.children.begin(), root_.children.end());
  return strays;
}

void walk(const Slot& top, const std::function<bool(const Slot&, std::size_t depth)>& visit) {
  const Slot* const opening = top.children.empty() ? nullptr : cycle_opening(&top);
  std::vector<std::pair<const Slot*, std::size_t>> stack = {{&top, 0}};
  while (!stack.empty()) {
    const auto [node, depth] = stack.back();
    stack.pop_back();
    if (!visit(*node, depth)) continue;
    for (auto child = node->children.rbegin(); child != node->children.rend(); ++child)
      if (*child != opening) stack.emplace_back(*child, depth + 1);
  }
}

}  // namespace waggle::tree
