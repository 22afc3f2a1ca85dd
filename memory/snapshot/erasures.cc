#include "memory/snapshot/erasures.h"

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <sstream>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/fields.h"
#include "base/mutex.h"
#include "memory/database/rocksdb_recovery.h"
#include "memory/database/store_directory.h"
#include "memory/snapshot/encrypted_snapshot.h"
#include "protocol/storage/epoch_family.h"
#include "protocol/storage/swarm_epoch.h"

namespace waggle {
namespace {

constexpr std::string_view kQueuedErasures = "new";
constexpr std::string_view kMovingErasures = "moving";

constexpr std::chrono::seconds kLongestPromptMove{1};

// What the committing threads share with the one that moves the queue.
struct ErasureProgress {
  Mutex mutex;  // also keeps a queue from being renamed during an append
  std::condition_variable_any changed;
  std::uint64_t queued WAGGLE_GUARDED_BY(mutex) = 0;  // appends
  std::uint64_t tried WAGGLE_GUARDED_BY(mutex) = 0;   // of those, before the last finished move
  bool has_mover WAGGLE_GUARDED_BY(mutex) = false;
  bool is_slow WAGGLE_GUARDED_BY(mutex) = false;
} erasure_progress;

// What one batch erased in one swarm.
struct Erased {
  std::vector<std::string> purged_keys;
  std::vector<std::pair<std::string, std::string>> markers;  // rows of kPresenceMarkers

  friend void layout(Fields& fields, Erased& erased) {
    fields.list(erased.purged_keys, SIZE_MAX, [&](auto& key) { fields.string(key); });
    fields.list(erased.markers, SIZE_MAX, [&](auto& row) {
      fields.string(row.first);
      fields.string(row.second);
    });
  }
};

struct ErasureEntry {
  SwarmId swarm;
  Revision head;  // after the batch
  // An epoch of each family in the swarm's lineage. Unrelated stores may share a directory.
  std::vector<Epoch> epochs{};
  std::string erased{};  // encrypted like a snapshot

