#include "memory/log/rocksdb_history.h"

#include <algorithm>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "base/limits.h"
#include "memory/rows/store_keys.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/counter_shares.h"
#include "protocol/values/detached.h"

namespace waggle::oplog {
namespace {

constexpr std::size_t kScanBytesPerReply = std::size_t{4} << 20;
constexpr std::size_t kOperationsPerReply = 1024;
// The search for an ancestor blocks the coordinator, so it gives up after this much.
constexpr std::size_t kAncestorScanBytes = std::size_t{64} << 20;
constexpr std::size_t kVersionCacheBytes = std::size_t{16} << 20;

bool matches(const HistoryRead& read, const LogQuery& query, const LoggedOp& op) {
  return op.is_visible() && (query.key.empty() || op.key == query.key.value()) &&
         op.key.starts_with(query.prefix) && (query.by.empty() || op.agent == query.by.value()) &&
         (!read.readable || read.readable(op.key));
}

LogOperation to_operation(const LoggedOp& op, const ImageHeader& header) {
  return {.key = Key(op.key),
          .revision = header.version,
          .parent = op.parent,
          .verb = std::string(op.verb),
          .deleted = header.form == ValueForm::kTombstone,
          .origin = {AgentId(op.agent), std::string(op.user), std::string(op.device)},
          .wall_millis = header.wall_millis,
          .checksum = header.content};
}

Status check_range(const LogQuery& query, const LogBounds& bounds, Revision head) {
  if (const Revision last = std::max(query.since, query.until); last > head)
    return failed(Code::kRejected, fmt::format("revision {} does not exist yet; the latest is {}",
                                               last.value(), head.value()));
  const bool expired = query.after.offset != 0
                           ? query.after.offset < bounds.expired.offset
                           : !query.from_oldest && query.since < bounds.expired.revision;
  if (!expired) return {};
  return failed(Code::kStale,
                fmt::format("revision {} is no longer in the history; the oldest revision kept is "
                            "{} (see limits.log_age and limits.log_bytes)",
                            std::max(query.since, query.after.revision).value(),
                            bounds.expired.revision.value()));
}

Status list_operations(const SwarmLog& log, const LogBounds& bounds, const HistoryRead& read,
                       QueryResult& result) {
  const auto& query = std::get<LogQuery>(read.query);
  if (Status valid = check_range(query, bounds, result.at.revision); !valid) return valid;
  const bool resumed = query.after.offset != 0;
  const Revision since = resumed ? query.since : std::max(query.since, bounds.expired.revision);
  const Revision until = query.until ? query.until : result.at.revision;
  if (since >= until) return {};
  std::uint64_t scanned = 0;
  const auto add_entry = [&](const LogPosition& end, LogEntry& entry) -> Result<bool> {
    for (const LoggedOp& op : entry.ops) {
      if (!matches(read, query, op)) continue;
      const Result<ImageHeader> header = read_image_header(op.image);
      if (!header) return log.damaged(header.error().text);
      if (header->version > since && header->version <= until)
        result.log.operations.push_back(to_operation(op, *header));
    }
    if (end.revision > until) return false;
    result.log.end = end;
    scanned += entry.bytes;
    result.more =
        scanned >= kScanBytesPerReply || result.log.operations.size() >= kOperationsPerReply;
    return !result.more;
  };
  return log.seek(resumed ? query.after : LogPosition{since.next()}, add_entry);
}

// Rebuilds versions by following their parents back to a whole image or to the checkpoint.
class VersionFinder {
 public:
  VersionFinder(const SwarmLog& log, const LogBounds& bounds) : log_(log), bounds_(bounds) {}

  [[nodiscard]] std::uint64_t scanned_bytes() const { return scanned_bytes_; }

