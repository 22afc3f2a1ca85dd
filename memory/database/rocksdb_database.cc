#include "memory/database/rocksdb_database.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdarg>
#include <filesystem>
#include <future>
#include <iterator>
#include <memory>
#include <span>
#include <system_error>
#include <thread>
#include <utility>

#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/env.h>
#include <rocksdb/file_system.h>
#include <rocksdb/options.h>
#include <rocksdb/table.h>
#include <rocksdb/version.h>
#include <sys/stat.h>

#include "base/check.h"
#include "base/parse_number.h"
#include "memory/database/rocksdb_opened_db.h"
#include "memory/database/rocksdb_zeroed_log.h"
#include "memory/database/store_directory.h"
#include "memory/database/system_cause.h"
#include "memory/encryption/file_cipher.h"
#include "memory/encryption/rocksdb_encryption.h"
#include "memory/forks.h"
#include "memory/rocksdb_store.h"
#include "memory/rows/store_keys.h"

namespace waggle {
namespace {

constexpr std::string_view kMeta = "meta";
// How long a write waits for a flush or compaction after one has run out of space.
constexpr std::chrono::seconds kStallAfterErrorMax{10};
constexpr std::chrono::milliseconds kStallPoll{10};
// A manual compaction leaves this much of the disk free, or half of what was free if that is less.
constexpr std::uint64_t kKeptFreeBytes = std::uint64_t{64} << 20;
constexpr std::uint64_t kBlobBytesAtOnce = std::uint64_t{16} << 20;
constexpr std::uint64_t kCompactionSteps = 32;  // about, for a large store

// RocksDB's own log goes nowhere. Its writer asserts that no write follows a failed one, and Debian
// builds RocksDB with assertions: a full disk would abort the process. What went wrong is in the
// statuses, which are all read.
class NoLog final : public rocksdb::Logger {
 public:
  NoLog() : rocksdb::Logger(rocksdb::InfoLogLevel::FATAL_LEVEL) {}
  using rocksdb::Logger::Logv;
  void Logv(const char*, va_list) override {}
};

rocksdb::Slice slice(std::string_view bytes) {
  return {bytes.data(), bytes.size()};
}

// Why each setting is so: docs/internals/storage.md, "Settings".
rocksdb::DBOptions database_settings(const DatabaseOptions& options, rocksdb::Env* env,
                                     RocksdbDatabase::Recovery recovery) {
  const bool strict = recovery == RocksdbDatabase::Recovery::kStrict;
  rocksdb::DBOptions settings;
  if (env != nullptr) settings.env = env;
  settings.create_if_missing = false;
  settings.create_missing_column_families = false;
  settings.paranoid_checks = true;
  settings.wal_recovery_mode = strict ? rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords
                                      : rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  settings.track_and_verify_wals_in_manifest = true;
  settings.db_write_buffer_size = 4 * options.write_buffer_bytes;
  settings.max_total_wal_size = options.write_buffer_bytes;
  settings.max_open_files = options.open_files_max;
  settings.max_file_opening_threads = 1;
  settings.max_background_jobs = 2;
  settings.bytes_per_sync = std::uint64_t{1} << 20;
  settings.allow_concurrent_memtable_write = false;
  settings.info_log = std::make_shared<NoLog>();
  settings.max_manifest_file_size = std::uint64_t{16} << 20;
  settings.stats_dump_period_sec = 0;
  settings.stats_persist_period_sec = 0;
  return settings;
}

rocksdb::ColumnFamilyOptions family_settings(const DatabaseOptions& options) {
  rocksdb::ColumnFamilyOptions settings;
  // The limit of the write-ahead log comes first, and flushes all families together.
  settings.write_buffer_size = 2 * options.write_buffer_bytes;
  settings.target_file_size_base = options.write_buffer_bytes;
  settings.max_compaction_bytes = settings.max_bytes_for_level_base =
      4 * options.write_buffer_bytes;
  settings.compression = rocksdb::kLZ4Compression;
  settings.bottommost_compression = rocksdb::kZSTD;
  settings.level_compaction_dynamic_level_bytes = true;
  rocksdb::BlockBasedTableOptions table;
  // The newest format that RocksDB 7.8 reads, so that a store can move between builds.
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  table.block_cache = rocksdb::NewLRUCache(std::size_t{8} << 20);
  table.block_size = std::size_t{16} << 10;
  settings.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  return settings;
}

// Log entries go into blob files. Compactions rewrite only the references to them,
// and a file is deleted whole once checkpoints have covered its entries.
void keep_log_out_of_compaction(const DatabaseOptions& options,
                                rocksdb::ColumnFamilyOptions& settings) {
  // The log is short-lived and bounded in size, so compressing it would only cost time.
  settings.compression = settings.bottommost_compression = rocksdb::kNoCompression;
  settings.enable_blob_files = true;
  // Smaller entries come from a load too light for compactions to matter, and read faster in
  // blocks.
  settings.min_blob_size = std::uint64_t{4} << 10;
  settings.blob_file_size = options.write_buffer_bytes;
  // One entry of a quiet swarm would keep its file, so each compaction empties as many of the
  // oldest files as were added since the last one. In a full log, those hold few live entries.
  const auto added =
      static_cast<double>(options.write_buffer_bytes) * settings.level0_file_num_compaction_trigger;
  settings.enable_blob_garbage_collection = true;
  settings.blob_garbage_collection_age_cutoff =
      added / (added + static_cast<double>(options.log_bytes));
  settings.blob_garbage_collection_force_threshold = 0.9;
}

// Compactions rewrite only the references to chunks. The store rewrites the blob files once enough
// of them is obsolete, or a compaction finds one that is mostly so.
void keep_chunks_out_of_compaction(rocksdb::ColumnFamilyOptions& settings) {
  settings.enable_blob_files = true;
  settings.min_blob_size = std::uint64_t{4} << 10;
  settings.enable_blob_garbage_collection = true;
  settings.blob_garbage_collection_age_cutoff = 1.0 / 64;
  settings.blob_garbage_collection_force_threshold = 0.5;
}

std::vector<rocksdb::ColumnFamilyDescriptor> descriptors(const DatabaseKind& kind,
                                                         const DatabaseOptions& options) {
  const rocksdb::ColumnFamilyOptions settings = family_settings(options);
  std::vector<rocksdb::ColumnFamilyDescriptor> all;
  all.emplace_back(rocksdb::kDefaultColumnFamilyName, settings);
  all.emplace_back(std::string(kMeta), settings);
  for (const std::string& family : kind.families) {
    all.emplace_back(family, settings);
    if (family == "changes") keep_log_out_of_compaction(options, all.back().options);
    if (family == kDetachedFamily) keep_chunks_out_of_compaction(all.back().options);
  }
  return all;
}

std::vector<std::string> sorted_families(const DatabaseKind& kind) {
  std::vector<std::string> names = kind.families;
  names.emplace_back(kMeta);
  names.push_back(rocksdb::kDefaultColumnFamilyName);
  std::sort(names.begin(), names.end());
  return names;
}

std::vector<std::string> older_families(const DatabaseKind& kind) {
  std::vector<std::string> names = sorted_families(kind);
  std::erase(names, kDetachedFamily);
  return names;
}

// Those of `a` that are not in `b`, for people. REQUIRES: both sorted.
std::string difference(const std::vector<std::string>& a, const std::vector<std::string>& b) {
  std::vector<std::string> names;
  std::set_difference(a.begin(), a.end(), b.begin(), b.end(), std::back_inserter(names));
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "'" : ", '") + name + "'";
  return text;
}

bool is_damage(const rocksdb::Status& status) {
  // A file that is missing comes as an IOError, a missing CURRENT as InvalidArgument.
  return status.IsCorruption() || status.IsPathNotFound() || status.IsInvalidArgument() ||
         status.ToString().find("No such file") != std::string::npos;
}

std::optional<Error> environment_error(const std::string& path, const rocksdb::Status& status) {
  const std::string_view detail = status.getState() != nullptr ? status.getState() : "";
  const std::optional<SystemCause> cause = find_system_cause(detail);
  if (!cause) return std::nullopt;
  // What follows the system's message is RocksDB's guess that the manifest is corrupt.
  const std::string reason = std::generic_category().message(cause->error);
  return Error{cause->code, path + ": cannot access the store: " +
                                std::string(detail.substr(0, detail.rfind(reason))) + reason +
                                "; " + std::string(cause->remedy)};
}

Error open_error(const std::string& path, std::string_view remedy, const rocksdb::Status& status) {
  if (std::optional<Error> error = environment_error(path, status)) return *std::move(error);
  const std::string text = path + ": ";
  if (is_damage(status))
    return {Code::kCorrupt, text + "is damaged: " + status.ToString() + "; " + std::string(remedy)};
  if (status.IsNoSpace())
    return {Code::kUnavailable, text + "the disk is full: " + status.ToString() + "; free space"};
  if (status.IsNotSupported())
    return {Code::kUnsupported, text + status.ToString() + "; upgrade Waggle"};
  return {Code::kUnavailable, text + "cannot be used: " + status.ToString()};
}

// How many of the first files one compaction rewrites: at least one, and otherwise up to `bytes`.
std::size_t blobs_in_step(std::span<const rocksdb::BlobMetaData> files, std::uint64_t bytes) {
  std::size_t count = 0;
  for (std::uint64_t live = 0; count < files.size(); ++count) {
    live += files[count].total_blob_bytes - files[count].garbage_blob_bytes;
    if (live > bytes && count > 0) break;
  }
  return count;
}

static_assert(ROCKSDB_MAJOR != 8 || ROCKSDB_MINOR == 0 || ROCKSDB_MINOR >= 7,
              "RocksDB 8.1 to 8.6 can lose rows when it compacts a damaged table; upgrade it");

// Before 8.7, an iterator that applies range deletions can lose a read error and go on without the
// rest of that level (https://github.com/facebook/rocksdb/pull/11782 and 11786). One that ignores
// them reports every error. So the rows come from such an iterator, and an ordinary one only tells
// which of them a range deletion has removed.
class CheckedIterator {
 public:
  CheckedIterator(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family,
                  rocksdb::ReadOptions options, bool backward)
      : backward_(backward) {
#if ROCKSDB_MAJOR * 100 + ROCKSDB_MINOR < 807
    for (bool same_state = false; !same_state;) {
      const rocksdb::SequenceNumber before = db.GetLatestSequenceNumber();
      options.ignore_range_deletions = false;
      live_.reset(db.NewIterator(options, family));
      options.ignore_range_deletions = true;
      rows_.reset(db.NewIterator(options, family));
      same_state = options.snapshot != nullptr || db.GetLatestSequenceNumber() == before;
    }
#else
    rows_.reset(db.NewIterator(options, family));
#endif
  }