  friend void layout(Fields& fields, ErasureEntry& entry) {
    fields.string(entry.swarm);
    fields.number(entry.head);
    fields.list(entry.epochs, SIZE_MAX, [&](Epoch& epoch) { fields.fixed(epoch); });
    fields.string(entry.erased);
  }
};

std::filesystem::path erasure_queue(const std::string& data) {
  return std::filesystem::path(data) / StoreDirectory::kErasures;
}

// The row of a marker is a time and a stamp, which is 0 unless an entity has privacy settings.
bool has_privacy_stamp(const AuxRow& row) {
  if (row.table != AuxTable::kPresenceMarkers || row.value.empty()) return false;
  ByteReader note("marker", row.value);
  (void)note.signed_number();
  return note.number(UINT64_MAX) != 0;
}

std::map<SwarmId, Erased> erased_by(const std::vector<Row>& rows) {
  std::map<SwarmId, Erased> erased;
  for (const Row& row : rows) {
    // A live record is a proposal without the purged value. Repeating the purge edits it again.
    if (const auto* record = std::get_if<RecordRow>(&row);
        record != nullptr && record->purge && !record->record->live())
      erased[record->swarm].purged_keys.push_back(record->key.value());
    const auto* aux = std::get_if<AuxRow>(&row);
    if (aux == nullptr) continue;
    if (has_privacy_stamp(*aux)) erased[aux->swarm].markers.emplace_back(aux->key, aux->value);
    // A repeated purge keeps its first entry. A new one would also hit the snapshots in between.
    if (aux->table == AuxTable::kLaterPurges) std::erase(erased[aux->swarm].purged_keys, aux->key);
  }
  return erased;
}

std::string encode_erasure(const StoreRow& store, const SwarmRow& swarm, const Erased& erased,
                           const StoreKeyPtr& key) {
  ErasureEntry entry{swarm.swarm, swarm.head, {epoch_of(store, swarm)}};
  for (const EpochEnd& end : swarm.lineage)
    if (!same_family(end.epoch, entry.epochs.back())) entry.epochs.push_back(end.epoch);
  SnapshotEncryption out(key, [&](std::string_view bytes) {
    entry.erased += bytes;
    return Status();
  });
  (void)out.write(encode_fields(erased));
  (void)out.finish();
  return '\n' + to_base64(encode_fields(entry));
}

Result<Erased> decrypt_erased(std::string_view rest, const StoreKeyPtr& key) {
  std::string plain(rest.size() + 1, '\0');
  SnapshotDecryption in({}, key, [&](char* bytes, std::size_t size) {
    const std::size_t count = rest.copy(bytes, size);
    rest.remove_prefix(count);
    return count;
  });
  for (std::size_t size = 0;;) {
    const Result<std::size_t> count = in.read(plain.data() + size, plain.size() - size);
    if (!count) return std::unexpected(count.error());
    if (*count == 0) return decode_fields<Erased>(plain.substr(0, size));
    size += *count;
  }
}

// The lock is for nodes that share a directory over NFS, where appending is not atomic.
Status append_synced(const std::filesystem::path& file, std::string_view text) {
  const int fd = ::open(file.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  int error = fd >= 0 && flock(fd, LOCK_EX) == 0 ? write_fully(fd, text) : errno;
  if (error == 0 && fsync(fd) != 0) error = errno;
  if (fd >= 0) ::close(fd);
  if (error == 0) return sync_directory(file.parent_path());
  return failed(Code::kUnavailable, system_text(file, "cannot be written", error));
}

Result<std::string> read_erasures(const std::filesystem::path& file) {
  std::ifstream in(file);
  std::string text;
  for (std::string line; std::getline(in, line);) text += line.empty() ? "" : '\n' + line;
  if (in.is_open() && !in.bad()) return text;
  return failed(Code::kUnavailable, system_text(file, "cannot be read", errno));
}

}  // namespace

Status create_erasure_queue(const std::string& data) {
  {
    const MutexLock lock(erasure_progress.mutex);
    erasure_progress.has_mover = true;
  }
  if (mkdir(erasure_queue(data).c_str(), 0700) == 0) return sync_directory(data);
  if (errno == EEXIST) return {};
  return failed(Code::kUnavailable, system_text(erasure_queue(data), "cannot be created", errno));
}

Status queue_erasures(const std::string& data, RocksdbDatabase& database, const StoreKeyPtr& key,
                      const std::vector<Row>& rows) {
  const std::map<SwarmId, Erased> erased = erased_by(rows);
  if (erased.empty() || access(erasure_queue(data).c_str(), F_OK) != 0) return {};
  const StoreRow store = load_store(database).value_or(StoreRow());
  std::string text;
  for (const Row& row : rows)
    if (const auto* swarm = std::get_if<SwarmRow>(&row);
        swarm != nullptr && erased.contains(swarm->swarm))
      text += encode_erasure(store, *swarm, erased.at(swarm->swarm), key);
  ErasureProgress& progress = erasure_progress;
  MutexLock lock(progress.mutex);
  if (Status done = append_synced(erasure_queue(data) / kQueuedErasures, text); !done) return done;
  const std::uint64_t number = ++progress.queued;
  progress.changed.notify_all();
  const auto was_tried = [&]() WAGGLE_REQUIRES(progress.mutex) { return progress.tried >= number; };
  if (progress.has_mover && !progress.is_slow &&
      !progress.changed.wait_for(lock, kLongestPromptMove, was_tried))
    progress.is_slow = true;
  return {};
}

void wait_for_erasures(Millis longest, const std::stop_token& stop) {
  ErasureProgress& progress = erasure_progress;
  MutexLock lock(progress.mutex);
  progress.changed.wait_for(
      lock, stop, std::chrono::milliseconds(longest.count),
      [&]() WAGGLE_REQUIRES(progress.mutex) { return progress.tried < progress.queued; });
}

bool has_queued_erasures(const std::string& data) {
  // In the order in which an entry moves.
  return access((erasure_queue(data) / kQueuedErasures).c_str(), F_OK) == 0 ||
         access((erasure_queue(data) / kMovingErasures).c_str(), F_OK) == 0;
}

Status move_queued_erasures(const std::string& data, const std::string& log) {
  const std::filesystem::path moving = erasure_queue(data) / kMovingErasures;
  const auto move = [&]() -> Status {
    if (access(moving.c_str(), F_OK) != 0) return {};
    const Result<std::string> text = read_erasures(moving);
    Status done = text ? append_synced(log, *text) : to_status(text);
    if (!done || unlink(moving.c_str()) == 0) return done;
    return failed(Code::kUnavailable, system_text(moving, "cannot be deleted", errno));
  };
  const auto start = std::chrono::steady_clock::now();
  Status done = move();  // what an earlier attempt has left
  ErasureProgress& progress = erasure_progress;
  MutexLock lock(progress.mutex);
  const std::uint64_t queued = progress.queued;
  if (done && std::rename((erasure_queue(data) / kQueuedErasures).c_str(), moving.c_str()) != 0 &&
      errno != ENOENT)
    done = failed(Code::kUnavailable, system_text(moving, "cannot be created", errno));
  lock.unlock();
  if (done) done = move();
  lock.lock();
  if (std::exchange(progress.tried, queued) < queued)
    progress.is_slow = std::chrono::steady_clock::now() - start > kLongestPromptMove;
  progress.changed.notify_all();
  return done;
}

Status add_later_erasures(std::string_view log, std::vector<StoreKeyPtr> keys,
                          CheckedSnapshot& checked) {
  const RowAudit& snapshot = checked.audit;
  std::vector<AuxRow>& rows = checked.erasures.rows;
  keys.emplace_back();
  std::istringstream lines{std::string(log)};
  for (std::string line; std::getline(lines, line);) {
    const auto entry = decode_fields<ErasureEntry>(from_base64(line).value_or(""));
    if (!entry) continue;
    const auto found = snapshot.swarms().find(entry->swarm);
    const SwarmRow* saved = found != snapshot.swarms().end() ? &found->second.row : nullptr;
    const Epoch epoch = saved != nullptr ? epoch_of(snapshot.store(), *saved)
                                         : own_epoch(snapshot.store().epoch, entry->swarm);
    // A snapshot from before the first commit has no epoch, and no keys that a purge could hit.
    const auto is_related = [&](Epoch other) {
      return !snapshot.store().epoch || same_family(epoch, other);
    };
    // New privacy settings need not raise the head, but a purge does.
    if (std::ranges::none_of(entry->epochs, is_related) ||
        (saved != nullptr && (saved->deleted || entry->head < saved->head)))
      continue;
    Result<Erased> erased;
    if (std::ranges::none_of(keys, [&](const StoreKeyPtr& key) {
          return (erased = decrypt_erased(entry->erased, key)).has_value();
        }))
      return failed(Code::kDenied,
                    "a later purge or privacy setting is damaged or encrypted with another key; "
                    "pass that key with --store-key, or move the log away to restore without it");
    if (saved != nullptr && entry->head > saved->head)
      for (const std::string& key : erased->purged_keys)
        rows.push_back({entry->swarm, AuxTable::kLaterPurges, key, "1"});
    for (const auto& [name, note] : erased->markers)
      for (const AuxTable table : {AuxTable::kPresenceMarkers, AuxTable::kLaterPrivacy})
        rows.push_back({entry->swarm, table, name, note});
    if (saved == nullptr && !erased->markers.empty())
      checked.erasures.new_swarms[entry->swarm].swarm = entry->swarm;
  }
  return {};
}

Status find_later_erasures(const std::string& file, const std::vector<StoreKeyPtr>& keys,
                           CheckedSnapshot& snapshot) {
  const auto owner_of = [](const std::filesystem::path& path) {
    struct stat info{};
    return stat(path.c_str(), &info) == 0 ? info.st_uid : uid_t(-1);
  };
  std::error_code error;
  const std::filesystem::path directory = std::filesystem::canonical(file, error).parent_path();
  if (error) return {};                  // a pipe
  std::set<std::filesystem::path> logs;  // oldest first
  for (std::filesystem::directory_iterator entry(directory, error), end; !error && entry != end;
       entry.increment(error))
    if (entry->path().filename().string().starts_with(kErasureLogPrefix)) logs.insert(*entry);
  if (error)
    return failed(Code::kRejected,
                  system_text(directory, "cannot be searched for later purges", error.value()));
  // In a shared directory, a stranger's log must not delete keys.
  const std::set<uid_t> trusted = {0, geteuid(), owner_of(file), owner_of(directory)};
  for (const std::filesystem::path& log : logs) {
    if (!trusted.contains(owner_of(log)))
      return failed(Code::kDenied, log.string() +
                                       ": belongs to another user; give it the snapshot's owner to "
                                       "repeat its purges, or move the snapshot elsewhere");
    const Result<std::string> text = read_erasures(log);
    if (!text) return to_status(text);
    if (const Status added = add_later_erasures(*text, keys, snapshot); !added)
      return failed(added.error().code, log.string() + ": " + added.error().text);
  }
  return {};
}

}  // namespace waggle
