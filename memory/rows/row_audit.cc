#include "memory/rows/row_audit.h"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "crdt/value.h"
#include "memory/rows/store_keys.h"
#include "memory/rows/stored_rows.h"
#include "protocol/keys/work_keys.h"
#include "protocol/storage/swarm_epoch.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

namespace keys = store_keys;

std::unexpected<Error> wrong(std::string text) {
  return failed(Code::kCorrupt, std::move(text));
}

// A record's own promise, whatever it stands in.
Status check_record(const Key& key, const Record& record) {
  if (Status shape = check_key(key.value()); !shape) return wrong(shape.error().text);
  if (!record.version) return wrong(fmt::format("key '{}' has no version", key.value()));
  const Hash128 content = record.value ? content_hash(*record.value) : Hash128{};
  if (content != record.content)
    return wrong(fmt::format("the value of key '{}' has the content hash {}, expected {}",
                             key.value(), to_hex(content), to_hex(record.content)));
  return {};
}

std::string writer_text(const SwarmId& swarm, const AgentId& agent, Incarnation incarnation) {
  return fmt::format("writer '{}' (incarnation {}) of swarm '{}'", agent.value(),
                     to_hex(incarnation.value()), swarm.value());
}

Status above_head(const SwarmRow& swarm, std::string_view what, Revision version) {
  if (version <= swarm.head) return {};
  return wrong(fmt::format("{} of swarm '{}' is at revision {}, but the head is {}", what,
                           swarm.swarm.value(), version.value(), swarm.head.value()));
}

}  // namespace

Status RowAudit::add(std::string_view family, std::string_view key, std::string_view value) {
  const auto row = [&](auto read) -> Status {
    const auto decoded = read(key, value);
    if (!decoded) return std::unexpected(decoded.error());
    return add_row(*decoded);
  };
  if (family == "meta") return add_meta(key, value);
  if (family == "state") return row(stored_rows::record);
  if (family == "writers") return row(stored_rows::writer);
  if (family == "outcomes") return row(stored_rows::outcomes);
  if (family == "conflicts") return row(stored_rows::conflict);
  if (family == "history") return row(stored_rows::version);
  if (family == "receipts") return row(stored_rows::receipt);
  if (family == "outbox") return row(stored_rows::outbox);
  if (family == "replica") return row(stored_rows::replica);
  if (family == "detached") return add_chunk(key, value);
  if (family == "values")
    return keys::read_value(key) ? Status() : std::unexpected(stored_rows::bad_key(key));
  // The index by revision of format 1, which nobody reads.
  if (family == "changes" && format_ == 1) return {};
  if (family == "changes" || family == "proposals" || family == "claims")
    return wrong("'" + stored_rows::shown(key) +
                 "' was found in a column family that must be empty");
  return failed(Code::kUnsupported, "unknown column family");
}

Status RowAudit::add_meta(std::string_view key, std::string_view value) {
  if (key == keys::kFormat) format_ = value == "1" ? 1 : 2;  // which ones there are: who opens it
  if (key == keys::kStore) {
    const Result<StoreRow> row = stored_rows::decode<StoreRow>(key, value);
    if (!row) return std::unexpected(row.error());
    store_ = *row;
  } else if (key == keys::kIdentity) {
    if (const auto row = stored_rows::decode<IdentityRow>(key, value); !row)
      return std::unexpected(row.error());
  } else if (key == keys::kCursor) {
    if (const auto row = stored_rows::decode<HeldState>(key, value); !row)
      return std::unexpected(row.error());
  } else if (key.starts_with(keys::kSwarmPrefix)) {
    const Result<SwarmRow> row = stored_rows::swarm(key, value);
    if (!row) return std::unexpected(row.error());
    return add_row(*row);
  } else if (key.starts_with(keys::kAuxPrefix) && !keys::read_aux(key)) {
    return std::unexpected(stored_rows::bad_key(key));
  }
  return {};  // a later Waggle may add rows that need no new format
}

Status RowAudit::add_row(const SwarmRow& row) {
  swarms_[row.swarm].row = row;
  const std::string name = "swarm '" + row.swarm.value() + "'";
  if (Status shape = check_swarm_id(row.swarm.value()); !shape) return wrong(shape.error().text);
  if (!store_.epoch) return wrong(name + " exists, but the store has no epoch");
  if (row.floor > row.head)
    return wrong(fmt::format("{} has the floor {} above its head {}", name, row.floor.value(),
                             row.head.value()));
  for (const EpochEnd& end : row.lineage) {
    if (end.last > row.head)
      return wrong(fmt::format("an epoch in the lineage of {} ended at {}, above its head {}", name,
                               end.last.value(), row.head.value()));
    if (end.epoch == epoch_of(store_, row))
      return wrong(fmt::format("the lineage of {} contains the current epoch", name));
  }
  return {};
}

Result<RowAudit::Swarm*> RowAudit::swarm_of(const SwarmId& id) {
  const auto found = swarms_.find(id);
  if (found == swarms_.end())
    return failed(Code::kCorrupt,
                  "a row of swarm '" + id.value() + "', which has no row in 'meta'");
  return &found->second;
}

Status RowAudit::add_row(const RecordRow& row) {
  const Result<Swarm*> swarm = swarm_of(row.swarm);
  if (!swarm) return std::unexpected(swarm.error());
  (*swarm)->digest += digest_part(row.key, *row.record);
  ++(row.record->live() ? (*swarm)->keys : (*swarm)->tombstones);
  expect_values(row.swarm, row.key, register_in(row.record.get()));
  if (Status whole = check_record(row.key, *row.record); !whole) return whole;
  return above_head((*swarm)->row, "key '" + row.key.value() + "'", row.record->version);
}