  // Both return null at the end, or after an error.
  const rocksdb::Iterator* first(const rocksdb::Slice& begin) {
    backward_ ? rows_->SeekToLast() : rows_->Seek(begin);
    return skip_deleted();
  }
  const rocksdb::Iterator* next() {
    step(*rows_);
    if (live_) step(*live_);
    return skip_deleted();
  }
  [[nodiscard]] rocksdb::Status status() const {
    return live_ && rows_->status().ok() ? live_->status() : rows_->status();
  }

 private:
  void step(rocksdb::Iterator& iterator) const { backward_ ? iterator.Prev() : iterator.Next(); }
  // Positive if `live_` is beyond the current row.
  [[nodiscard]] int lead() const {
    return live_->Valid() ? live_->key().compare(rows_->key()) * (backward_ ? -1 : 1) : 1;
  }
  const rocksdb::Iterator* skip_deleted() {
    for (bool sought = false; rows_->Valid(); step(*rows_), sought = true) {
      if (!live_ || lead() == 0) return rows_.get();
      // A seek also repeats a read that has failed for `live_` alone.
      if (!sought || lead() < 0)
        backward_ ? live_->SeekForPrev(rows_->key()) : live_->Seek(rows_->key());
      if (!live_->status().ok()) break;
      if (lead() == 0) return rows_.get();
    }
    return nullptr;
  }