  // `known` is any version of the key, or null. Returns null if the version is not kept.
  [[nodiscard]] Result<RecordPtr> find(const KeyVersion& wanted, RecordPtr known) {
    std::vector<std::string> images;  // newest first
    bool checkpoint_read = false;
    for (Revision version = wanted.version; !known || known->version != version;) {
      if (version <= bounds_.expired.revision && !std::exchange(checkpoint_read, true)) {
        Result<RecordPtr> base = log_.checkpointed(store_keys::state(log_.swarm(), wanted.key));
        if (!base) return base;
        known = *std::move(base);
        continue;
      }
      if (const Status read = load(wanted.key, version); !read)
        return std::unexpected(read.error());
      const auto step = steps_.find({version, wanted.key});
      if (step == steps_.end() || step->second.parent >= version) return RecordPtr();
      if (!needs_previous(images.emplace_back(step->second.image))) break;
      version = step->second.parent;
    }
    for (; !images.empty(); images.pop_back()) {
      Result<RecordPtr> next = apply_image(images.back(), known);
      if (!next) return log_.damaged(next.error().text);
      known = *std::move(next);
    }
    return known;
  }

  // Follows the key's parents back to the newest version that the author had seen or written.
  // Returns null if that version is not kept, or the key was absent in between.
  [[nodiscard]] Result<RecordPtr> find_ancestor(const AncestorQuery& query) {
    const Author& author = query.author;
    Revision version = query.current;
    while (version > author.seen) {
      if (version <= bounds_.expired.revision || scanned_bytes_ > kAncestorScanBytes)
        return RecordPtr();
      if (const Status read = load(query.key, version); !read) return std::unexpected(read.error());
      const auto step = steps_.find({version, query.key});
      if (step == steps_.end() || step->second.parent >= version) return RecordPtr();
      const Revision parent = step->second.parent;
      if (step->second.agent == owner_name(author.agent).value()) {
        Result<RecordPtr> own = find({query.key, version}, nullptr);
        if (!own || !*own) return own;
        if (author.own((*own)->writer)) {
          if (query.only_own && !parent) return unless_deletion_missed(query, *std::move(own));
          if (!query.only_own || parent <= author.seen) return own;
          version = parent;
          continue;
        }
        // The author builds on what it patched, or wrote before a merge, which is not a version.
        const auto merged = (*own)->metadata.find(kMergedFrom);
        if (author.wrote((*own)->writer) ||
            (merged != (*own)->metadata.end() && merged->second == author.agent.value()))
          return RecordPtr();
      }
      if (query.only_own) return RecordPtr();
      version = parent;
    }
    return version ? find({query.key, version}, nullptr) : RecordPtr();
  }

 private:
  struct Step {
    Revision parent;
    std::string image;
    std::string agent;
  };

  // Returns null if someone else may have deleted the key between the author's base and `created`.
  // That version has no parent, so only a scan finds the deletion.
  Result<RecordPtr> unless_deletion_missed(const AncestorQuery& query, RecordPtr created) {
    const Revision seen = query.author.seen;
    if (seen < bounds_.expired.revision) return RecordPtr();
    Revision deleted;
    const auto visit = [&](const LogPosition& end, LogEntry& entry) -> Result<bool> {
      scanned_bytes_ += entry.bytes;
      for (const LoggedOp& op : entry.ops) {
        if (!op.is_visible() || op.key != query.key.value()) continue;
        const Result<ImageHeader> header = read_image_header(op.image);
        if (!header) return log_.damaged(header.error().text);
        if (header->version < created->version) deleted = header->version;
      }
      return end.revision < created->version && scanned_bytes_ <= kAncestorScanBytes;
    };
    if (const Status read = log_.seek({seen.next()}, visit); !read)
      return std::unexpected(read.error());
    if (scanned_bytes_ > kAncestorScanBytes) return RecordPtr();
    if (deleted <= seen) return created;
    Result<RecordPtr> tombstone = find({query.key, deleted}, nullptr);
    if (!tombstone || !*tombstone) return tombstone;
    return query.author.own((*tombstone)->writer) ? created : RecordPtr();
  }

