// EntityTable: imports, restores and reverts of durable entities.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "base/text.h"
#include "coordinator/presence/entity_table.h"
#include "crdt/value_bytes.h"
#include "presence/codec.h"
#include "presence/keys.h"
#include "protocol/actor.h"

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

}  // namespace

Outcome EntityTable::replace(const Session& session, const Entry& entry, const Author& author) {
  const auto refused = [&](const Error& error) {
    const bool denied = error.code == Code::kDenied;
    return ledger_.refusal(entry.key, denied ? Code::kDenied : Code::kRejected,
                           denied ? Reason::kNotAllowed : Reason::kInvalid, error.text);
  };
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
  if (!record) return refused(record.error());

  // A space's name contains no slash.
  const std::string path = entry.key.value().substr(presence::kEntityKeys.size());
  const std::string space_name = path.substr(0, path.find('/'));
  const std::string name = path.substr(space_name.size() + 1);
  presence::Space* const space = find_mutable(space_name);
  presence::Entity* const existing = space != nullptr ? space->find(name) : nullptr;
  const AgentId agent = viewer_of(session).agent;
  const bool own = same_owner(AgentId(record->metadata["owner"]), agent) &&
                   (existing == nullptr || same_owner(existing->profile->owner.agent, agent));
  Status done = check_write(session, own ? Act::kWrite : Act::kAdminister, space_name, name);
  if (done && is_unreported(existing)) before_overwrite_();
  if (done && replacement != nullptr) {
    record->commit_wall_millis = step_.wall_millis();
    done = check_room({Planned{nullptr, existing, {}}}, space == nullptr || space->size() == 0);
    if (done) done = load(*record);
  }
  if (!done) return refused(done.error());
  if (replacement == nullptr && existing != nullptr) space->erase(*existing);
  if (system_of(space_name) == presence::System::kWgs84)
    markers_.commit({{geographic_marker(space_name), true}});
  ledger_.commit({stored_change(space_name, name)}, author);
  return ledger_.committed();
}

}  // namespace waggle::coord
