#include "ops/history/transfer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "ops/history/object_writes.h"
#include "ops/json/whole_values.h"
#include "ops/queries/history.h"
#include "ops/queries/inspection.h"
#include "ops/queries/records.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/mail_keys.h"
#include "protocol/messages/session.h"
#include "protocol/values/counter_shares.h"
#include "protocol/writes/shape.h"

namespace waggle::cli {
namespace {

Status prepare_import(ClientExecutor& executor, Entry& entry) {
  auto* put = std::get_if<PutOp>(&entry.op);
  if (put == nullptr || put->content != ContentType::kSealed) return {};
  // A client with group keys would otherwise seal the ciphertext a second time.
  const Register opened =
      executor.client().sealing().open(entry.key, Register{put->content, put->bytes});
  *put = PutOp{opened.content, opened.bytes};
  return check_opened(entry.key, opened);
}

std::size_t count_values(const ObjectWrite& object) {
  return static_cast<std::size_t>(std::ranges::count_if(
      object, [](const Entry& entry) { return !std::holds_alternative<DeleteOp>(entry.op); }));
}

// The longest prefix that fits in one commit, with room for sealing.
std::span<const ObjectWrite> next_import_group(std::span<const ObjectWrite> objects) {
  std::set<Key> keys;
  std::size_t bytes = 0;
  std::size_t count = 0;
  for (const ObjectWrite& object : objects) {
    bool fits = !is_own_key(object.front().key.value());
    for (const Entry& entry : object) {
      bytes += input_bytes(entry);
      fits = keys.insert(entry.key).second && fits;
    }
    if (!fits || keys.size() > limits::kGroupEntries || bytes > limits::kGroupBytes / 2) break;
    ++count;
  }
  return objects.first(std::max<std::size_t>(count, 1));
}

// Returns false if the objects are to be committed one at a time instead.
Result<bool> commit_together(ClientExecutor& executor, std::span<const ObjectWrite> objects) {
  if (objects.size() == 1) return false;
  std::vector<Entry> group;
  for (const ObjectWrite& object : objects) group.insert(group.end(), object.begin(), object.end());
  const Result<Reply> reply = executor.commit(std::move(group));
  if (!reply) return std::unexpected(reply.error());
  return reply->ok();
}

std::string literal_prefix(const std::string& glob) {
  return glob.substr(0, glob.find_first_of("*?"));
}

bool has_history(ClientExecutor& executor, Revision head) {
  const Result<QueryResult> log = executor.query(LogQuery{.since = head, .until = head});
  return log || log.error().code != Code::kUnsupported;
}

// For a coordinator without history: lists all matching keys, and then applies the changes that
// were made meanwhile. Sets `at` to the state of the result.
Result<std::map<Key, RecordPtr>> copy_state(ClientExecutor& executor, const std::string& glob,
                                            Cursor& at) {
  constexpr int kAttempts = 20;
  const std::int64_t timeout = executor.options().timeout_millis;
  std::map<Key, RecordPtr> copy;
  bool settled = true;
  Status read =
      each_page(executor.client(), {glob, {}, 0, {}, true}, timeout, [&](const QueryResult& page) {
        if (!at.epoch) at = page.at;
        settled = page.at == at;
        for (const Change& change : page.changes) copy[change.key] = change.record;
        return true;
      });
  // A delta lacks a counter's shares, so they must come from a listing of the same version.
  const auto add_shares = [&](const Key& key, const QueryResult& page) {
    for (const Change& now : page.changes)
      if (now.key == key && now.record->metadata.contains(kSharesName))
        settled = std::exchange(copy[key], now.record)->version == now.record->version && settled;
    return true;
  };
  for (int attempt = 0; read && !std::exchange(settled, true); ++attempt) {
    if (attempt == kAttempts)
      return failed(Code::kStale,
                    "counters change too fast to export them without history; start the "
                    "coordinator with --data DIR");
    const auto delta = executor.client().delta(at, literal_prefix(glob), true, timeout);
    if (!delta) return std::unexpected(delta.error());
    if (delta->snapshot) copy.clear();
    at = delta->to;
    for (const Change& change : delta->changes) {
      copy.erase(change.key);
      if (!change.record->live() || !(glob.empty() || glob_match(glob, change.key.value())))
        continue;
      copy[change.key] = change.record;
      if (read && type_of(*change.record->value) != ValueType::kRegister)
        read = each_page(executor.client(), {change.key.value(), {}, 0, {}, true}, timeout,
                         std::bind_front(add_shares, change.key));
    }
  }
  if (!read) return std::unexpected(read.error());
  return copy;
}

// A listing shows the current state. The log tells which keys have changed since the export's
// revision, and which versions they had then.
struct ExportedRevision {
  std::string glob;
  Revision through;                                // of the log, as far as it has been read
  std::map<Key, Revision> replaced{};              // 0 if the key was absent
  std::optional<std::map<Key, RecordPtr>> copy{};  // from copy_state(), instead of the log