  // Indexes the entry that holds the version. The next one wanted is often in the same entry.
  Status load(const Key& key, Revision version) {
    if (steps_.contains({version, key})) return {};
    return log_.seek({version}, [&](const LogPosition& end, LogEntry& entry) -> Result<bool> {
      scanned_bytes_ += entry.bytes;
      steps_.clear();
      for (const LoggedOp& op : entry.ops) {
        if (op.kind != OpKind::kWrite) continue;
        const Result<ImageHeader> header = read_image_header(op.image);
        if (!header) return log_.damaged(header.error().text);
        steps_[{header->version, Key(op.key)}] = {op.parent, std::string(op.image),
                                                  std::string(op.agent)};
      }
      return end.revision == version && !steps_.contains({version, key});
    });
  }

  const SwarmLog& log_;
  const LogBounds& bounds_;
  std::map<std::pair<Revision, Key>, Step> steps_;
  std::uint64_t scanned_bytes_ = 0;
};

bool can_have_shares(const Value& value) {
  return is_counter(type_of(value)) || type_of(value) == ValueType::kMap;
}

}  // namespace

Status HistoryReader::read(const HistoryRead& read, QueryResult& result) {
  if (!database_.has_log())
    return failed(Code::kUnsupported,
                  "the store has no history until it can be opened for writing; free disk space");
  const SwarmLog log(database_, read.swarm);
  const auto stored = log.bounds();
  if (!stored) return std::unexpected(stored.error());
  const LogBounds bounds = stored->value_or(LogBounds{{result.at.revision}, {result.at.revision}});
  result.log.oldest = bounds.expired.revision;
  if (const auto* query = std::get_if<VersionsQuery>(&read.query))
    return fetch_versions(log, bounds, *query, result);
  if (const auto* query = std::get_if<AncestorQuery>(&read.query)) {
    const Result<RecordPtr> record = VersionFinder(log, bounds).find_ancestor(*query);
    if (!record) return std::unexpected(record.error());
    if (*record && (query->only_own ? (*record)->live() : register_in(record->get()) != nullptr))
      result.changes.push_back({query->key, *record});
    return {};
  }
  return list_operations(log, bounds, read, result);
}

Status HistoryReader::fetch_versions(const SwarmLog& log, const LogBounds& bounds,
                                     const VersionsQuery& query, QueryResult& result) {
  VersionFinder finder(log, bounds);
  std::size_t bytes = 0;
  for (const KeyVersion& wanted : query.versions) {
    result.more = bytes >= limits::kValueBytes || finder.scanned_bytes() >= kScanBytesPerReply;
    if (result.more) break;
    if (cache_bytes_ > kVersionCacheBytes) {
      cache_.clear();
      cache_bytes_ = 0;
    }
    const std::string row_key = store_keys::state(log.swarm(), wanted.key);
    const auto cached = cache_.find(row_key);
    const RecordPtr known = cached != cache_.end() ? cached->second : nullptr;
    const Result<RecordPtr> record = finder.find(wanted, known);
    if (!record) return std::unexpected(record.error());
    // Only amendments of shares matter here, and looking for them reads the rest of the log.
    const bool has_shares = *record && (*record)->live() && can_have_shares(*(*record)->value);
    const Result<RecordPtr> amended =
        has_shares ? amendments_[log.swarm()].apply(log, wanted.key, *record) : record;
    if (!amended) return std::unexpected(amended.error());
    result.changes.push_back({wanted.key, attach_shares(*amended)});
    if (!*record) break;
    const std::size_t size = wire_size(wanted.key, **record);
    bytes += attached_size(result.changes.back());
    cache_bytes_ = cache_bytes_ + size - (known ? wire_size(wanted.key, *known) : 0);
    cache_[row_key] = *record;
  }
  return {};
}

void HistoryReader::clear_cache() {
  cache_.clear();
  cache_bytes_ = 0;
  amendments_.clear();
}

}  // namespace waggle::oplog