  const bool backward_;
  std::unique_ptr<rocksdb::Iterator> rows_;
  std::unique_ptr<rocksdb::Iterator> live_;  // null if `rows_` applies the range deletions
};

}  // namespace

const DatabaseKind& coordinator_database() {
  static const DatabaseKind kind{"coordinator",
                                 {"state", "changes", "history", "writers", "outcomes", "conflicts",
                                  "receipts", "proposals", "claims", std::string(kDetachedFamily)},
                                 "restore a backup"};
  return kind;
}

const DatabaseKind& shard_copy_database() {
  static const DatabaseKind kind{
      coordinator_database().name, coordinator_database().families,
      "the node rebuilds this copy from the cluster's database, so nothing is lost"};
  return kind;
}

const DatabaseKind& agent_database() {
  static const DatabaseKind kind{
      "agent",
      {"outbox", "replica", std::string(kDetachedFamily)},
      // No backup: what waits in an older copy may have been applied and forgotten since.
      "move the directory away to download the state from the coordinator again (unacknowledged "
      "writes are lost)"};
  return kind;
}

const DatabaseKind& provider_database() {
  static const DatabaseKind kind{"provider",
                                 {"values"},
                                 "restore a backup, or move the directory away to start empty",
                                 kProviderStoreFormat};
  return kind;
}

