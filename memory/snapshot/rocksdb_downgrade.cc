#include "memory/snapshot/rocksdb_downgrade.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "memory/database/rocksdb_recovery.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"
#include "protocol/detached.h"
#include "protocol/presence_keys.h"
#include "protocol/side_tables.h"
#include "protocol/work_keys.h"

namespace waggle {
namespace {

constexpr std::uint64_t kNamedKeysMax = 50;

// Release 0.3.1 calls itself 0.3.0, so its users must be told before they delete anything.
Status refusal(std::string_view why) {
  return failed(Code::kRejected,
                "if the older `waggle version` shows commit 0d76d748 (release 0.3.1), save without "
                "--for-version; version 0.3.0 (commit 0d44bd95) " +
                    std::string(why));
}

bool holds_large_value(const Register* value) {
  return stub_of(value).value_or(Stub()).large();
}

// What 0.3.0 would ignore or could not read in a record under kTaskKeys, or null.
const char* task_obstacle(std::string_view key, std::string_view document) {
  if (key.starts_with(kTaskGroupKeys))
    return "is a paused group (resume it), or has limits (clear them)";
  if (key.starts_with(kScheduleKeys))
    return member_text(document, "schedule").empty() &&
                   member_text(document, "state") != R"("paused")"
               ? nullptr
               : "is a schedule that was added (remove it) or paused (resume it)";
  const std::string_view state = member_text(document, "state");
  if (state == R"("done")" || state == R"("cancelled")") return nullptr;
  if (member_text(document, "always") == "true")
    return "is a task with `always` (finish or cancel it)";
  if (!member_text(document, "rate").empty()) return "is a task with a rate (finish or cancel it)";
  const bool has_colon =
      is_extended_task_id(key) || is_extended_task_id(member_text(document, "after"));
  return has_colon ? "is or follows a task with ':' in its id (finish or cancel it)" : nullptr;
}

}  // namespace

Status SnapshotDowngrade::prepare(SnapshotHead& head, Downgrade mode) {
  for (const SnapshotSwarm& swarm : head.swarms) digests_[swarm.swarm] = swarm.digest;
  const auto survey_all = [this](std::string_view family, auto decode) {
    const auto visit = [&](std::string_view key, std::string_view value) {
      const auto row = decode(key, value);
      return row ? survey(*row) : std::unexpected(database_.bad_row(family, row.error()));
    };
    return oplog::scan_checkpointed(database_, family, visit, at_);
  };
  Status read = survey_all("state", stored_rows::record);
  if (read) read = survey_all("conflicts", stored_rows::conflict);
  if (!read) return read;
  if (refused_ > 0)
    return refusal(fmt::format("cannot hold some keys ({} in all){}", refused_, refused_keys_));
  head.store_format = std::min(head.store_format, kStoreFormat);
  for (SnapshotSwarm& swarm : head.swarms) swarm.digest = digests_.at(swarm.swarm);
  return mode == Downgrade::kDropMarkers ? Status() : check_markers();
}

// 0.3.0 reads only the markers that are keys. The rows of the others do not hold their names.
Status SnapshotDowngrade::check_markers() const {
  const auto check = [this](std::string_view key, std::string_view /*value*/) -> Status {
    if (!key.starts_with(store_keys::kAuxPrefix)) return {};
    const std::optional<AuxRow> row = store_keys::read_aux(key);
    const bool is_marker = row && side_table(row->table).has(SideTable::kBlocksDowngrade);
    if (!is_marker || marker_keys_.contains({row->swarm, row->key})) return {};
    return refusal(
        fmt::format("would forget that some entities of swarm '{}' are private, or that some "
                    "spaces use WGS84; set them again while the swarm has room, or accept that "
                    "with --drop-markers",
                    row->swarm.value()));
  };
  return oplog::scan_checkpointed(database_, "meta", check, at_);
}

Status SnapshotDowngrade::survey(const RecordRow& row) {
  latest_stamp_ = std::max({latest_stamp_, row.record->hlc, row.record->stamp()});
  const Register* const value = register_in(row.record.get());
  if (value == nullptr) return {};
  if (holds_large_value(value)) refuse(row.swarm, row.key, "has more than 1 MiB (delete it)");
  if (row.key.value().starts_with(presence::kMarkerKeys))
    marker_keys_.emplace(row.swarm, hashed_row_key(row.key.value()));
  if (!is_task_key(row.key.value())) return {};
  if (const char* why = task_obstacle(row.key.value(), value->bytes))
    refuse(row.swarm, row.key, why);
  const Result<Record> whole = whole_record(row);
  if (std::optional<Hash128>& digest = digests_[row.swarm]; whole && digest) {
    *digest -= digest_part(row.key, *row.record);
    *digest += digest_part(row.key, *whole);
  }
  return to_status(whole);
}

Status SnapshotDowngrade::survey(const ConflictRow& row) {
  const auto is_large = [](const auto& side) {
    return side.value && holds_large_value(&*side.value);
  };
  if (std::ranges::any_of(row.conflict->sides, is_large))
    refuse(row.swarm, row.conflict->key, "has a parked value of more than 1 MiB (resolve it)");
  return {};
}

void SnapshotDowngrade::refuse(const SwarmId& swarm, const Key& key, std::string_view why) {
  if (++refused_ <= kNamedKeysMax)
    refused_keys_ += fmt::format("; '{}' in swarm '{}' {}", key.value(), swarm.value(), why);
}

Status SnapshotDowngrade::attach_parts(const SwarmId& swarm, const Key& key,
                                       Register& value) const {
  return attach(key, value, [&](const Key& /*key*/, const Stub& stub) -> Result<std::string> {
    auto bytes = database_.get(kDetachedFamily, store_keys::chunk({swarm, key, stub.id}), at_);
    if (!bytes && bytes.error().code != Code::kNotFound) return bytes;
    if (bytes && content_hash(Register{stub.content, *bytes}) == stub.hash) return bytes;
    return std::unexpected(database_.damaged(
        kDetachedFamily, fmt::format("the value of '{}' is missing or damaged", key.value())));
  });
}

Result<Record> SnapshotDowngrade::whole_record(const RecordRow& row) const {
  Record whole = *row.record;
  if (stubs_in(row.key.value(), register_in(&whole)).empty()) return whole;
  const Status attached = attach_parts(row.swarm, row.key, std::get<Register>(*whole.value));
  if (!attached) return std::unexpected(attached.error());
  whole.content = content_hash(*whole.value);
  return whole;
}

// Stored outcomes and receipts never hold stubs.
Status SnapshotDowngrade::add(SnapshotWriter& writer, std::string_view family, std::string_view key,
                              std::string_view value) const {
  // 0.3.0 would keep side tables without updating them, which would mislead the next upgrade.
  if (family == "meta" && key.starts_with(store_keys::kAuxPrefix)) return {};
  if (family == "meta" && key.starts_with(store_keys::kSwarmPrefix)) {
    Result<SwarmRow> row = stored_rows::swarm(key, value);
    if (!row) return to_status(row);
    row->digest = digests_.at(row->swarm);
    return writer.add(family, key, encode_stored(*row));
  }
  if (family == "meta" && key == store_keys::kStore) {
    Result<StoreRow> row = stored_rows::decode<StoreRow>(key, value);
    if (!row) return to_status(row);
    row->hlc_bound = latest_stamp_;
    return writer.add(family, key, encode_stored(*row));
  }
  if (family == "state") {
    const Result<RecordRow> row = stored_rows::record(key, value);
    if (!row) return to_status(row);
    const Result<Record> whole = whole_record(*row);
    return whole ? writer.add(family, key, encode_stored(*whole)) : to_status(whole);
  }
  if (family == "history") {
    const Result<HistoryRow> row = stored_rows::version(key, value);
    if (row && stub_of(register_in(row->record.get()))) return {};  // no merge can begin from it
  }
  if (family != "conflicts") return writer.add(family, key, value);
  Result<ConflictRow> row = stored_rows::conflict(key, value);
  if (!row) return to_status(row);
  Status attached;
  for (ConflictSide& side : row->conflict->sides)
    if (attached && side.value)
      attached = attach_parts(row->swarm, row->conflict->key, *side.value);
  return attached ? writer.add(family, key, encode_stored(*row->conflict)) : attached;
}

}  // namespace waggle
