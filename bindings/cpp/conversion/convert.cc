#include "bindings/cpp/conversion/convert.h"

#include <algorithm>
#include <ostream>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/element.h"
#include "base/time.h"
#include "bindings/cpp/agent/offers.h"
#include "bindings/cpp/conversion/application_code.h"
#include "crdt/extensions.h"
#include "crdt/stub.h"
#include "features/tree/conflicts.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/sealed.h"
#include "resolver/receipt.h"

namespace waggle {
namespace {

thread_local int callbacks_here = 0;

// The public enumerators are the inner ones under another name.
static_assert(static_cast<int>(StatusCode::kInternal) == static_cast<int>(Code::kInternal));
static_assert(static_cast<int>(StatusCode::kRejected) == static_cast<int>(Code::kRejected));
static_assert(static_cast<int>(StatusCode::kTimeout) == static_cast<int>(Code::kTimeout));
static_assert(static_cast<int>(Durability::kDurable) == static_cast<int>(Level::kDurable));
static_assert(static_cast<int>(ItemType::kSet) == static_cast<int>(ValueType::kOrSet));
static_assert(static_cast<int>(ItemType::kMax) == static_cast<int>(ValueType::kMax));
static_assert(static_cast<int>(ItemType::kText) == static_cast<int>(ValueType::kText));
static_assert(static_cast<int>(ContentKind::kSealed) == static_cast<int>(ContentType::kSealed));
static_assert(static_cast<int>(ContentKind::kDetached) == static_cast<int>(ContentType::kDetached));
static_assert(static_cast<int>(SyncOutcome::kPartial) == static_cast<int>(RoundOutcome::kPartial));
static_assert(static_cast<int>(SyncPriority::kCritical) == static_cast<int>(Priority::kCritical));

std::vector<std::string> names(const std::vector<AgentId>& agents) {
  std::vector<std::string> names;
  names.reserve(agents.size());
  for (const AgentId& agent : agents) names.push_back(agent.value());
  return names;
}

// The parts of an item that are its value.
struct FillItem {
  StateItem& item;

