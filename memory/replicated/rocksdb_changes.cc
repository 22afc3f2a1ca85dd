#include "memory/replicated/rocksdb_changes.h"

#include <algorithm>
#include <deque>

#include "base/parse_number.h"
#include "capnp/records.h"
#include "memory/replicated/snapshot_dump.h"
#include "memory/rows/store_keys.h"

namespace waggle::cluster {
namespace {

constexpr std::size_t kPartBytes = std::size_t{1} << 20;

const std::vector<std::string>& replicated_families() {
  static const std::vector<std::string> kFamilies = [] {
    std::vector<std::string> names = coordinator_database().families;
    names.emplace(names.begin(), "meta");  // first, for its format
    return names;
  }();
  return kFamilies;
}

class ChangeCollector final : public rocksdb::WriteBatch::Handler {
 public:
  ChangeCollector(const RocksdbDatabase& database, std::vector<RowChange>& changes)
      : changes_(changes) {
    for (const std::string& name : replicated_families()) {
      const std::size_t id = database.family(name)->GetID();
      names_.resize(std::max(names_.size(), id + 1));
      names_[id] = name;
    }
  }

  rocksdb::Status PutCF(std::uint32_t family, const rocksdb::Slice& key,
                        const rocksdb::Slice& value) override {
    return add(ChangeKind::kPut, family, key, value);
  }
  rocksdb::Status DeleteCF(std::uint32_t family, const rocksdb::Slice& key) override {
    return add(ChangeKind::kDelete, family, key, {});
  }
  rocksdb::Status DeleteRangeCF(std::uint32_t family, const rocksdb::Slice& begin,
                                const rocksdb::Slice& end) override {
    return add(ChangeKind::kDeleteRange, family, begin, end);
  }

 private:
  rocksdb::Status add(ChangeKind kind, std::uint32_t family, const rocksdb::Slice& key,
                      const rocksdb::Slice& value) {
    changes_.push_back({kind, names_.at(family), key.ToStringView(), value.ToStringView()});
    return rocksdb::Status::OK();
  }

  std::vector<RowChange>& changes_;
  std::vector<std::string_view> names_;  // by family id
};

class PartWriter {
 public:
  PartWriter(const ShardPosition& position, const DumpTarget& target)
      : target_(target), record_{position} {}

  Status add(std::string_view family, std::string_view key, std::string_view value) {
    // A copy takes its format from the position, and always has an operation log.
    if (family == "meta" && key == store_keys::kFormat) {
      format_ = parse_number<std::uint64_t>(value).value_or(kOldestStoreFormat);
      record_.position.format = std::max(format_, kFirstLogStoreFormat);
      return {};
    }
    if (family == "changes" && format_ < kFirstLogStoreFormat) return {};
    record_.changes.push_back({ChangeKind::kPut, strings_.emplace_back(family),
                               strings_.emplace_back(key), strings_.emplace_back(value)});
    bytes_ += key.size() + value.size();
    return bytes_ < kPartBytes ? Status() : flush();
  }

  Status finish() {
    const Status flushed = record_.changes.empty() ? Status() : flush();
    return flushed ? flush() : flushed;
  }

 private:
  Status flush() {
    const std::string body =
        target_.sealer.seal(part_place(target_.checkpoint, part_), encode_log_record(record_));
    record_.changes.clear();
    strings_.clear();
    bytes_ = 0;
    return target_.sink(part_++, body);
  }

  const DumpTarget& target_;
  LogRecord record_;
  std::uint64_t format_ = kStoreFormat;  // of the source
  std::deque<std::string> strings_;      // what `record_` refers to
  std::size_t bytes_ = 0;
  std::int64_t part_ = 0;
};

}  // namespace

DatabaseOptions database_options(const StoreKeyPtr& key) {
  const RocksdbOptions defaults;
  return {defaults.write_buffer_bytes, defaults.open_files_max, key};
}

Result<std::vector<RowChange>> changes_of(const RocksdbDatabase& database,
                                          const rocksdb::WriteBatch& batch) {
  std::vector<RowChange> changes;
  changes.reserve(batch.Count());
  ChangeCollector collector(database, changes);
  if (const rocksdb::Status read = batch.Iterate(&collector); !read.ok())
    return failed(Code::kInternal, "a batch cannot be replicated: " + read.ToString());
  return changes;
}

Status add_changes(const RocksdbDatabase& database, const std::vector<RowChange>& changes,
                   rocksdb::WriteBatch& batch) {
  const std::vector<std::string>& known = replicated_families();
  for (const RowChange& change : changes) {
    if (std::ranges::find(known, change.family) == known.end())
      return failed(Code::kUnsupported, "the log uses an unknown column family; upgrade this node");
    rocksdb::ColumnFamilyHandle* const family = database.family(change.family);
    rocksdb::Status added;
    switch (change.kind) {
      case ChangeKind::kPut:
        added = batch.Put(family, change.key, change.value);
        break;
      case ChangeKind::kDelete:
        added = batch.Delete(family, change.key);
        break;
      case ChangeKind::kDeleteRange:
        added = batch.DeleteRange(family, change.key, change.value);
        break;
    }
    if (!added.ok()) return failed(Code::kCorrupt, added.ToString());
  }
  return {};
}

Status dump_rows(RocksdbDatabase& database, const rocksdb::Snapshot* at,
                 const ShardPosition& position, const DumpTarget& target) {
  PartWriter writer(position, target);
  for (const std::string& family : replicated_families()) {
    const auto add = [&](std::string_view key, std::string_view value) {
      return writer.add(family, key, value);
    };
    if (Status read = database.scan(family, {}, {}, add, at); !read) return read;
  }
  return writer.finish();
}

Status dump_snapshot(SnapshotReader& reader, const LaterErasures& added, const RecordSealer& sealer,
                     std::int64_t checkpoint, const RecordSink& sink) {
  const DumpTarget target{sealer, checkpoint, sink};
  PartWriter writer({.seq = ImportSource::kSeq}, target);
  Status read = reader.read_all(std::bind_front(&PartWriter::add, &writer));
  for (const auto& [id, row] : added.new_swarms)
    if (read) read = writer.add("meta", store_keys::swarm(id), encode_stored(row));
  for (const AuxRow& row : added.rows)
    if (read) read = writer.add("meta", store_keys::aux(row), row.value);
  return read ? writer.finish() : read;
}

}  // namespace waggle::cluster