namespace {

// Null: the system's files as they are.
std::unique_ptr<rocksdb::Env> encrypted_env(const StoreKeyPtr& key) {
  return key ? rocksdb::NewCompositeEnv(encrypted_files(*key)) : nullptr;
}

// A provider has no head marker, which would notice if damage were taken for a torn record.
std::unique_ptr<rocksdb::Env> env_of(const DatabaseKind& kind, const StoreKeyPtr& key) {
  if (&kind == &provider_database()) return encrypted_env(key);
  return rocksdb::NewCompositeEnv(key ? with_zeroed_logs(encrypted_files(*key), kCipherHeadBytes)
                                      : with_zeroed_logs(rocksdb::FileSystem::Default(), 0));
}

// Sorted.
rocksdb::Status list_families(const std::string& path, rocksdb::Env* env,
                              std::vector<std::string>& found) {
  rocksdb::DBOptions options;
  if (env != nullptr) options.env = env;
  rocksdb::Status status = rocksdb::DB::ListColumnFamilies(options, path, &found);
  std::sort(found.begin(), found.end());
  return status;
}

Status check_manifest(const ManifestCheck& manifest, std::string_view remedy) {
  const std::string damage = manifest.damage();
  if (damage.empty()) return {};
  return failed(Code::kCorrupt, damage + "; " + std::string(remedy));
}

// REQUIRES: sorted.
const DatabaseKind* kind_with(const std::vector<std::string>& families) {
  for (const DatabaseKind* kind :
       {&coordinator_database(), &agent_database(), &provider_database()})
    if (families == sorted_families(*kind) || families == older_families(*kind)) return kind;
  return nullptr;
}

}  // namespace

RocksdbDatabase::RocksdbDatabase(std::string path, const DatabaseKind& kind, const StoreKeyPtr& key)
    : path_(std::move(path)),
      kind_(kind),
      env_(env_of(kind, key)),
      manifest_(path_, env_.get()),
      background_(std::make_shared<BackgroundListener>(manifest_, failures_)) {}

RocksdbDatabase::~RocksdbDatabase() {
  if (!db_) return;
  // An agent's next start would replay a large log and then flush it anyway, and a snapshot in it
  // would double that start's memory. If this fails, the log still has everything.
  constexpr std::uint64_t kLargeLogBytes = 1 << 20;
  std::uint64_t unflushed = 0;
  db_->GetAggregatedIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &unflushed);
  if (unflushed > kLargeLogBytes && kind_.name == agent_database().name && !read_only_ &&
      !background_->has_stopped()) {
    rocksdb::FlushOptions at_once;
    at_once.allow_write_stall = true;
    (void)db_->Flush(at_once, handles_);
  }
  for (rocksdb::ColumnFamilyHandle* handle : handles_) db_->DestroyColumnFamilyHandle(handle);
  // RocksDB tells nobody of a flush that ends while it closes.
  if (db_->Close().ok() && !read_only_) (void)manifest_.note();
}

Status RocksdbDatabase::make(const std::string& path, const DatabaseKind& kind,
                             const DatabaseOptions& options) {
  std::error_code ignored;
  std::filesystem::remove_all(path, ignored);
  // RocksDB's files are readable by all, so the directory protects them. Open reports a failure.
  (void)mkdir(path.c_str(), 0700);
  RocksdbDatabase made(path, kind, options.key);
  rocksdb::DBOptions settings = database_settings(options, made.env_.get(), Recovery::kStrict);
  settings.listeners.push_back(made.background_);
  settings.create_if_missing = true;
  settings.error_if_exists = true;
  OpenedDb db = nullptr;
  const auto families = descriptors(kind, options);
  rocksdb::Status status = rocksdb::DB::Open(settings, path, {families[0]}, &made.handles_, &db);
  note_store_threads();
  made.db_ = std::unique_ptr<rocksdb::DB>(std::exchange(db, nullptr));
  // Open would write and verify the options file again for each family that it creates.
  std::vector<rocksdb::ColumnFamilyHandle*> added;
  if (status.ok())
    status = made.db_->CreateColumnFamilies({families.begin() + 1, families.end()}, &added);
  made.handles_.insert(made.handles_.end(), added.begin(), added.end());
  if (!status.ok()) return std::unexpected(open_error(path, kind.remedy, status));
  rocksdb::WriteBatch batch;
  rocksdb::ColumnFamilyHandle* meta = made.family(kMeta);
  status = batch.Put(meta, slice(store_keys::kFormat), std::to_string(kind.format));
  if (status.ok()) status = batch.Put(meta, slice(store_keys::kKind), slice(kind.name));
  rocksdb::WriteOptions synced;
  synced.sync = true;
  if (status.ok()) status = made.db_->Write(synced, &batch);
  if (!status.ok()) return std::unexpected(open_error(path, kind.remedy, status));
  return {};
}