  void add_element(std::string element) const {
    item.elements.push_back(string_in(std::move(element)));
  }
  void set_total(Amount total) const {
    item.number = std::min(total, Amount(INT64_MAX)).whole();
    if (!total.is_whole()) item.decimal = DecimalAmounts{Decimal(to_text(total))};
  }
  void operator()(const Register& value) const {
    item.content = static_cast<ContentKind>(value.content);
    if (value.content == ContentType::kSealed) {
      item.sealed = to_text(note_of(value));
    } else if (value.content == ContentType::kDetached) {
      item.stub = to_stub(value);
    } else {
      item.bytes = value.bytes;
    }
  }
  void operator()(const Counter& value) const { set_total(value.total); }
  void operator()(const OrSet& value) const {
    for (const auto& [element, dots] : value.elements) add_element(element);
  }
  void operator()(const MaxValue& value) const { item.comparable = value.value; }
  void operator()(const MinValue& value) const { item.comparable = value.value; }
  void operator()(const OnceFlag&) const { item.on = true; }
  void operator()(const GrowCounter& value) const { set_total(value.total); }
  void operator()(const ResettableCounter& value) const { set_total(value.total()); }
  void operator()(const BoundedCounter& value) const {
    item.number = value.total().whole();
    item.free = value.free.natural();
    DecimalAmounts exact{Decimal(to_text(value.total())), Decimal(to_text(value.free))};
    for (const auto& [agent, amount] : value.reserved) {
      item.reserved[agent.value()] = amount.natural();
      exact.reserved.emplace(agent.value(), to_text(amount));
    }
    if (decimal_total(value)) item.decimal = std::move(exact);
  }
  void operator()(const EnableFlag& value) const { item.on = value.on(); }
  void operator()(const DisableFlag& value) const { item.on = value.on(); }
  void operator()(const GrowSet& value) const {
    for (const auto& [element, none] : value.elements) add_element(element);
  }
  void operator()(const RemoveWinsSet& value) const {
    for (const auto& [element, dots] : value.elements)
      if (dots.present()) add_element(element);
  }
  void operator()(const MultiRegister& value) const {
    for (const Sibling& sibling : value.siblings)
      item.siblings.push_back({static_cast<ContentKind>(sibling.value.content), sibling.value.bytes,
                               shown_name(sibling.dot.writer.agent)});
  }
  void operator()(const Map& value) const {
    for (const auto& [id, field] : value.fields) {
      StateItem& one = item.fields.emplace_back();
      one.key = id.name;
      one.writer = shown_name(field.updates.back().writer.agent);
      one.exists = true;
      one.type = static_cast<ItemType>(id.type);
      std::visit(FillItem{one}, field.value->value);
    }
  }
  void operator()(const List& value) const {
    for (std::string& element : value.sequence.elements()) add_element(std::move(element));
  }
  void operator()(const Text& value) const { item.bytes = value.sequence.text(); }
};

}  // namespace

std::string_view name_of(ItemType type) {
  return to_text(static_cast<ValueType>(type));
}
std::string_view name_of(StatusCode code) {
  return to_text(static_cast<Code>(code));
}
std::string_view name_of(Durability level) {
  return to_text(static_cast<Level>(level));
}
std::string_view name_of(SyncOutcome outcome) {
  return to_text(static_cast<RoundOutcome>(outcome));
}
std::string StateVersion::text() const {
  return to_text(to_cursor(*this));
}

Failure to_failure(Error error) {
  return {static_cast<StatusCode>(error.code), std::move(error.text)};
}

StateVersion to_version(const Cursor& cursor) {
  return {cursor.epoch.value(), cursor.revision.value()};
}
Cursor to_cursor(const StateVersion& version) {
  return {Epoch(version.epoch), Revision(version.revision)};
}

std::optional<ValueStub> to_stub(const Register& value) {
  const std::optional<Stub> stub = stub_of(&value);
  if (!stub) return std::nullopt;
  return ValueStub{static_cast<ContentKind>(stub->content), stub->size, to_hex(stub->hash),
                   value.bytes};
}

StateItem to_item(const Key& key, const Record* record) {
  StateItem item;
  item.key = key.value();
  if (record == nullptr) return item;
  item.version = record->version.value();
  item.writer = shown_name(shown_writer(*record));
  item.commit_millis = record->commit_wall_millis;
  item.metadata = record->metadata;
  if (record->receipt != ChainHash{}) item.receipt = to_hex(record->receipt);
  item.exists = record->live();
  item.ephemeral = record->ephemeral;
  if (!record->live()) return item;
  item.type = static_cast<ItemType>(type_of(*record->value));
  std::visit(FillItem{item}, *record->value);
  return item;
}

std::vector<StateItem> to_items(const std::vector<Change>& changes) {
  std::vector<StateItem> items;
  items.reserve(changes.size());
  for (const Change& change : changes) items.push_back(to_item(change.key, change.record.get()));
  return items;
}

Result<StateItem> copy_value(StateItem item, std::ostream& out, bool has_group_keys,
                             const ReadValue& read) {
  const auto refused = [&](Code code, std::string_view why) {
    return failed(code, fmt::format("cannot stream '{}': {}", item.key, why));
  };
  if (!item.exists) return refused(Code::kNotFound, "there is no such key");
  if (item.type != ItemType::kRegister) return refused(Code::kRejected, "it is not a register");
  if (item.content == ContentKind::kSealed) return refused(Code::kDenied, item.sealed);
  if (item.stub && item.stub->content == ContentKind::kSealed && !has_group_keys)
    return refused(Code::kDenied, "it is sealed, and its group key is missing");
  const auto write = [&](std::string_view bytes) -> Status {
    const Status written =
        call_application([&] { out.write(bytes.data(), std::ssize(bytes)).flush(); });
    if (!written) return refused(Code::kInternal, "the stream threw: " + written.error().text);
    if (out) return {};
    return refused(Code::kInternal, "writing to the stream failed");
  };
  if (!item.stub) {
    if (Status written = write(std::exchange(item.bytes, {})); !written)
      return std::unexpected(std::move(written.error()));
    return item;
  }
  const Result<ContentType> content = read(*decode_stub(item.stub->encoded), write);
  if (!content) return std::unexpected(content.error());
  item.content = static_cast<ContentKind>(*content);
  return item;
}

WriteResult to_result(const Outcome& outcome) {
  WriteResult result;
  result.code = static_cast<StatusCode>(outcome.code);
  result.level = static_cast<Durability>(outcome.level);
  result.revision = outcome.revision.value();
  result.changed = outcome.changed;
  result.recipients = outcome.recipients;
  result.attempt_end = to_text(outcome.attempt_end);
  result.key = outcome.key.value();
  if (outcome.conflict != ConflictKind::kNone)
    result.conflict = tree::conflict_name(outcome.key, outcome.conflict);
  if (outcome.reason != Reason::kNone) result.reason = to_text(outcome.reason);
  result.parked = outcome.parked.value();
  if (outcome.committed) result.standing = to_item(outcome.key, outcome.committed.get());
  result.returned = to_preview(outcome.key, outcome.returned);
  result.text = outcome.text;
  return result;
}

Expected<SyncResult> to_result(const SyncReport& report) {
  if (report.code != Code::kCommitted)
    return failure(static_cast<StatusCode>(report.code), report.text);
  SyncResult result;
  result.outcome = static_cast<SyncOutcome>(report.outcome);
  result.round = report.round.value();
  result.head = report.head.value();
  result.expected = report.expected;
  result.answered = names(report.answered);
  result.missing = names(report.missing);
  result.failed = names(report.failed);
  result.late = names(report.late);
  result.more_answered = report.more_answered;
  result.more_missing = report.more_missing;
  result.more_late = report.more_late;
  result.more_failed = report.more_failed;
  result.elapsed = std::chrono::milliseconds(report.elapsed_millis);
  result.text = report.text;
  for (const KeyReport& key : report.keys) {
    result.keys.push_back({.key = key.key.value(),
                           .outcome = static_cast<SyncOutcome>(key.outcome),
                           .strategy = key.strategy,
                           .version = key.version.value(),
                           .winner = key.winner.value(),
                           .offers = key.offers,
                           .same = key.same,
                           .behind = key.behind,
                           .absent = key.absent,
                           .differs = key.differs,
                           .unused = to_rejected(key.unused_offers),
                           .preview = to_preview(key.key, key.preview),
                           .text = key.text});
  }
  return result;
}

std::vector<Key> to_keys(const std::vector<std::string>& keys) {
  return {keys.begin(), keys.end()};
}

InCallback::InCallback() {
  ++callbacks_here;
}
InCallback::~InCallback() {
  --callbacks_here;
}
bool InCallback::here() {
  return callbacks_here > 0;
}

std::chrono::milliseconds bounded(std::chrono::milliseconds time) {
  return std::clamp(time, std::chrono::milliseconds(0),
                    std::chrono::milliseconds(kLongestWait.count));
}

Expected<void> may_block(std::string_view call) {
  if (!InCallback::here()) return {};
  return failure(StatusCode::kRejected,
                 std::string(call) +
                     " is a blocking call within a callback: it would wait for the "
                     "thread that runs the callback. Do it on another thread, after "
                     "the callback");
}

std::optional<std::string> to_text_of(const std::optional<Register>& checkpoint) {
  return checkpoint ? std::optional(checkpoint->bytes) : std::nullopt;
}

Failure still_on_its_way(Failure failure, std::string_view id) {
  if (failure.code == StatusCode::kTimeout)
    failure.text +=
        fmt::format(", and '{}' may still be created: cancel it, or retry with that id", id);
  return failure;
}

Expected<HeldClaim> to_result(const ClaimResult& result) {
  if (result.code != Code::kCommitted)
    return failure(static_cast<StatusCode>(result.code), result.text);
  return HeldClaim{.pattern = result.pattern,
                   .token = result.token.value(),
                   .ttl = std::chrono::milliseconds(result.ttl_millis),
                   .checkpoint = to_text_of(result.checkpoint),
                   .task_json = to_text_of(result.task),
                   .results_json = result.results,
                   .results_omitted = result.results_omitted,
                   .fence = result.task ? to_text(result.attempt()) : ""};
}

}  // namespace waggle
