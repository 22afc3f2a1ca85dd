#include "coordinator/services/conflict_service.h"

#include <cstddef>
#include <memory>
#include <optional>
#include <ranges>
#include <string>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/overload.h"
#include "coordinator/limits.h"
#include "coordinator/state/record_terms.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/detached.h"
#include "protocol/writes/request_metadata.h"
#include "protocol/writes/shape.h"
#include "protocol/writes/time_to_live.h"
#include "resolver/apply.h"
#include "resolver/receipt.h"
#include "resolver/three_way.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kAgedPerSweep = 256;

std::string conflict_name(ConflictId id) {
  return fmt::format("C{}", id.value());
}

// Says which limit keeps another side of the key from being parked.
std::string exhausted_limit(const ConflictInbox& inbox, const Key& key) {
  const ParkedConflict* const parked = inbox.of_key(key);
  if (parked == nullptr || inbox.bytes() + limits::kValueBytes > limits::kConflictsBytes)
    return fmt::format("{} conflicts of {} bytes; the limits are {} and {} bytes", inbox.size(),
                       inbox.bytes(), limits::kConflicts, limits::kConflictsBytes);
  return fmt::format("{} has {} values of {} bytes; the limits are {} and {} bytes",
                     conflict_name(parked->id), parked->sides.size(), value_bytes(*parked),
                     limits::kConflictSides, limits::kConflictBytes);
}

// A side's value with a later write of its author, which turned the key from `before` to `after`.
std::optional<Register> with_later_write(const std::optional<Register>& side, const Entry& entry,
                                         const Author& author, const Record* before,
                                         const Record* after, const MergeRule& rule) {
  if (const auto edited = side ? edit_document(entry.op, *side, author) : std::nullopt) {
    const bool changed_key = before != after;
    if (edited->kind == Verdict::Kind::kNothing || (!edited->value && !changed_key)) return side;
    if (edited->value) return std::get<Register>(*edited->value);
  }
  const Register* const from = register_in(before);
  const Register* const to = register_in(after);
  if (to == nullptr && !std::holds_alternative<DeleteOp>(entry.op)) return side;  // a CRDT
  // A put that was made from the committed value has changed only what differs from that.
  if (side && from != nullptr && to != nullptr && *from != *to)
    if (std::optional<Register> both = apply_change(*side, *from, *to, rule)) return both;
  return register_of(after);
}

}  // namespace

ConflictSide side_of(const Record* current) {
  ConflictSide side;
  if (current == nullptr) return side;
  side.agent = current->writer.agent;
  side.version = current->version;
  side.hlc = current->hlc;
  side.wall_millis = current->commit_wall_millis;
  side.value = register_of(current);
  return side;
}

const ParkedConflict& ConflictService::park(ParkedConflict conflict) {
  conflict.parked_wall_millis = step_.wall_millis();
  if (inbox_.of_key(conflict.key) == nullptr) conflict.id = ledger_.next_conflict_id();
  step_.count("conflicts_parked");
  return inbox_.park(std::move(conflict), step_.rows());
}

Outcome ConflictService::park_write(const Entry& entry, const Author& author, ConflictKind kind,
                                    const Record& current, const Record* ancestor,
                                    bool is_partial) {
  Outcome outcome;
  outcome.revision = ledger_.head();
  outcome.key = entry.key;
  outcome.conflict = kind;
  if (current.live()) outcome.committed = std::make_shared<const Record>(current);
  const auto* put = std::get_if<PutOp>(&entry.op);
  ParkedConflict conflict;
  conflict.key = entry.key;
  conflict.kind = kind;
  conflict.sides = {side_of(&current)};
  if (!stub_of(register_in(ancestor))) conflict.ancestor = register_of(ancestor);
  ConflictSide& theirs = conflict.sides.emplace_back();
  theirs.agent = author.agent;
  theirs.version = author.seen;
  theirs.hlc = author.hlc;
  theirs.wall_millis = step_.wall_millis();
  if (put != nullptr) theirs.value = Register{put->content, put->bytes};
  theirs.incarnation = author.incarnation;
  theirs.seq = author.seq;
  theirs.metadata = entry.metadata;
  theirs.removes_ttl = !is_partial && ancestor != nullptr && ttl_millis_of(ancestor->metadata) &&
                       !ttl_millis_of(entry.metadata);
  // Each offline save includes the ones before it, so they share one side.
  drop_values(inbox_.of_key(entry.key));
  Author saver = author;
  if (entry.base.own_put()) saver.own_through.push_back({author.incarnation, entry.base.own_put()});
  const ParkedConflict* parked = inbox_.replace_side(conflict, saver, step_.rows());
  if (parked != nullptr) {
    step_.count("conflict_sides_replaced");
  } else if (inbox_.has_room(entry.key, value_bytes(theirs))) {
    parked = &park(std::move(conflict));
  } else {
    step_.count("conflicts_without_room");
    outcome.code = Code::kConflict;
    outcome.returned = std::move(theirs.value);
    outcome.text = fmt::format(
        "'{}' was changed concurrently at revision {} and needs manual resolution, but the "
        "conflict inbox is full ({}); the write was not stored, so resolve the conflict "
        "(waggle conflict ls) and write it again",
        entry.key.value(), current.version.value(), exhausted_limit(inbox_, entry.key));
    return outcome;
  }
  outcome.code = Code::kParked;
  outcome.parked = parked->id;
  outcome.text = fmt::format(
      "'{}' was changed concurrently by {} at revision {}; the write is parked as conflict {}, and "
      "the current value stays until it is resolved",
      entry.key.value(), actor_name(current.writer.agent).value(), current.version.value(),
      conflict_name(parked->id));
  return outcome;
}

