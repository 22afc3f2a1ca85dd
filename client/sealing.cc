#include "client/sealing.h"

#include <algorithm>
#include <string>
#include <variant>

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "base/overload.h"
#include "protocol/all_calls.h"
#include "protocol/keys/decision_keys.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/keys/tree_keys.h"
#include "protocol/keys/work_keys.h"
#include "protocol/messages/queries.h"
#include "protocol/values/detached.h"

namespace waggle {
namespace {

// The first key with a seal that the "writes" of a document name, those of its options too.
std::optional<std::string> sealed_write(const GroupKeys& keys, const Json& value) {
  if (const Json::Array* items = value.array()) {
    for (const Json& item : *items)
      if (auto found = sealed_write(keys, item)) return found;
  }
  const Json::Object* object = value.object();
  if (object == nullptr) return std::nullopt;
  for (const auto& [name, member] : *object) {
    const Json::Array* writes = name == "writes" ? member.array() : nullptr;
    if (writes == nullptr) {
      if (auto found = sealed_write(keys, member)) return found;
      continue;
    }
    for (const Json& write : *writes) {
      const Json* const key = write.find("key");
      if (key == nullptr || key->text() == nullptr) continue;
      if (keys.sealing(*key->text()) != nullptr) return *key->text();
    }
  }
  return std::nullopt;
}

Error cannot_be_sealed(std::string_view contents) {
  return {Code::kRejected,
          fmt::format("the group key for '*' covers {0}, which cannot be sealed; to store {0} as "
                      "plain text, change the `for` line of the key's file to a prefix",
                      contents)};
}

// False for a report that only steers a task, such as a cancellation or a new priority.
bool has_task_content(const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  const Json report = put != nullptr ? parse_json_document(put->bytes).value_or(Json()) : Json();
  if (report.find("state") == nullptr || report.find("result") != nullptr) return true;
  return std::ranges::any_of(*report.object(), [](const auto& member) {
    const auto& [name, value] = member;
    return name != "state" && !value.is_number() && value.boolean() == nullptr;
  });
}

// The coordinator reads the values under these prefixes, so they can only be refused.
Status check_reserved(const GroupKeys& keys, const Entry& entry) {
  const std::string& name = entry.key.value();
  if (!name.starts_with('~') || !grows(entry.op) || !keys.covers_everything()) return {};
  if (name.starts_with(kVoteKeys) && entry.metadata.contains("reason"))
    return std::unexpected(cannot_be_sealed("the reasons of votes"));
  const bool has_content = name.starts_with(tree::kKeyPrefix) || name.starts_with(kMailKeys) ||
                           name.starts_with(kProposalKeys) ||
                           (name.starts_with(kTaskKeys) && has_task_content(entry.op));
  if (has_content) return std::unexpected(cannot_be_sealed(keyspace_of(name)->contents));
  return {};
}

Status check_document(const GroupKeys& keys, const Key& key, const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  if (put == nullptr || !has_trait(key.value(), &Keyspace::holds_documents)) return {};
  const Result<Json> document = parse_json_document(put->bytes);
  const auto found = document ? sealed_write(keys, *document) : std::nullopt;
  if (!found) return {};
  return failed(
      Code::kRejected,
      fmt::format("'{}' is sealed with group key {}, but writes by proposals and tasks are visible "
                  "to the coordinator; put it from an agent in the group instead",
                  *found, to_hex(keys.sealing(*found)->sealing.fingerprint())));
}

}  // namespace

Command refused_command(RequestId request, const Key& key, Error error) {
  return UpdateCommand{request, key,
                       [error = std::move(error)](const Record*) -> Result<std::vector<Entry>> {
                         return std::unexpected(error);
                       }};
}

// ---- on the way in -----------------------------------------------------------------------------

Result<std::optional<Register>> Sealing::seal(const Key& key, std::optional<Register> value) const {
  if (keys_ == nullptr || !value) return value;
  Result<Register> sealed = keys_->seal(swarm_, key, *value);
  if (!sealed) return std::unexpected(std::move(sealed.error()));
  return *std::move(sealed);
}

Result<Op> Sealing::seal(const Key& key, Op op) const {
  const GroupKey* with = keys_->sealing(key.value());
  if (with == nullptr || is_one_of<DeleteOp, ClearOp>(op)) return op;
  if (const std::optional<Stub> stub = stub_of(op)) {
    if (stub->content == ContentType::kSealed) return op;
    return failed(
        Code::kRejected,
        fmt::format("'{}' is sealed with a group key, but this value was uploaded without it",
                    key.value()));
  }
  if (auto* put = std::get_if<PutOp>(&op); put != nullptr && put->type == ValueType::kRegister) {
    Result<Register> sealed = keys_->seal(swarm_, key, {put->content, std::move(put->bytes)});
    if (!sealed) return std::unexpected(std::move(sealed.error()));
    return PutOp{sealed->content, std::move(sealed->bytes)};
  }
  if (auto* settle = std::get_if<SettleOp>(&op)) {
    if (settle->how != Settle::kValue) return op;
    Result<Register> sealed = keys_->seal(swarm_, key, settle->value);
    if (!sealed) return std::unexpected(std::move(sealed.error()));
    settle->value = *std::move(sealed);
    return op;
  }
  if (std::holds_alternative<PatchOp>(op))
    return failed(
        Code::kRejected,
        fmt::format("'{}' is sealed, so a patch of it takes no base; use if_version", key.value()));
  return failed(
      Code::kRejected,
      fmt::format(
          "'{}' is sealed with group key {} and supports only whole values; use put, patch or "
          "delete. The coordinator cannot merge an encrypted counter, set, map, list or text",
          key.value(), to_hex(with->sealing.fingerprint())));
}

Result<std::vector<Entry>> Sealing::seal(std::vector<Entry> entries) const {
  if (keys_ == nullptr) return entries;
  for (Entry& entry : entries) {
    Status fine = check_reserved(*keys_, entry);
    if (fine) fine = check_document(*keys_, entry.key, entry.op);
    if (!fine) return std::unexpected(std::move(fine.error()));
    Result<Op> op = seal(entry.key, std::move(entry.op));
    if (!op) return std::unexpected(std::move(op.error()));
    entry.op = *std::move(op);
  }
  return entries;
}

Status Sealing::check_claim(ClaimVerb verb, std::string_view pattern,
                            const std::optional<Register>& checkpoint) const {
  if (keys_ == nullptr || !keys_->covers_everything()) return {};
  if (checkpoint) return std::unexpected(cannot_be_sealed("checkpoints"));
  if (verb == ClaimVerb::kTake && is_task_key(pattern))
    return std::unexpected(cannot_be_sealed("tasks"));
  return {};
}

Command Sealing::seal(Command command) const {
  if (keys_ == nullptr) return command;
  if (auto* write = get_if<WriteCommand>(&command)) {
    if (write->entries.empty()) return command;
    const Key first = write->entries.front().key;
    Result<std::vector<Entry>> sealed = seal(std::move(write->entries));
    if (!sealed) return refused_command(write->request, first, std::move(sealed.error()));
    write->entries = *std::move(sealed);
  } else if (auto* update = get_if<UpdateCommand>(&command)) {
    if (update->as_patch && !seal(std::vector{*update->as_patch})) update->as_patch = nullptr;
    update->make = [sealing = *this, key = update->key, make = std::move(update->make)](
                       const Record* standing) -> Result<std::vector<Entry>> {
      RecordPtr opened;
      if (standing != nullptr)
        opened = sealing.keys_->open(sealing.swarm_, key, std::make_shared<Record>(*standing));
      Result<std::vector<Entry>> made = make(opened.get());
      if (!made) return made;
      return sealing.seal(*std::move(made));
    };
  } else if (const auto* call = get_if<TreeCommand>(&command)) {
    if (call->is_edit && keys_->covers_everything())
      return refused_command(call->request, Key("*"), cannot_be_sealed("trees"));
  } else if (const auto* claim = get_if<ClaimCommand>(&command)) {
    if (Status allowed = check_claim(claim->verb, claim->pattern, claim->checkpoint); !allowed)
      return refused_command(claim->request, Key("*"), std::move(allowed.error()));
  } else if (auto* ephemeral = get_if<EphemeralCommand>(&command)) {
    Result<std::optional<Register>> sealed = seal(ephemeral->key, std::move(ephemeral->value));
    if (!sealed)
      return refused_command(ephemeral->request, ephemeral->key, std::move(sealed.error()));
    ephemeral->value = *std::move(sealed);
  } else if (auto* offer = get_if<OfferCommand>(&command)) {
    Result<std::optional<Register>> sealed = seal(offer->key, std::move(offer->value));
    if (!sealed) return refused_command(offer->request, offer->key, std::move(sealed.error()));
    offer->value = *std::move(sealed);
  } else if (auto* reply = get_if<StateReplyCommand>(&command); reply && reply->offers) {
    for (OfferCommand& one : *reply->offers) {
      Result<std::optional<Register>> sealed = seal(one.key, std::move(one.value));
      if (!sealed) one.invalid = sealed.error().text;
      one.value = std::move(sealed).value_or(std::nullopt);
    }
  }
  return command;
}

// ---- on the way out ----------------------------------------------------------------------------

Register Sealing::open(const Key& key, Register value) const {
  return keys_ != nullptr ? keys_->open(swarm_, key, value) : std::move(value);
}

std::vector<Change> Sealing::open(std::vector<Change> changes) const {
  if (keys_ == nullptr) return changes;
  for (Change& change : changes) change.record = keys_->open(swarm_, change.key, change.record);
  return changes;
}

Outcome Sealing::open(Outcome outcome) const {
  if (keys_ != nullptr) outcome.committed = keys_->open(swarm_, outcome.key, outcome.committed);
  // The key of a changed dependency is not that of the returned value.
  if (outcome.returned && outcome.conflict != ConflictKind::kDependencyChanged)
    outcome.returned = open(outcome.key, *std::move(outcome.returned));
  return outcome;
}

QueryResult Sealing::open(QueryResult result) const {
  if (keys_ == nullptr) return result;
  result.changes = open(std::move(result.changes));
  for (ParkedConflict& conflict : result.conflicts) {
    for (ConflictSide& side : conflict.sides)
      if (side.value) side.value = keys_->open(swarm_, conflict.key, *side.value);
    if (conflict.ancestor)
      conflict.ancestor = keys_->open(swarm_, conflict.key, *conflict.ancestor);
  }
  return result;
}

Delivery Sealing::open(Delivery delivery) const {
  if (keys_ == nullptr) return delivery;
  const auto open_settled = [&](WriteSettled& settled) {
    settled.outcome = open(std::move(settled.outcome));
    std::optional<Register>& returned = settled.outcome.returned;
    if (!settled.returned_key.empty() && returned && returned->content == ContentType::kSealed)
      returned = open(settled.returned_key, *std::move(returned));
  };
  visit_alternative(
      Overload{open_settled,
               [&](RefusedListed& listed) {
                 for (KeptRefusal& write : listed.writes) open_settled(write.settled);
               },
               [&](WriteOverruled& overruled) {
                 overruled.now = keys_->open(swarm_, overruled.key, overruled.now);
               },
               [&](ReadDone& read) { read.changes = open(std::move(read.changes)); },
               [&](StateChanged& news) { news.changes = open(std::move(news.changes)); },
               [&](EphemeralChanged& news) { news.changes = open(std::move(news.changes)); },
               [](const auto&) {}},
      delivery);
  return delivery;
}

}  // namespace waggle
