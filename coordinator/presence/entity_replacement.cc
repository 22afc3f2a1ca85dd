// EntityTable: imports, restores and reverts of durable entities.

#include <string>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/text.h"
#include "coordinator/presence/entity_table.h"
#include "crdt/value_bytes.h"
#include "features/presence/codec.h"
#include "protocol/keys/presence_keys.h"
#include "protocol/sessions/actor.h"

namespace waggle::coord {
namespace {

// The record to load, if the entry holds the stored form of the durable entity that its key names.
Result<Record> entity_record(const Entry& entry, const ReplaceOp& replace) {
  Result<Value> value = decode_value(replace.type, replace.bytes);
  const Register* const stored = value ? std::get_if<Register>(&*value) : nullptr;
  const auto calls = presence::decode_calls(stored != nullptr ? stored->bytes : std::string());
  const auto* call =
      calls && calls->size() == 1 ? std::get_if<presence::SetCall>(&calls->front().what) : nullptr;
  const auto owner = entry.metadata.find("owner");
  if (call == nullptr || call->updates.size() != 1 || !call->settings ||
      !call->settings->durable.value_or(false) ||
      presence::entity_key(call->space, call->updates.front().move.entity) != entry.key.value() ||
      owner == entry.metadata.end() || !check_agent_id(owner->second))
    return failed(Code::kRejected,
                  fmt::format("the value is not the exported form of the entity '{}'; use `waggle "
                              "presence set` to create or edit one",
                              entry.key.value()));
  Record record;
  record.value = *std::move(value);
  record.metadata = {*owner};
  return record;
}

// The names of the space and the entity. A space's name contains no slash.
std::pair<std::string, std::string> entity_names(const Key& key) {
  const std::string path = key.value().substr(presence::kEntityKeys.size());
  const std::size_t slash = path.find('/');
  return {path.substr(0, slash), path.substr(slash + 1)};
}

Outcome entity_refusal(const Ledger& ledger, const Key& key, const Error& error) {
  const bool denied = error.code == Code::kDenied;
  return ledger.refusal(key, denied ? Code::kDenied : Code::kRejected,
                        denied ? Reason::kNotAllowed : Reason::kInvalid, error.text);
}

}  // namespace

Outcome EntityTable::check_replacement(const Session& session, const Entry& entry,
                                       std::int64_t pending_entities) {
  const auto* replacement = std::get_if<ReplaceOp>(&entry.op);
  const auto* expected = std::get_if<ExpectVersion>(&entry.expect);
  const bool removes = expected != nullptr && std::holds_alternative<DeleteOp>(entry.op);
  if ((replacement == nullptr && !removes) || entry.key.value().starts_with(presence::kMarkerKeys))
    return ledger_.refusal(entry.key, Code::kRejected, Reason::kReserved,
                           "keys under ~presence/ hold durable entities; use `waggle presence "
                           "set` or `waggle presence rm`");
  const RecordPtr current = ledger_.find(entry.key);
  const Revision version = current && current->live() ? current->version : Revision();
  if (expected != nullptr && expected->version != version) {
    Outcome outcome =
        ledger_.refusal(entry.key, Code::kConflict, Reason::kNone,
                        fmt::format("expected version {} of '{}', found {}",
                                    expected->version.value(), entry.key.value(), version.value()));
    outcome.conflict = ConflictKind::kVersionMismatch;
    if (version) outcome.committed = current;
    return outcome;
  }
  if (replacement == nullptr && !version) return ledger_.unchanged();
  Result<Record> record = replacement != nullptr ? entity_record(entry, *replacement) : *current;
  if (!record) return entity_refusal(ledger_, entry.key, record.error());

  const auto [space_name, name] = entity_names(entry.key);
  presence::Space* const space = find_mutable(space_name);
  presence::Entity* const existing = space != nullptr ? space->find(name) : nullptr;
  const AgentId agent = viewer_of(session).agent;
  const bool own = same_owner(AgentId(record->metadata["owner"]), agent) &&
                   (existing == nullptr || same_owner(existing->profile->owner.agent, agent));
  Status valid = check_write(session, own ? Act::kWrite : Act::kAdminister, space_name, name);
  if (valid && replacement != nullptr) {
    valid = check_room({Planned{nullptr, existing, {}}}, space == nullptr || space->size() == 0,
                       pending_entities);
    if (const auto stored = read_stored(*record); valid && !stored)
      valid = std::unexpected(stored.error());
  }
  return valid ? ledger_.unchanged() : entity_refusal(ledger_, entry.key, valid.error());
}

Outcome EntityTable::replace(const Session& session, const Entry& entry, const Author& author) {
  Outcome checked = check_replacement(session, entry, 0);
  const auto* replacement = std::get_if<ReplaceOp>(&entry.op);
  const RecordPtr current = ledger_.find(entry.key);
  if (checked.code != Code::kCommitted || (replacement == nullptr && !(current && current->live())))
    return checked;
  const auto [space_name, name] = entity_names(entry.key);
  presence::Space* const space = find_mutable(space_name);
  presence::Entity* const existing = space != nullptr ? space->find(name) : nullptr;
  if (is_unreported(existing)) before_overwrite_();
  if (replacement != nullptr) {
    Record record = entity_record(entry, *replacement).value();
    record.commit_wall_millis = step_.wall_millis();
    if (const Status loaded = load(record); !loaded)
      return entity_refusal(ledger_, entry.key, loaded.error());
    stamp_privacy(space_name, name, *find_mutable(space_name)->find(name)->profile, {});
  } else if (existing != nullptr) {
    space->erase(*existing);
  }
  if (system_of(space_name) == presence::System::kWgs84)
    markers_.commit({{geographic_marker(space_name), true}});
  ledger_.commit({stored_change(space_name, name)}, author);
  return ledger_.committed();
}

}  // namespace waggle::coord