Result<std::unique_ptr<RocksdbDatabase>> RocksdbDatabase::open(const std::string& path,
                                                               const DatabaseKind& kind,
                                                               const DatabaseOptions& options,
                                                               Recovery recovery, Access access) {
  if (Status known = check_database_key(path, options.key.get()); !known)
    return std::unexpected(known.error());
  std::unique_ptr<RocksdbDatabase> opened(new RocksdbDatabase(path, kind, options.key));
  if (Status whole = check_manifest(opened->manifest_, kind.remedy); !whole)
    return std::unexpected(whole.error());
  if (Status known = opened->check_families(); !known) return std::unexpected(known.error());
  // Opening for writing changes files, and adds a missing family, so the format is checked before.
  if (access == Access::kWrite)
    if (const auto meta = open(path, kind, options, recovery, Access::kReadMeta); !meta)
      return std::unexpected(meta.error());
  if (const rocksdb::Status status = opened->open_database(options, recovery, access); !status.ok())
    return std::unexpected(open_error(opened->path_, kind.remedy, status));
  if (access != Access::kReadMeta)
    if (Status whole = opened->check_blob_files(); !whole) return std::unexpected(whole.error());
  // The old logs are in tables now, and gone.
  if (!opened->read_only()) opened->background_->note_manifest();
  if (Status known = opened->check_meta(); !known) return std::unexpected(known.error());
  // Only now is the directory known to be a store's.
  if (access == Access::kWrite)
    if (Status hidden = make_private(path); !hidden) return std::unexpected(hidden.error());
  return opened;
}

rocksdb::Status RocksdbDatabase::open_database(const DatabaseOptions& options, Recovery recovery,
                                               Access access) {
  rocksdb::DBOptions settings = database_settings(options, env_.get(), recovery);
  settings.listeners.push_back(background_);
  settings.create_missing_column_families = lacks_detached_family_;
  auto families = descriptors(kind_, options);
  // With a filter, a manual compaction also rewrites the tables that it could move as they are.
  if (families.back().name == kDetachedFamily)
    families.back().options.compaction_filter = &blob_mover_;
  OpenedDb db = nullptr;
  read_only_ = access != Access::kWrite;
  rocksdb::Status status;
  if (!read_only_) status = rocksdb::DB::Open(settings, path_, families, &handles_, &db);
  if (read_only_ || status.IsNoSpace()) {
    read_only_ = true;
    // The attempt to write may have added the family.
    if (check_families() && lacks_detached_family_) families.pop_back();
    if (access == Access::kReadMeta) families.resize(2);
    status = rocksdb::DB::OpenForReadOnly(settings, path_, families, &handles_, &db);
  }
  note_store_threads();
  db_ = std::unique_ptr<rocksdb::DB>(std::exchange(db, nullptr));
  return status;
}

Result<const DatabaseKind*> RocksdbDatabase::kind_of(const std::string& path,
                                                     const StoreKeyPtr& key,
                                                     std::string_view remedy) {
  if (Status known = check_database_key(path, key.get()); !known)
    return std::unexpected(known.error());
  const std::unique_ptr<rocksdb::Env> env = encrypted_env(key);
  if (Status whole = check_manifest(ManifestCheck(path, env.get()), remedy); !whole)
    return std::unexpected(whole.error());
  std::vector<std::string> found;
  if (const rocksdb::Status listed = list_families(path, env.get(), found); !listed.ok())
    return std::unexpected(open_error(path, remedy, listed));
  return kind_with(found);
}

// Before opening: RocksDB opens a database only with all its families named.
Status RocksdbDatabase::check_families() {
  std::vector<std::string> found;
  if (const rocksdb::Status listed = list_families(path_, env_.get(), found); !listed.ok())
    return std::unexpected(open_error(path_, kind_.remedy, listed));
  const std::vector<std::string> expected = sorted_families(kind_);
  lacks_detached_family_ = found != expected && found == older_families(kind_);
  if (found == expected || lacks_detached_family_) return {};
  if (const DatabaseKind* const other = kind_with(found))
    return failed(Code::kRejected, path_ + ": is a store of kind '" + std::string(other->name) +
                                       "', expected '" + std::string(kind_.name) +
                                       "'; choose another directory");
  const std::string unknown = difference(found, expected);
  if (!unknown.empty())
    return failed(Code::kUnsupported,
                  path_ + ": contains unknown column families: " + unknown +
                      "; it was written by a newer Waggle (this version supports format " +
                      std::to_string(kind_.format) + "); upgrade Waggle");
  return failed(Code::kCorrupt, path_ + ": is missing the column families " +
                                    difference(expected, found) + "; " + std::string(kind_.remedy));
}