void ConflictService::add_to_own_side(const Entry& entry, const Author& author,
                                      const Record* before) {
  const ParkedConflict* const parked = inbox_.of_key(entry.key);
  if (parked == nullptr) return;
  // Side A and the sides of offers have no mutation.
  const auto is_own = [&](const ConflictSide& side) {
    return side.incarnation && side.agent == author.agent;
  };
  const auto own = std::ranges::find_last_if(parked->sides, is_own);
  if (own.empty()) return;
  ConflictSide side = own.front();
  side.value = with_later_write(side.value, entry, author, before, ledger_.find(entry.key).get(),
                                step_.policy(entry.key.value()).merging);
  if (is_one_of<PutOp, DeleteOp>(entry.op)) {
    side.metadata.clear();
    side.removes_ttl = false;
  }
  for (const auto& [name, text] : entry.metadata) side.metadata.insert_or_assign(name, text);
  if (side == own.front()) return;
  side.hlc = author.hlc;  // changes state_of()
  ParkedConflict update;
  update.key = entry.key;
  update.sides = {std::move(side)};
  update.ancestor = parked->ancestor;
  drop_values(parked);
  (void)replace_side(update, is_own);
}

Outcome ConflictService::settle(const Entry& entry, const SettleOp& settle, const Author& author,
                                const Attempt& attempt) {
  Outcome outcome;
  outcome.code = Code::kRejected;
  outcome.revision = ledger_.head();
  outcome.key = entry.key;
  const ParkedConflict* parked = inbox_.find(settle.conflict);
  if (parked == nullptr || parked->key != entry.key) {
    outcome.reason = Reason::kInvalid;
    outcome.text = fmt::format("there is no open conflict {} for '{}'; it may be settled already",
                               conflict_name(settle.conflict), entry.key.value());
    return outcome;
  }
  const RecordPtr current = ledger_.find(entry.key);
  const bool live = current && current->live();
  if (const auto seen = entry.metadata.find(kConflictStateMetadata); seen != entry.metadata.end())
    if (const Status same = check_state(*parked, seen->second); !same) {
      outcome.code = Code::kConflict;
      outcome.conflict = ConflictKind::kConcurrentUpdate;
      if (live) outcome.committed = current;
      outcome.text = same.error().text;
      return outcome;
    }
  if (const auto* expected = std::get_if<ExpectVersion>(&entry.expect);
      expected != nullptr && expected->version != (live ? current->version : Revision{})) {
    outcome.code = Code::kConflict;
    outcome.conflict = ConflictKind::kVersionMismatch;
    if (live) outcome.committed = current;
    outcome.text = fmt::format(
        "expected version {} of '{}', found {}; read it again, and pass that version as "
        "--if-version",
        expected->version.value(), entry.key.value(), live ? current->version.value() : 0);
    return outcome;
  }
  std::optional<Register> value = register_of(current.get());
  Metadata kept = live ? remaining_ttl(*current, step_.wall_millis()) : Metadata();
  if (settle.how == Settle::kValue) value = settle.value;
  if (settle.how == Settle::kSide) {
    if (settle.side >= parked->sides.size()) {
      outcome.reason = Reason::kInvalid;
      outcome.text =
          fmt::format("conflict {} has the sides A to {}", conflict_name(settle.conflict),
                      side_name(parked->sides.size() - 1));
      return outcome;
    }
    const ConflictSide& side = parked->sides[settle.side];
    value = side.value;
    if (side.removes_ttl) kept.clear();
    for (const auto& [name, text] : side.metadata) kept.insert_or_assign(name, text);
  }
  if (live && type_of(*current->value) != ValueType::kRegister) {
    outcome.reason = Reason::kTypeMismatch;
    outcome.text = fmt::format("'{}' now has type {}; dismiss the conflict", entry.key.value(),
                               to_text(type_of(*current->value)));
    if (settle.how != Settle::kDismiss) return outcome;
    value.reset();
  }
  const bool changes =
      settle.how != Settle::kDismiss &&
      (value ? !holds_register(current.get(), *value) : register_in(current.get()) != nullptr);
  std::expected<Permit, WriteRefusal> permit;
  if (changes) {
    const Candidate change =
        value ? Candidate::of(entry.key, *value) : Candidate::deletion(entry.key);
    permit = gate_.admit(attempt, {&change, 1});
    if (!permit) return refused_outcome(ledger_, std::move(permit.error()));
  }
  Receipt receipt;
  receipt.key = entry.key;
  const std::string who = actor_name(author.agent).value();
  receipt.rule = fmt::format("settled({} by {})", conflict_name(settle.conflict), who);
  for (const ConflictSide& side : parked->sides)
    receipt.inputs.push_back(
        input_of(side.agent, side.version, side.hlc, side.value, &side == &parked->sides.front()));
  drop_values(parked);
  inbox_.close(settle.conflict, step_.rows());
  step_.count("conflicts_settled");

  outcome.code = Code::kCommitted;
  outcome.reason = Reason::kNone;
  outcome.text.clear();
  if (!changes) {
    ledger_.append_receipt(std::move(receipt), current);
    return outcome;
  }
  // The coordinator is the writer, because no agent has seen this value yet.
  auto record = ledger_.new_record(author.hlc, step_.system_writer(Seq(settle.conflict.value())),
                                   current.get());
  if (value) record->value = *value;
  record->metadata = entry.metadata;
  record->metadata.erase(kConflictStateMetadata);
  if (value) add_kept(record->metadata, kept);
  add_metadata(record->metadata, "settled", conflict_name(settle.conflict));
  add_metadata(record->metadata, "settled_by", who);
  if (record->value) record->content = content_hash(*record->value);
  receipt.version = record->version;
  receipt.output = record->content;
  record->choice = choice_over(current.get(), receipt.rule);
  ledger_.write_receipt(std::move(receipt), current.get(), *record);
  outcome.revision = record->version;
  outcome.changed = true;
  ledger_.commit({{entry.key, std::move(record)}}, author, *permit);
  return outcome;
}