Status RowAudit::add_row(const HistoryRow& row) {
  const Result<Swarm*> swarm = swarm_of(row.swarm);
  if (!swarm) return std::unexpected(swarm.error());
  // A write that was merged lies under its key, this byte and its writer.
  const std::string& place = row.key.value();
  const std::size_t end = place.find('\xff');
  const Key key(place.substr(0, end));
  if (Status whole = check_record(key, *row.record); !whole) return whole;
  if (end != std::string::npos && place.substr(end + 1) != row.record->writer.agent.value())
    return wrong(fmt::format("a merged write of '{}' to key '{}' is stored under another agent",
                             row.record->writer.agent.value(), key.value()));
  if (row.record->version != row.version)
    return wrong(fmt::format("the record of key '{}' has version {} but is stored under {}",
                             key.value(), row.record->version.value(), row.version.value()));
  return above_head((*swarm)->row, "an earlier version of key '" + key.value() + "'", row.version);
}

Status RowAudit::add_row(const WriterRow& row) {
  const Result<Swarm*> swarm = swarm_of(row.swarm);
  if (!swarm) return std::unexpected(swarm.error());
  writers_[{row.swarm, row.agent, row.incarnation}] = row.through;
  return {};
}

Status RowAudit::add_row(const OutcomeRow& row) {
  const Result<Swarm*> swarm = swarm_of(row.swarm);
  if (!swarm) return std::unexpected(swarm.error());
  const std::string writer = writer_text(row.swarm, row.agent, row.incarnation);
  const auto found = writers_.find({row.swarm, row.agent, row.incarnation});
  if (found == writers_.end()) return wrong("outcomes of " + writer + ", which has no row");
  const std::uint64_t last = row.seq.value() + row.outcomes.size() - 1;
  if (!row.seq || last > found->second.value())
    return wrong(fmt::format("outcomes {} to {} of {} exceed its last sequence number {}",
                             row.seq.value(), last, writer, found->second.value()));
  for (const Outcome& outcome : row.outcomes)
    if (Status known = above_head((*swarm)->row, "an outcome of " + writer, outcome.revision);
        !known)
      return known;
  return {};
}

Status RowAudit::add_row(const ConflictRow& row) {
  const Result<Swarm*> swarm = swarm_of(row.swarm);
  if (!swarm) return std::unexpected(swarm.error());
  for (const ConflictSide& side : row.conflict->sides)
    if (side.value) expect_values(row.swarm, row.conflict->key, &*side.value);
  const ConflictId last = (*swarm)->row.last_conflict;
  if (row.conflict->id == row.id && row.id && row.id <= last) return {};
  return wrong(fmt::format("conflict {} of swarm '{}' is stored under id {} (last assigned id: {})",
                           row.conflict->id.value(), row.swarm.value(), row.id.value(),
                           last.value()));
}

Status RowAudit::add_row(const ReceiptRow& row) {
  const Result<Swarm*> swarm = swarm_of(row.swarm);
  if (!swarm) return std::unexpected(swarm.error());
  return above_head((*swarm)->row, "a receipt of key '" + row.receipt.key.value() + "'", row.at);
}

Status RowAudit::add_row(const OutboxRow& row) {
  if (row.mutation->incarnation == row.incarnation && row.mutation->seq == row.seq) return {};
  return wrong(fmt::format("write {} of incarnation {} is stored under another sequence number",
                           row.seq.value(), to_hex(row.incarnation.value())));
}

Status RowAudit::add_row(const ReplicaRow& row) {
  // Up to 0.3.0, an agent stored a task with its detached parts, but with the hash of the rest.
  return is_task_key(row.key.value()) ? Status() : check_record(row.key, *row.record);
}

void RowAudit::expect_values(const SwarmId& swarm, const Key& key, const Register* value) {
  for (const Stub& stub : stubs_in(key.value(), value))
    missing_values_.emplace(ValuePlace{swarm, key, stub.id}, stub);
}

// A chunk without a stub belongs to an unfinished upload, or to a value that an agent has queued.
Status RowAudit::add_chunk(std::string_view key, std::string_view bytes) {
  std::optional<ValuePlace> place = keys::read_chunk(key);
  if (!place) return std::unexpected(stored_rows::bad_key(key));
  const std::uint32_t index = std::exchange(place->index, 0);
  const auto wanted = missing_values_.find(*place);
  if (wanted == missing_values_.end()) return {};
  const Stub& stub = wanted->second;
  if (index == 0) read_so_far_ = {stub.content};
  read_so_far_.extend(bytes);
  if (stub.large() ? read_so_far_.same_value(stub)
                   : content_hash(Register{stub.content, std::string(bytes)}) == stub.hash)
    missing_values_.erase(wanted);
  return {};
}

std::vector<Error> RowAudit::finish() const {
  std::vector<Error> found;
  for (const auto& [id, swarm] : swarms_) {
    if (!swarm.row.digest || *swarm.row.digest == swarm.digest) continue;
    found.push_back({Code::kCorrupt,
                     fmt::format("the {} records of swarm '{}' have the digest {}, expected {} at "
                                 "head {}: records are missing or stale",
                                 swarm.keys + swarm.tombstones, id.value(), to_hex(swarm.digest),
                                 to_hex(*swarm.row.digest), swarm.row.head.value())});
  }
  if (!missing_values_.empty()) {
    const ValuePlace& first = missing_values_.begin()->first;
    found.push_back({Code::kCorrupt,
                     fmt::format("the detached value of key '{}' in swarm '{}' is missing or "
                                 "damaged ({} in all)",
                                 first.key.value(), first.swarm.value(), missing_values_.size())});
  }
  return found;
}

}  // namespace waggle