// RocksDB checks its tables like this when it opens, but a blob file only when it is first read.
Status RocksdbDatabase::check_blob_files() {
  std::vector<rocksdb::ColumnFamilyMetaData> families;
  if (!read_only_) (void)db_->DisableFileDeletions();  // a compaction may be running
  db_->GetAllColumnFamilyMetaData(&families);
  rocksdb::Status status;
  for (const rocksdb::ColumnFamilyMetaData& metadata : families) {
    for (const rocksdb::BlobMetaData& blob : metadata.blob_files) {
      if (!status.ok()) break;
      const std::string file =
          path_ + "/" + std::filesystem::path(blob.blob_file_name).filename().string();
      std::uint64_t size = 0;
      status = db_->GetEnv()->GetFileSize(file, &size);
      if (status.ok() && size != blob.blob_file_size)
        status = rocksdb::Status::Corruption(file, "the size differs from that in the manifest");
    }
  }
  if (!read_only_) (void)db_->EnableFileDeletions();
  if (!status.ok()) return std::unexpected(open_error(path_, kind_.remedy, status));
  return {};
}

Result<std::uint64_t> RocksdbDatabase::format(const rocksdb::Snapshot* at) {
  const Result<std::string> text = meta(store_keys::kFormat, at);
  if (!text) return std::unexpected(text.error());
  if (const auto number = parse_number<std::uint64_t>(*text)) return *number;
  return std::unexpected(damaged(kMeta, "no format number"));
}

Status RocksdbDatabase::check_meta() {
  const Result<std::uint64_t> found = format();
  if (!found) return std::unexpected(found.error());
  if (*found < kOldestStoreFormat || *found > kind_.format)
    return failed(Code::kUnsupported, path_ + ": has store format " + std::to_string(*found) +
                                          ", but this version supports format " +
                                          std::to_string(kind_.format) +
                                          "; upgrade Waggle to the version that wrote it or later");
  if (*found >= kDetachedStoreFormat && lacks_detached_family_)
    return std::unexpected(damaged(kDetachedFamily, "the column family is missing"));
  const Result<std::string> kind = meta(store_keys::kKind);
  if (!kind) return std::unexpected(kind.error());
  if (*kind != kind_.name)
    return std::unexpected(
        damaged(kMeta, "the kind '" + *kind + "' does not match its column families"));
  has_log_ =
      kind_.name == coordinator_database().name && (!read_only_ || *found >= kFirstLogStoreFormat);
  return {};
}

rocksdb::ColumnFamilyHandle* RocksdbDatabase::family(std::string_view name) const {
  if (name == rocksdb::kDefaultColumnFamilyName) return handles_.at(0);
  if (name == kMeta) return handles_.at(1);
  const auto found = std::find(kind_.families.begin(), kind_.families.end(), name);
  WAGGLE_CHECK(found != kind_.families.end(), std::string(name));
  const std::size_t index = 2 + static_cast<std::size_t>(found - kind_.families.begin());
  return index < handles_.size() ? handles_[index] : nullptr;
}

rocksdb::Status RocksdbDatabase::write_once(const rocksdb::WriteOptions& options,
                                            rocksdb::WriteBatch& batch) {
#ifdef WAGGLE_TSAN
  // RocksDB passes a batch to another writing thread by atomics, which the sanitizer cannot see.
  const MutexLock lock(writing_);
#endif
  const bool concurrent = running_writes_++ > 0;
  std::uint64_t unsynced = unsynced_writes_;
  if (concurrent || unsynced > 0) (void)batch.PutLogData(slice(kSameSyncGroup));
  rocksdb::Status status = db_->Write(options, &batch);
  if (options.sync && status.ok())
    unsynced_writes_.compare_exchange_strong(unsynced, 0);
  else
    ++unsynced_writes_;
  --running_writes_;
  return status;
}

rocksdb::Status RocksdbDatabase::write(const rocksdb::WriteOptions& options,
                                       rocksdb::WriteBatch& batch) {
  if (!stopping_error().ok()) resume();  // if the error persists, the write reports it
  rocksdb::Status status = write_once(options, batch);
  if (!status.IsIncomplete()) return status;
  // Once a compaction has failed, RocksDB refuses a stalled write instead of holding it.
  const auto deadline = std::chrono::steady_clock::now() + kStallAfterErrorMax;
  while (status.IsIncomplete() && std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(kStallPoll);
    status = write_once(options, batch);
  }
  return status;
}

rocksdb::Status RocksdbDatabase::stopping_error() {
  if (!background_->has_stopped()) return {};
  // The family is empty, so this flushes nothing.
  return db_->Flush(rocksdb::FlushOptions(), kind_.name == coordinator_database().name
                                                 ? family("claims")
                                                 : db_->DefaultColumnFamily());
}

void RocksdbDatabase::retry_failed_work() {
  if (!stopping_error().ok()) resume();
  background_->note_manifest(/*only_if_behind=*/true);
}

