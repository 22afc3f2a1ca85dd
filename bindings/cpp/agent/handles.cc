#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/format.h>
#include <waggle/agent.h>
#include <waggle/handles.h>

#include "base/json/json_document.h"
#include "base/parse_number.h"
#include "bindings/cpp/conversion/convert.h"
#include "crdt/amount.h"

namespace waggle {
namespace {

constexpr std::uint64_t kAmountMax = std::numeric_limits<std::int64_t>::max();

const StateItem* field_of(const StateItem& map, const std::string& name, ItemType type) {
  const auto found = std::ranges::find_if(
      map.fields, [&](const StateItem& field) { return field.key == name && field.type == type; });
  return found == map.fields.end() ? nullptr : &*found;
}

// A member of what AgentHandle::find() returned, or `absent` if there is no value.
template <typename T>
Expected<T> member_of(Expected<std::optional<StateItem>> item, auto member, T absent = T()) {
  if (!item) return std::unexpected(std::move(item.error()));
  if (!*item) return absent;
  return T(std::move(**item).*member);
}

}  // namespace

// ---- what all share ----------------------------------------------------------------------------

std::string AgentHandle::name() const {
  std::string name = "'" + key_ + "'";
  for (const std::string& one : field_) name += " / '" + one + "'";
  return name;
}

std::vector<std::string> AgentHandle::inner(std::string name) const {
  std::vector<std::string> path = field_;
  path.push_back(std::move(name));
  return path;
}

Failure AgentHandle::too_large(std::string_view what) const {
  return {StatusCode::kRejected,
          fmt::format("{}: {}: expected at most {}", name(), what, kAmountMax)};
}

Expected<WriteTicket> AgentHandle::write(WriteGroup group) const {
  for (const std::string& one : field_) group.field(one);
  return agent_.write(group);
}

Expected<WriteTicket> AgentHandle::append(std::vector<std::string> inserted, ItemType type) const {
  return agent_.append(key_, field_, std::move(inserted), type);
}

Expected<std::optional<StateItem>> AgentHandle::find(ItemType type) const {
  Expected<StateItem> item = agent_.get_for_field(key_, field_);
  if (!item) return std::unexpected(std::move(item.error()));
  if (!item->exists) return std::nullopt;
  if (item->content == ContentKind::kSealed)
    return failure(StatusCode::kDenied,
                   fmt::format("'{}' can't be read here: {}", key_, item->sealed));
  const ItemType wanted = field_.empty() ? type : ItemType::kMap;
  if (item->type != wanted)
    return failure(StatusCode::kConflict, fmt::format("'{}' holds a {}, not a {}", key_,
                                                      name_of(item->type), name_of(wanted)));
  const StateItem* found = &*item;
  for (std::size_t i = 0; found != nullptr && i < field_.size(); ++i)
    found = field_of(*found, field_[i], i + 1 < field_.size() ? ItemType::kMap : type);
  if (found == nullptr) return std::nullopt;
  return *found;
}

Expected<std::int64_t> AgentHandle::number(ItemType type) const {
  const Expected<Decimal> total = decimal(type);
  if (!total) return std::unexpected(total.error());
  if (total->text.contains('.')) return std::unexpected(not_whole());
  // Only a grow-counter exceeds the signed range.
  return parse_number<std::int64_t>(total->text).value_or(INT64_MAX);
}

Expected<Decimal> AgentHandle::decimal(ItemType type) const {
  const auto item = find(type);
  // An increment of a register adds to the number in it.
  if (type == ItemType::kCounter && !(item && *item))
    if (const auto plain = find(ItemType::kRegister); plain && *plain)
      if (const Result<Amount> amount = parse_amount((*plain)->bytes))
        return Decimal(to_text(*amount));
  if (!item) return std::unexpected(item.error());
  if (*item && (*item)->decimal) return (*item)->decimal->total;
  return Decimal(std::to_string(*item ? (*item)->number : 0));
}

Failure AgentHandle::not_whole() const {
  return {StatusCode::kConflict,
          fmt::format("{} has a fraction; read it with exact() or StateItem::decimal", name())};
}

Expected<std::vector<std::string>> AgentHandle::elements(ItemType type) const {
  return member_of<std::vector<std::string>>(find(type), &StateItem::elements);
}

// ---- counters ----------------------------------------------------------------------------------

Expected<WriteTicket> AgentCounter::add(std::int64_t amount) {
  return write(WriteGroup().incr(key(), amount));
}
Expected<WriteTicket> AgentCounter::add(const Decimal& amount) {
  return write(WriteGroup().incr(key(), amount, ItemType::kCounter));
}

Expected<WriteTicket> AgentGrowCounter::add(const Decimal& amount) {
  return write(WriteGroup().incr(key(), amount, ItemType::kGrowCounter));
}

Expected<WriteTicket> AgentResettableCounter::add(const Decimal& amount) {
  return write(WriteGroup().incr(key(), amount, ItemType::kResettableCounter));
}

Expected<WriteTicket> AgentBoundedCounter::add(const Decimal& amount) {
  return write(WriteGroup().incr(key(), amount, ItemType::kBoundedCounter));
}

Expected<WriteTicket> AgentBoundedCounter::take(const Decimal& amount) {
  Result<Amount> taken = parse_amount(amount.text);
  if (!taken) return failure_of(taken);
  if (*taken < 0) return failure(StatusCode::kRejected, "the amount to take is negative");
  return add(Decimal(to_text(-*taken)));
}

Expected<std::int64_t> AgentCounter::value() const {
  return number(ItemType::kCounter);
}

Expected<WriteTicket> AgentGrowCounter::add(std::uint64_t amount) {
  if (amount > kAmountMax) return std::unexpected(too_large("amount"));
  return write(WriteGroup().incr(key(), static_cast<std::int64_t>(amount), ItemType::kGrowCounter));
}
Expected<std::uint64_t> AgentGrowCounter::value() const {
  const Expected<std::int64_t> total = number(ItemType::kGrowCounter);
  if (!total) return std::unexpected(total.error());
  const auto value = static_cast<std::uint64_t>(*total);
  if (value == kAmountMax)
    return failure(StatusCode::kConflict,
                   fmt::format("'{}' holds a grow-counter of {} or more", key(), kAmountMax));
  return value;
}

Expected<WriteTicket> AgentResettableCounter::add(std::int64_t amount) {
  return write(WriteGroup().incr(key(), amount, ItemType::kResettableCounter));
}
Expected<WriteTicket> AgentResettableCounter::reset() {
  return write(WriteGroup().reset(key()));
}
Expected<std::int64_t> AgentResettableCounter::value() const {
  return number(ItemType::kResettableCounter);
}

Expected<WriteTicket> AgentBoundedCounter::add(std::uint64_t amount) {
  if (amount > kAmountMax) return std::unexpected(too_large("amount"));
  return write(
      WriteGroup().incr(key(), static_cast<std::int64_t>(amount), ItemType::kBoundedCounter));
}
Expected<WriteTicket> AgentBoundedCounter::take(std::uint64_t amount) {
  if (amount > kAmountMax) return std::unexpected(too_large("amount"));
  return write(
      WriteGroup().incr(key(), -static_cast<std::int64_t>(amount), ItemType::kBoundedCounter));
}
Expected<WriteTicket> AgentBoundedCounter::reserve(std::uint64_t amount) {
  return write(WriteGroup().reserve(key(), amount));
}
Expected<WriteTicket> AgentBoundedCounter::release(std::uint64_t amount) {
  return write(WriteGroup().release(key(), amount));
}
Expected<WriteTicket> AgentBoundedCounter::hand_over(std::uint64_t amount,
                                                     std::string_view to_agent) {
  return write(WriteGroup().hand_over(key(), amount, to_agent));
}
Expected<std::uint64_t> AgentBoundedCounter::value() const {
  const Expected<std::int64_t> total = number(ItemType::kBoundedCounter);
  if (!total) return std::unexpected(total.error());
  return static_cast<std::uint64_t>(*total);
}
Expected<std::uint64_t> AgentBoundedCounter::free() const {
  const auto item = find(ItemType::kBoundedCounter);
  if (!item) return std::unexpected(item.error());
  if (*item && (*item)->decimal) return std::unexpected(not_whole());
  return *item ? (*item)->free : 0;
}
Expected<std::map<std::string, std::uint64_t>> AgentBoundedCounter::reserved() const {
  auto item = find(ItemType::kBoundedCounter);
  if (!item) return std::unexpected(std::move(item.error()));
  if (!*item) return {};
  if ((*item)->decimal) return std::unexpected(not_whole());
  return std::move((*item)->reserved);
}

// ---- sets --------------------------------------------------------------------------------------

Expected<WriteTicket> AgentSet::add(std::string_view element) {
  return write(WriteGroup().add(key(), element));
}
Expected<WriteTicket> AgentSet::remove(std::string_view element) {
  return write(WriteGroup().remove(key(), element));
}
Expected<std::vector<std::string>> AgentSet::elements() const {
  return AgentHandle::elements(ItemType::kSet);
}

Expected<WriteTicket> AgentGrowSet::add(std::string_view element) {
  return write(WriteGroup().add(key(), element, ItemType::kGrowSet));
}
Expected<std::vector<std::string>> AgentGrowSet::elements() const {
  return AgentHandle::elements(ItemType::kGrowSet);
}

Expected<WriteTicket> AgentRemoveWinsSet::add(std::string_view element) {
  return write(WriteGroup().add(key(), element, ItemType::kRemoveWinsSet));
}
Expected<WriteTicket> AgentRemoveWinsSet::remove(std::string_view element) {
  return write(WriteGroup().remove(key(), element, ItemType::kRemoveWinsSet));
}
Expected<std::vector<std::string>> AgentRemoveWinsSet::elements() const {
  return AgentHandle::elements(ItemType::kRemoveWinsSet);
}

// ---- flags, extremes, registers ----------------------------------------------------------------

Expected<WriteTicket> AgentFlag::on() {
  return write(WriteGroup().on(key()));
}
Expected<WriteTicket> AgentFlag::off() {
  return write(WriteGroup().off(key()));
}
Expected<bool> AgentFlag::value() const {
  return member_of(find(ItemType::kEnableFlag), &StateItem::on, false);
}

Expected<WriteTicket> AgentDisableFlag::on() {
  return write(WriteGroup().on(key(), ItemType::kDisableFlag));
}
Expected<WriteTicket> AgentDisableFlag::off() {
  return write(WriteGroup().off(key(), ItemType::kDisableFlag));
}
Expected<bool> AgentDisableFlag::value() const {
  return member_of(find(ItemType::kDisableFlag), &StateItem::on, true);
}

Expected<WriteTicket> AgentOnce::raise() {
  return write(WriteGroup().once(key()));
}
Expected<bool> AgentOnce::raised() const {
  return find(ItemType::kOnceFlag).transform([](const auto& item) { return item.has_value(); });
}

Expected<WriteTicket> AgentMax::raise(const Comparable& value) {
  return write(WriteGroup().max(key(), value));
}
Expected<std::optional<Comparable>> AgentMax::value() const {
  return member_of<std::optional<Comparable>>(find(ItemType::kMax), &StateItem::comparable);
}

Expected<WriteTicket> AgentMin::raise(const Comparable& value) {
  return write(WriteGroup().min(key(), value));
}
Expected<std::optional<Comparable>> AgentMin::value() const {
  return member_of<std::optional<Comparable>>(find(ItemType::kMin), &StateItem::comparable);
}

Expected<WriteTicket> AgentMulti::put(std::string_view text) {
  return write(WriteGroup().put(key(), text).beside());
}
Expected<std::vector<SiblingValue>> AgentMulti::values() const {
  return member_of<std::vector<SiblingValue>>(find(ItemType::kMultiRegister), &StateItem::siblings);
}

// ---- ephemeral keys ----------------------------------------------------------------------------

Expected<WriteTicket> AgentHandle::write_ephemeral(std::optional<ContentKind> content,
                                                   std::string_view bytes) const {
  return agent_.write_ephemeral(key_, content, std::string(bytes));
}

Expected<WriteTicket> AgentEphemeral::set(std::string_view text) {
  return write_ephemeral(ContentKind::kText, text);
}
Expected<WriteTicket> AgentEphemeral::set_json(std::string_view json) {
  const Result<std::string> text = canonical_json(key(), json);
  if (!text) return failure_of(text);
  return write_ephemeral(ContentKind::kJson, *text);
}
Expected<WriteTicket> AgentEphemeral::set_bytes(std::string_view bytes) {
  return write_ephemeral(ContentKind::kBytes, bytes);
}
Expected<WriteTicket> AgentEphemeral::erase() {
  return write_ephemeral(std::nullopt, {});
}
Expected<std::optional<std::string>> AgentEphemeral::value() const {
  return member_of<std::optional<std::string>>(find(ItemType::kRegister), &StateItem::bytes);
}

// ---- lists and texts ---------------------------------------------------------------------------

Expected<WriteTicket> AgentList::insert(std::uint64_t at, std::vector<std::string> elements) {
  return write(WriteGroup().insert(key(), at, std::move(elements)));
}
Expected<WriteTicket> AgentList::erase(std::uint64_t at, std::uint64_t count) {
  return write(WriteGroup().erase(key(), at, count, ItemType::kList));
}
Expected<WriteTicket> AgentList::append(std::vector<std::string> elements) {
  return AgentHandle::append(std::move(elements), ItemType::kList);
}
Expected<std::vector<std::string>> AgentList::elements() const {
  return AgentHandle::elements(ItemType::kList);
}

Expected<WriteTicket> AgentText::insert(std::uint64_t at, std::string_view text) {
  return write(WriteGroup().insert(key(), at, text));
}
Expected<WriteTicket> AgentText::erase(std::uint64_t at, std::uint64_t count) {
  return write(WriteGroup().erase(key(), at, count, ItemType::kText));
}
Expected<WriteTicket> AgentText::append(std::string_view text) {
  return AgentHandle::append({std::string(text)}, ItemType::kText);
}
Expected<std::string> AgentText::text() const {
  return member_of<std::string>(find(ItemType::kText), &StateItem::bytes);
}

// ---- maps --------------------------------------------------------------------------------------

Expected<WriteTicket> AgentMap::set(std::string_view field, std::string_view text) {
  return map(std::string(field)).write(WriteGroup().put(key(), text));
}
Expected<WriteTicket> AgentMap::set_json(std::string_view field, std::string_view json) {
  return map(std::string(field)).write(WriteGroup().put_json(key(), json));
}
Expected<WriteTicket> AgentMap::set_bytes(std::string_view field, std::string_view bytes) {
  return map(std::string(field)).write(WriteGroup().put_bytes(key(), bytes));
}
Expected<std::optional<StateItem>> AgentMap::get(std::string_view field) const {
  return map(std::string(field)).find(ItemType::kRegister);
}
Expected<WriteTicket> AgentMap::erase(std::string_view field) {
  return map(std::string(field)).write(WriteGroup().erase(key()));
}
Expected<std::vector<StateItem>> AgentMap::fields() const {
  return member_of<std::vector<StateItem>>(find(ItemType::kMap), &StateItem::fields);
}

AgentCounter AgentMap::counter(std::string field) const {
  return {agent(), key(), inner(std::move(field))};
}
AgentSet AgentMap::set(std::string field) const {
  return {agent(), key(), inner(std::move(field))};
}
AgentFlag AgentMap::flag(std::string field) const {
  return {agent(), key(), inner(std::move(field))};
}
AgentList AgentMap::list(std::string field) const {
  return {agent(), key(), inner(std::move(field))};
}
AgentText AgentMap::text(std::string field) const {
  return {agent(), key(), inner(std::move(field))};
}
AgentMap AgentMap::map(std::string field) const {
  return {agent(), key(), inner(std::move(field))};
}

AgentCounter SwarmAgent::counter(std::string key) {
  return {*this, std::move(key)};
}
AgentGrowCounter SwarmAgent::grow_counter(std::string key) {
  return {*this, std::move(key)};
}
AgentResettableCounter SwarmAgent::resettable_counter(std::string key) {
  return {*this, std::move(key)};
}
AgentBoundedCounter SwarmAgent::bounded_counter(std::string key) {
  return {*this, std::move(key)};
}
AgentSet SwarmAgent::set(std::string key) {
  return {*this, std::move(key)};
}
AgentGrowSet SwarmAgent::grow_set(std::string key) {
  return {*this, std::move(key)};
}
AgentRemoveWinsSet SwarmAgent::remove_wins_set(std::string key) {
  return {*this, std::move(key)};
}
AgentFlag SwarmAgent::flag(std::string key) {
  return {*this, std::move(key)};
}
AgentDisableFlag SwarmAgent::disable_flag(std::string key) {
  return {*this, std::move(key)};
}
AgentOnce SwarmAgent::once(std::string key) {
  return {*this, std::move(key)};
}
AgentMax SwarmAgent::max(std::string key) {
  return {*this, std::move(key)};
}
AgentMin SwarmAgent::min(std::string key) {
  return {*this, std::move(key)};
}
AgentEphemeral SwarmAgent::ephemeral(std::string key) {
  return {*this, std::move(key)};
}
AgentMulti SwarmAgent::multi(std::string key) {
  return {*this, std::move(key)};
}
AgentMap SwarmAgent::map(std::string key) {
  return {*this, std::move(key)};
}
AgentList SwarmAgent::list_of(std::string key) {
  return {*this, std::move(key)};
}
AgentText SwarmAgent::text(std::string key) {
  return {*this, std::move(key)};
}

}  // namespace waggle