  Status catch_up(ClientExecutor& executor, Revision head) {
    if (head == through || copy) return {};
    const LogQuery query{
        .prefix = literal_prefix(glob), .since = std::exchange(through, head), .until = head};
    return to_status(read_log(executor, query, 0, [&](const std::vector<LogOperation>& later) {
      for (const LogOperation& one : later)
        if (const Keyspace* const space = keyspace_of(one.key.value());
            (space == nullptr || space->portable) &&
            (glob.empty() || glob_match(glob, one.key.value())))
          replaced.try_emplace(one.key, one.parent);
      return true;
    }));
  }

  // Visits the records in the range of keys that the page covers, in chunks.
  Status rewind(ClientExecutor& executor, const Key& after, const QueryResult& page,
                const std::function<Status(const std::vector<Change>&)>& take) {
    if (Status read = catch_up(executor, page.at.revision); !read) return read;
    std::map<Key, std::pair<RecordPtr, Revision>> keys;  // the record, or the version to fetch
    for (const Change& change : page.changes) keys[change.key].first = change.record;
    const auto end =
        page.more && !keys.empty() ? replaced.upper_bound(keys.rbegin()->first) : replaced.end();
    for (auto one = replaced.upper_bound(after); one != end; ++one)
      keys[one->first] = {nullptr, one->second};
    std::vector<KeyVersion> versions;
    for (const auto& [key, source] : keys) versions.push_back({key, source.second});
    std::vector<Change> chunk;
    std::size_t bytes = 0;
    const auto add = [&](std::size_t index, const RecordPtr& fetched) -> Status {
      const KeyVersion& wanted = versions[index];
      if (wanted.version && !fetched) return std::unexpected(version_gone(wanted));
      const RecordPtr& record = fetched ? fetched : keys.at(wanted.key).first;
      if (!record || !record->live()) return {};
      chunk.push_back({wanted.key, record});
      bytes += wire_size(wanted.key, *record);
      if (bytes < limits::kChunkBytes) return {};
      bytes = 0;
      return take(std::exchange(chunk, {}));
    };
    const Status read = each_version_with_shares(executor, versions, add);
    return read ? take(chunk) : read;
  }
};

// The keys that each object on the page lacks, by its main key. An import deletes them, so that the
// object does not keep parts that it gained later.
Result<std::map<Key, Json::Array>> find_absent_keys(ClientExecutor& executor,
                                                    const std::vector<Change>& changes,
                                                    ExportedRevision& revision) {
  std::vector<Key> wanted;
  for (const Change& change : changes) {
    if (!has_layout(change.key.value())) continue;
    const std::vector<Key> parts = object_keys(change.key);
    for (const Key& part : parts)
      if (parts.front() == change.key && part != change.key &&
          (revision.glob.empty() || glob_match(revision.glob, part.value())))
        wanted.push_back(part);
  }
  std::map<Key, Json::Array> absent;
  if (wanted.empty()) return absent;
  const Result<std::map<Key, RecordPtr>> live = read_current(executor, wanted);
  // Nothing can be said about keys that the reader may not see.
  if (!live && live.error().code == Code::kDenied) return absent;
  if (!live) return std::unexpected(live.error());
  const Result<QueryResult> now = executor.query(GetQuery{});
  if (const Status read = now ? revision.catch_up(executor, now->at.revision) : to_status(now);
      !read)
    return std::unexpected(read.error());
  for (const Key& key : wanted) {
    const auto replaced = revision.replaced.find(key);
    const auto& listed = revision.copy ? *revision.copy : *live;
    if (replaced != revision.replaced.end() ? !replaced->second : !listed.contains(key))
      absent[object_keys(key).front()].emplace_back(key.value());
  }
  return absent;
}

Result<Json::Array> export_page(ClientExecutor& executor, const std::vector<Change>& changes,
                                ExportedRevision& revision, std::set<std::string>& omitted) {
  Result<std::map<Key, Json::Array>> absent = find_absent_keys(executor, changes, revision);
  if (!absent) return std::unexpected(absent.error());
  Json::Array records;
  for (const Change& change : changes) {
    const Keyspace* const space = keyspace_of(change.key.value());
    if (change.record->ephemeral || (space != nullptr && !space->portable)) {
      omitted.emplace(space != nullptr ? space->contents : "ephemeral keys");
      continue;
    }
    Result<Json> record = export_json(change, executor.options().swarm);
    if (!record) return std::unexpected(record.error());
    if (const auto found = absent->find(change.key); found != absent->end())
      record->set("absent", std::move(found->second));
    records.push_back(*std::move(record));
  }
  return records;
}

}  // namespace

Result<ExportSummary> export_records(ClientExecutor& executor, const Arguments& arguments,
                                     const std::function<bool(Json::Array page)>& take) {
  const std::string glob = arguments.text("glob");
  ExportSummary summary;
  auto& omitted = summary.omitted;
  std::optional<ExportedRevision> revision;
  Key after(arguments.text("after"));
  Status converted;
  bool wanted = true;
  const auto add_chunk = [&](const std::vector<Change>& changes) -> Status {
    if (!wanted) return {};
    Result<Json::Array> records = export_page(executor, changes, *revision, omitted);
    if (!records) return to_status(records);
    wanted = take(*std::move(records));
    return {};
  };
  const auto add_page = [&](const QueryResult& page) {
    if (!revision && !arguments.has("at") && !has_history(executor, page.at.revision)) {
      Result<std::map<Key, RecordPtr>> copy = copy_state(executor, glob, summary.at);
      converted = to_status(copy);
      if (!copy) return false;
      QueryResult whole;
      for (const auto& [key, record] : *copy) whole.changes.push_back({key, record});
      revision = ExportedRevision{.glob = glob, .through = {}, .copy = *std::move(copy)};
      converted = revision->rewind(executor, after, whole, add_chunk);
      return false;
    }
    if (!revision) {
      const Result<Revision> at =
          arguments.has("at") ? parse_revision(executor, arguments.text("at")) : page.at.revision;
      converted = to_status(at);
      if (!at) return false;
      summary.at = {page.at.epoch, *at};
      revision = ExportedRevision{glob, *at};
    }
    converted = revision->rewind(executor, after, page, add_chunk);
    if (!page.changes.empty()) after = page.changes.back().key;
    return converted && wanted;
  };
  const Status listed = each_page(executor.client(), {glob, after, 0, {}, true},
                                  executor.options().timeout_millis, add_page);
  if (!listed || !converted) return std::unexpected(listed ? converted.error() : listed.error());
  const Result<QueryResult> parked = executor.query(ConflictsQuery{glob, {}, {}});
  if (!parked) return std::unexpected(parked.error());
  if (!parked->conflicts.empty()) omitted.emplace("parked conflicts");
  // No listing includes messages.
  if (glob.empty() || globs_overlap(glob, fmt::format("{}*", kMailKeys))) {
    const auto mailboxes = read_view(executor, {.view = "mailbox_sizes"});
    if (!mailboxes) return std::unexpected(mailboxes.error());
    if (!mailboxes->items.empty()) omitted.emplace(keyspace_of(kMailKeys)->contents);
  }
  return summary;
}

Result<std::size_t> import_entries(
    ClientExecutor& executor, std::vector<Entry> entries,
    const std::function<void(std::size_t done, std::size_t total)>& progress) {
  for (Entry& entry : entries)
    if (const Status ready = prepare_import(executor, entry); !ready)
      return std::unexpected(ready.error());
  const std::vector<ObjectWrite> objects = group_by_object(std::move(entries));
  std::size_t total = 0;
  for (const ObjectWrite& object : objects) total += count_values(object);
  std::size_t done = 0;
  const auto stopped = [&](const ObjectWrite& object, const Error& error) {
    return failed(error.code, fmt::format("stopped at '{}' after importing {} of {} keys: {}",
                                          object.front().key.value(), done, total, error.text));
  };
  for (std::span rest(objects); !rest.empty(); progress(done, total)) {
    const std::span<const ObjectWrite> group = next_import_group(rest);
    rest = rest.subspan(group.size());
    const Result<bool> together = commit_together(executor, group);
    if (!together) return stopped(group.front(), together.error());
    for (const ObjectWrite& object : group) {
      // One at a time, to change a key's type or to find the entry at fault.
      const Result<Reply> reply = *together ? Reply{} : commit_object(executor, object);
      if (!reply) return stopped(object, reply.error());
      if (!reply->ok()) return stopped(object, {reply->code, reply->message});
      done += count_values(object);
    }
  }
  return total;
}

void add_last_commit(Json& reply, const Observed& observed) {
  if (!observed.written.empty())
    reply.set("changed", true).set("revision", observed.written.back().revision.value());
}

}  // namespace waggle::cli