// REQUIRES: an error has stopped the database. Otherwise RocksDB 7.8, once it has resumed, flushes
// everything again and waits for a compaction that a full disk may fail for ever.
void RocksdbDatabase::resume() {
  const std::future<void> resumed = std::async(std::launch::async, [this] { (void)db_->Resume(); });
  // RocksDB can lose a flush that was scheduled before the error, and then waits for it.
  while (resumed.wait_for(kStallAfterErrorMax) == std::future_status::timeout)
    if (property(rocksdb::DB::Properties::kNumRunningFlushes) == 0 &&
        property(rocksdb::DB::Properties::kNumRunningCompactions) == 0)
      rocksdb::CancelAllBackgroundWork(db_.get());
  if (stopping_error().ok()) background_->on_resumed();
}

Status RocksdbDatabase::scan(std::string_view family_name, std::string_view begin,
                             std::string_view end, const Visit& visit,
                             const rocksdb::Snapshot* at) {
  const auto each = [&](std::string_view key, std::string_view value) {
    return visit(key, value).transform([] { return true; });
  };
  return walk(family_name, begin, end, Walk::kBulk, each, at);
}

Status RocksdbDatabase::walk(
    std::string_view family_name, std::string_view begin, std::string_view end, Walk mode,
    const std::function<Result<bool>(std::string_view, std::string_view)>& visit,
    const rocksdb::Snapshot* at) {
  if (family(family_name) == nullptr) return {};
  rocksdb::ReadOptions options;
  options.snapshot = at;
  options.fill_cache = mode != Walk::kBulk;
  if (mode == Walk::kBulk) options.readahead_size = std::size_t{1} << 20;
  const rocksdb::Slice lower = slice(begin);
  const rocksdb::Slice upper = slice(end);
  if (mode == Walk::kBackward && !begin.empty()) options.iterate_lower_bound = &lower;
  if (!end.empty()) options.iterate_upper_bound = &upper;
  CheckedIterator rows(*db_, family(family_name), options, mode == Walk::kBackward);
  for (const rocksdb::Iterator* row = rows.first(lower); row != nullptr; row = rows.next()) {
    const Result<bool> more = visit(row->key().ToStringView(), row->value().ToStringView());
    if (!more || !*more) return to_status(more);
  }
  if (!rows.status().ok()) return std::unexpected(read_error(family_name, rows.status()));
  return {};
}

Result<std::string> RocksdbDatabase::get(std::string_view family_name, std::string_view key,
                                         const rocksdb::Snapshot* at) {
  std::string value;
  rocksdb::ReadOptions options;
  options.snapshot = at;
  rocksdb::ColumnFamilyHandle* const handle = family(family_name);
  const rocksdb::Status status = handle != nullptr ? db_->Get(options, handle, slice(key), &value)
                                                   : rocksdb::Status::NotFound();
  if (status.IsNotFound()) return failed(Code::kNotFound, {});
  if (!status.ok()) return std::unexpected(read_error(family_name, status));
  return value;
}

Result<std::string> RocksdbDatabase::meta(std::string_view key, const rocksdb::Snapshot* at) {
  Result<std::string> value = get(kMeta, key, at);
  return !value && value.error().code == Code::kNotFound ? std::string() : std::move(value);
}

// A compaction frees no blob file before it ends, so each takes only the oldest few.
Status RocksdbDatabase::compact(std::string_view family_name) {
  const std::uint64_t at_once = std::max(kBlobBytesAtOnce, file_bytes() / kCompactionSteps);
  for (std::size_t left = files_of(family_name).blob_files.size();;) {
    const std::vector<rocksdb::BlobMetaData> files = files_of(family_name).blob_files;
    const std::size_t count = std::min(left, blobs_in_step(files, at_once));
    const bool last = count == std::min(left, files.size());
    const double share = count == files.size() ? 1
                                               : (static_cast<double>(count) + 0.5) /
                                                     static_cast<double>(files.size());
    Status done = compact_once(family_name, share);
    if (!done || last) return done;
    left -= count;
  }
}

Status RocksdbDatabase::compact_chunks(const std::vector<rocksdb::BlobMetaData>& blobs) {
  const MutexLock lock(moving_blobs_);
  const std::uint64_t at_once =
      std::max(kBlobBytesAtOnce,
               std::min(file_bytes() / kCompactionSteps, free_bytes(path_).value_or(0) / 4));
  auto blob = blobs.begin();
  Status done;
  do {
    for (std::size_t left = blobs_in_step({blob, blobs.end()}, at_once); done && left > 0;
         --left, ++blob) {
      if (const rocksdb::Status read = blob_mover_.select(*db_, *blob); !read.ok())
        done = std::unexpected(read_error(kDetachedFamily, read));
    }
    if (done) done = compact_once(kDetachedFamily, 0);
    blob_mover_.clear();
  } while (done && blob != blobs.end());
  return done;
}

