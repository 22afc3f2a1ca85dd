#include "memory/log/rocksdb_amendment_index.h"

namespace waggle::oplog {

Result<RecordPtr> AmendmentIndex::apply(const SwarmLog& log, const Key& key,
                                        const RecordPtr& record) {
  if (const Status read = cover(log, record->version); !read) return std::unexpected(read.error());
  const auto found = entries_.find({record->version, key});
  if (found == entries_.end()) return record;
  RecordPtr amended = record;
  const auto apply_entry = [&](const LogPosition&, LogEntry& entry) -> Result<bool> {
    for (const LoggedOp& op : entry.ops) {
      if (op.kind != OpKind::kAmend || op.key != key.value()) continue;
      const Result<ImageHeader> header = read_image_header(op.image);
      if (header && header->version != record->version) continue;
      Result<RecordPtr> next = apply_image(op.image, amended);
      if (!next) return log.damaged(next.error().text);
      amended = *std::move(next);
    }
    return false;
  };
  const Status read = log.seek({found->second.revision, found->second.offset - 1}, apply_entry);
  if (!read) return std::unexpected(read.error());
  return amended;
}

Status AmendmentIndex::cover(const SwarmLog& log, Revision version) {
  if (!from_) {
    from_ = version;
    through_ = {version};
  } else if (const Revision from = *from_; version < from) {
    Status read = log.seek({version}, [&](const LogPosition& end, LogEntry& entry) -> Result<bool> {
      if (end.revision >= from) return false;
      if (const Status added = add(log, end, entry); !added) return std::unexpected(added.error());
      return true;
    });
    if (!read) return read;
    from_ = version;
  }
  return log.seek(through_, [&](const LogPosition& end, LogEntry& entry) -> Result<bool> {
    if (const Status added = add(log, end, entry); !added) return std::unexpected(added.error());
    through_ = end;
    return true;
  });
}

Status AmendmentIndex::add(const SwarmLog& log, const LogPosition& end, const LogEntry& entry) {
  for (const LoggedOp& op : entry.ops) {
    if (op.kind != OpKind::kAmend) continue;
    const Result<ImageHeader> header = read_image_header(op.image);
    if (!header) return log.damaged(header.error().text);
    LogPosition& last = entries_[{header->version, Key(op.key)}];
    if (end.offset > last.offset) last = end;
  }
  return {};
}

}  // namespace waggle::oplog