void ConflictService::answer(const ConflictsQuery& query, const SwarmState::Shown& visible,
                             QueryResult& result) const {
  if (query.id) {
    const ParkedConflict* const parked = inbox_.find(query.id);
    if (parked != nullptr && (!visible || visible(parked->key))) {
      result.conflicts.push_back(*parked);
    } else {
      result.code = Code::kNotFound;
      result.text =
          fmt::format("there is no open conflict {} in swarm '{}'; it may be settled already",
                      conflict_name(query.id), ledger_.id().value());
    }
    return;
  }
  std::size_t bytes = 0;
  for (const ParkedConflict* parked : inbox_.list(query.glob, query.after)) {
    if (visible && !visible(parked->key)) continue;
    bytes += 128 * parked->sides.size() + value_bytes(*parked);
    if (bytes > limits::kChunkBytes && !result.conflicts.empty()) {
      result.more = true;
      return;
    }
    result.conflicts.push_back(*parked);
  }
}

void ConflictService::drop_values(const ParkedConflict* conflict) {
  if (conflict == nullptr) return;
  for (const ConflictSide& side : conflict->sides)
    if (side.value) ledger_.note_dropped(conflict->key, &*side.value);
}

void ConflictService::on_clear() {
  for (const ParkedConflict* parked : inbox_.list({}, {})) drop_values(parked);
  inbox_.close_all(step_.rows());
}

void ConflictService::on_purged(const Key& key) {
  if (const ParkedConflict* parked = inbox_.of_key(key)) inbox_.close(parked->id, step_.rows());
}

void ConflictService::sweep() {
  if (!step_.may_delete()) return;
  std::vector<ConflictId> aged;
  for (const ParkedConflict* parked : inbox_.list({}, {})) {
    const Policy& policy = step_.policy(parked->key.value());
    if (policy.parked_millis &&
        step_.wall_millis() - parked->parked_wall_millis >= *policy.parked_millis)
      aged.push_back(parked->id);
    if (aged.size() == kAgedPerSweep) break;
  }
  for (const ConflictId id : aged) {
    const ParkedConflict& parked = *inbox_.find(id);
    Receipt receipt;
    receipt.key = parked.key;
    receipt.rule = fmt::format("aged({})", conflict_name(id));
    for (const ConflictSide& side : parked.sides)
      receipt.inputs.push_back(
          input_of(side.agent, side.version, side.hlc, side.value, &side == &parked.sides.front()));
    const RecordPtr current = ledger_.find(parked.key);
    drop_values(&parked);
    inbox_.close(id, step_.rows());
    ledger_.append_receipt(std::move(receipt), current);
    step_.count("conflicts_aged");
  }
}

}  // namespace waggle::coord