rocksdb::ColumnFamilyMetaData RocksdbDatabase::files_of(std::string_view family_name) const {
  rocksdb::ColumnFamilyMetaData metadata;
  if (family(family_name) != nullptr) db_->GetColumnFamilyMetaData(family(family_name), &metadata);
  return metadata;
}

Status RocksdbDatabase::compact_once(std::string_view family_name, double share_of_blob_files) {
  const std::uint64_t kept_free = std::min(free_bytes(path_).value_or(0) / 2, kKeptFreeBytes);
  std::atomic<bool> cancelled = false;
  rocksdb::CompactRangeOptions options;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  options.blob_garbage_collection_age_cutoff = share_of_blob_files;
  options.canceled = &cancelled;
  std::future<rocksdb::Status> done = std::async(std::launch::async, [&] {
    return db_->CompactRange(options, family(family_name), nullptr, nullptr);
  });
  bool out_of_space = false;
  while (done.wait_for(kStallPoll) == std::future_status::timeout)
    if (free_bytes(path_).value_or(kept_free) < kept_free) cancelled = out_of_space = true;
  rocksdb::Status status = done.get();
  if (status.ok()) return {};
  delete_obsolete_files();  // a cancelled compaction leaves its output, which would fill the disk
  if (out_of_space) status = rocksdb::Status::NoSpace("no room for the rewritten files");
  return std::unexpected(open_error(path_, kind_.remedy, status));
}

// An idle RocksDB keeps a file that became obsolete during another job, and a log from which it has
// recovered nothing. Enabling deletions scans the directory for them.
void RocksdbDatabase::delete_obsolete_files() {
  (void)db_->DisableFileDeletions();
#if ROCKSDB_MAJOR >= 9
  (void)db_->EnableFileDeletions();
#else
  // RocksDB disables deletions itself while it cannot tell which files the manifest lists.
  (void)db_->EnableFileDeletions(/*force=*/false);
#endif
}

Status RocksdbDatabase::compact() {
  if (Status flushed = flush(); !flushed) return flushed;
  for (const std::string& name : sorted_families(kind_))
    if (Status done = compact(name); !done) return done;
  return {};
}

Status RocksdbDatabase::flush() {
  rocksdb::Status status = db_->Flush(rocksdb::FlushOptions(), handles_);
  // Once it has resumed, RocksDB 7.8 only starts the flush.
  while (status.ok() && background_->has_stopped() &&
         property(rocksdb::DB::Properties::kNumImmutableMemTable) > 0) {
    std::this_thread::sleep_for(kStallPoll);
    status = stopping_error();
  }
  if (!status.ok()) return std::unexpected(open_error(path_, kind_.remedy, status));
  return {};
}

Status RocksdbDatabase::verify_tables() {
  const rocksdb::Status status = db_->VerifyChecksum();
  if (!status.ok()) return std::unexpected(open_error(path_, kind_.remedy, status));
  return {};
}

std::uint64_t RocksdbDatabase::file_bytes() const {
  return property(rocksdb::DB::Properties::kTotalSstFilesSize) +
         property(rocksdb::DB::Properties::kTotalBlobFileSize);
}

std::uint64_t RocksdbDatabase::disk_bytes() const {
  std::vector<rocksdb::Env::FileAttributes> files;
  (void)rocksdb::Env::Default()->GetChildrenFileAttributes(path_, &files);
  std::uint64_t sum = 0;
  for (const rocksdb::Env::FileAttributes& file : files) sum += file.size_bytes;
  return sum;
}

std::uint64_t RocksdbDatabase::property(std::string_view name) const {
  std::uint64_t sum = 0;
  for (rocksdb::ColumnFamilyHandle* handle : handles_) {
    std::uint64_t value = 0;
    if (db_->GetIntProperty(handle, slice(name), &value)) sum += value;
  }
  return sum;
}

Error RocksdbDatabase::damaged(std::string_view family_name, std::string_view text) const {
  return {Code::kCorrupt, path_ + ", family '" + std::string(family_name) + "': is damaged: " +
                              std::string(text) + "; " + std::string(kind_.remedy)};
}

Error RocksdbDatabase::read_error(std::string_view family_name,
                                  const rocksdb::Status& status) const {
  return environment_error(path_, status).value_or(damaged(family_name, status.ToString()));
}

Error RocksdbDatabase::bad_row(std::string_view family_name, const Error& error) const {
  if (error.code != Code::kUnsupported) return damaged(family_name, error.text);
  return {Code::kUnsupported, path_ + ", family '" + std::string(family_name) + "': " + error.text +
                                  "; upgrade Waggle to the version that wrote it or later"};
}

}  // namespace waggle
