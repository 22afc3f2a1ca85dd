#include "memory/log/rocksdb_log_eraser.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "memory/rows/store_keys.h"
#include "resolver/proposal_writes.h"

namespace waggle::oplog {
namespace {

// Follows a log to find the proposals that held a purged value and were deleted later.
class DeletedProposals {
 public:
  DeletedProposals(const SwarmLog& log, const PurgedKeys& keys) : log_(log), keys_(keys) {}

  [[nodiscard]] Status add(const LoggedOp& op) {
    if (!op.is_visible() || !is_proposal_record(op.key)) return {};
    const Result<ImageHeader> header = read_image_header(op.image);
    if (!header) return log_.damaged(header.error().text);
    // A proposal's writes never change, so a delta cannot add a value.
    if (needs_previous(op.image)) return {};
    const bool deleted = header->form == ValueForm::kTombstone;
    const Result<RecordPtr> record =
        deleted ? log_.checkpointed(store_keys::state(log_.swarm(), Key(op.key)))
                : apply_image(op.image, nullptr);
    if (!record) return std::unexpected(record.error());
    if (holds_purged_value(record->get())) holders_.emplace(op.key);
    if (deleted && holders_.contains(op.key)) deleted_at_[std::string(op.key)] = header->version;
    return {};
  }

  // The revision of each one's last deletion.
  using Deletions = std::map<std::string, Revision, std::less<>>;
  [[nodiscard]] const Deletions& deleted_at() const { return deleted_at_; }

  // True if the operation precedes the deletion of such a proposal.
  [[nodiscard]] bool covers(const LoggedOp& op) const {
    const auto found = deleted_at_.find(op.key);
    if (found == deleted_at_.end() || op.kind == OpKind::kForget) return false;
    const Result<ImageHeader> header = read_image_header(op.image);
    return header && header->version < found->second;
  }

  // Makes the deletion of such a proposal its first operation. Returns false for any other.
  bool unlink_parent(LoggedOp& op) const {
    const auto found = deleted_at_.find(op.key);
    if (found == deleted_at_.end() || !op.parent || op.parent >= found->second) return false;
    op.parent = {};
    return true;
  }

 private:
  [[nodiscard]] bool holds_purged_value(const Record* record) const {
    const std::optional<Register> document = register_of(record);
    return document && std::ranges::any_of(keys_, [&](const auto& purged) {
             return without_written_values(document->bytes, purged.first).has_value();
           });
  }

  const SwarmLog& log_;
  const PurgedKeys& keys_;
  std::set<std::string, std::less<>> holders_;
  Deletions deleted_at_;
};

}  // namespace

Status erase_keys(const SwarmLog& log, const LogPosition& start, const PurgedKeys& keys,
                  rocksdb::WriteBatch& batch) {
  DeletedProposals proposals(log, keys);
  const auto rewrite = [&](const LogPosition& end, LogEntry& entry) {
    const auto is_erased = [&](const LoggedOp& op) {
      return keys.contains(op.key) || proposals.covers(op);
    };
    bool changed = std::erase_if(entry.ops, is_erased) > 0;
    for (LoggedOp& op : entry.ops) changed |= proposals.unlink_parent(op);
    if (changed) log.put_entry(end, encode_entry(entry), batch);
    return true;
  };
  Status read = log.read_after(start, [&](const LogPosition& end, LogEntry& entry) -> Result<bool> {
    for (const LoggedOp& op : entry.ops)
      if (const Status added = proposals.add(op); !added) return std::unexpected(added.error());
    return rewrite(end, entry);
  });
  // A proposal's deletion comes after the entries that hold it.
  if (read && !proposals.deleted_at().empty()) read = log.read_after(start, rewrite);
  const auto erase_checkpointed = [&](std::string_view key) {
    log.put_checkpointed(store_keys::state(log.swarm(), Key(key)), nullptr, batch);
  };
  for (const auto& [key, index] : keys) erase_checkpointed(key);
  for (const auto& [key, revision] : proposals.deleted_at()) erase_checkpointed(key);
  return read;
}

}  // namespace waggle::oplog
