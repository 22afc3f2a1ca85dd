#include "ops/queries/history.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "ops/input/durations.h"
#include "protocol/messages/session.h"
#include "protocol/values/counter_shares.h"

namespace waggle::cli {
namespace {

// True if the revision is certainly part of the swarm's history, given that `version` is and that
// the revision lies between it and the head. An error if a restore has lost it.
Result<bool> is_in_history(ClientExecutor& executor, Revision version, Revision revision) {
  // A restore skips revisions only between two epochs.
  const Lineage lineage = executor.client().welcome().lineage;
  const auto skips = [&](const EpochEnd& end) {
    return version <= end.last && end.last < revision;
  };
  if (std::ranges::none_of(lineage, skips) ||
      std::ranges::count(lineage, revision, &EpochEnd::last) > 0)
    return true;
  // An epoch that an early release stored has no start.
  const auto epoch =
      std::ranges::find_if(lineage, [&](const EpochEnd& end) { return revision < end.last; });
  if (epoch != lineage.end() && !epoch->first) return false;
  const Result<QueryResult> known = executor.query(GetQuery{{}, revision});
  if (!known) return std::unexpected(known.error());
  return true;
}

// Removes and returns the operations up to and including a revision.
std::vector<LogOperation> take_through(std::vector<LogOperation>& operations, Revision last) {
  const auto end = std::ranges::upper_bound(operations, last, {}, &LogOperation::revision);
  std::vector<LogOperation> taken(std::make_move_iterator(operations.begin()),
                                  std::make_move_iterator(end));
  operations.erase(operations.begin(), end);
  return taken;
}

}  // namespace

Result<Revision> parse_revision(ClientExecutor& executor, const std::string& text) {
  RequestClient& client = executor.client();
  const Result<Cursor> cursor = client.parse_cursor(text);
  if (!cursor) return std::unexpected(cursor.error());
  if (cursor->epoch == client.welcome().epoch) return cursor->revision;
  if (const Status known = client.check_known(*cursor); !known)
    return std::unexpected(known.error());
  return cursor->revision;
}

Json operation_json(const LogOperation& operation) {
  Json out;
  out.set("revision", operation.revision.value()).set("key", operation.key.value());
  out.set("op", operation.verb).set("deleted", operation.deleted);
  out.set("writer", operation.origin.agent.value());
  out.set("user", operation.origin.user).set("device", operation.origin.device);
  out.set("time", wall_text(operation.wall_millis));
  out.set("parent_version", operation.parent.value()).set("checksum", to_hex(operation.checksum));
  return out;
}

Result<LogExtent> read_log(ClientExecutor& executor, LogQuery query, std::uint64_t limit,
                           const TakeOperations& take) {
  std::uint64_t left = limit == 0 ? UINT64_MAX : limit;
  std::vector<LogOperation> pending;
  while (true) {
    Result<QueryResult> page = executor.query(query);
    if (!page) return std::unexpected(page.error());
    if (!query.until) query.until = page->at.revision;
    if (std::exchange(query.from_oldest, false))
      query.since = std::max(query.since, page->log.oldest);
    query.after = page->log.end;
    std::ranges::move(page->log.operations, std::back_inserter(pending));
    // The page's last commit may continue on the next page.
    Revision complete = page->more ? Revision(query.after.revision.value() - 1) : query.until;
    if (pending.size() > left) complete = std::min(complete, pending[left - 1].revision);
    const std::vector<LogOperation> ready = take_through(pending, complete);
    left -= std::min<std::uint64_t>(left, ready.size());
    const Result<bool> proceed = take(ready);
    if (!proceed) return std::unexpected(proceed.error());
    if (!*proceed || left == 0 || !page->more)
      return LogExtent{page->log.oldest, complete, page->more || !pending.empty()};
  }
}

Result<LogExtent> read_log(ClientExecutor& executor, const Arguments& arguments,
                           std::uint64_t limit, const TakeOperations& take) {
  LogQuery query{Key(arguments.text("key")), arguments.text("prefix"),
                 AgentId(arguments.text("by"))};
  query.from_oldest = !arguments.has("since");
  if (arguments.has("since")) {
    const Result<Revision> since = parse_revision(executor, arguments.text("since"));
    if (!since) return std::unexpected(since.error());
    query.since = *since;
  }
  return read_log(executor, std::move(query), limit, take);
}

Status each_version_with_shares(ClientExecutor& executor, const std::vector<KeyVersion>& versions,
                                const TakeVersion& take) {
  std::vector<Change> fetched;  // the next one last
  std::size_t batch = kMaxVersionsPerQuery;
  for (std::size_t index = 0; index < versions.size(); ++index) {
    while (versions[index].version && fetched.empty()) {
      VersionsQuery query;
      for (std::size_t i = index; i < versions.size() && query.versions.size() < batch; ++i)
        if (versions[i].version) query.versions.push_back(versions[i]);
      const std::size_t asked = query.versions.size();
      const Result<QueryResult> page = executor.query(std::move(query));
      // One version whose detached value was deleted for space fails the whole query.
      if (!page && page.error().code == Code::kStale) {
        if (asked == 1) fetched.emplace_back();
        batch = (asked + 1) / 2;
        continue;
      }
      batch = std::min<std::size_t>(2 * batch, kMaxVersionsPerQuery);
      if (!page) return std::unexpected(page.error());
      if (page->changes.empty())
        return failed(Code::kInternal, "the coordinator returned no versions");
      fetched.assign(page->changes.rbegin(), page->changes.rend());
    }
    RecordPtr record;
    if (versions[index].version) {
      record = fetched.back().record;
      fetched.pop_back();
    }
    if (Status taken = take(index, record); !taken) return taken;
  }
  return {};
}

Status each_version(ClientExecutor& executor, const std::vector<KeyVersion>& versions,
                    const TakeVersion& take) {
  return each_version_with_shares(executor, versions, [&](std::size_t i, const RecordPtr& record) {
    if (!record || !record->metadata.contains(kSharesName)) return take(i, record);
    auto shown = std::make_shared<Record>(*record);
    shown->metadata.erase(kSharesName);
    return take(i, shown);
  });
}

Status fetch_shares(ClientExecutor& executor, std::vector<Change>& changes) {
  std::vector<KeyVersion> versions;
  for (const Change& change : changes) {
    const bool typed = change.record && change.record->live() &&
                       type_of(*change.record->value) != ValueType::kRegister;
    versions.push_back({change.key, typed ? change.record->version : Revision()});
  }
  return each_version_with_shares(executor, versions,
                                  [&](std::size_t i, const RecordPtr& record) -> Status {
                                    if (!record && versions[i].version)
                                      return std::unexpected(version_gone(versions[i]));
                                    if (record) changes[i].record = record;
                                    return {};
                                  });
}

Error version_gone(const KeyVersion& wanted) {
  return {Code::kStale, fmt::format("version {} of '{}' is no longer kept: it has expired, was "
                                    "purged, or was deleted to free disk space",
                                    wanted.version.value(), wanted.key.value())};
}

Result<QueryResult> get_record_at(ClientExecutor& executor, const Key& key,
                                  const std::string& revision) {
  const Result<Revision> at = parse_revision(executor, revision);
  if (!at) return std::unexpected(at.error());
  Result<QueryResult> result = executor.query(GetQuery{{key}, {}});
  if (!result) return result;
  if (result->changes.empty()) return failed(Code::kInternal, "the coordinator returned no record");
  const Revision head = std::exchange(result->at.revision, *at);
  RecordPtr& record = result->changes.front().record;
  if (record && !record->ephemeral && record->version <= *at && *at <= head) {
    const Result<bool> certain = is_in_history(executor, record->version, *at);
    if (!certain) return std::unexpected(certain.error());
    if (*certain) return result;
  }

  // The first later operation names the version that it replaced.
  KeyVersion wanted{key, {}};
  const auto found = read_log(executor, LogQuery{.key = key, .since = *at, .until = head}, 1,
                              [&](const std::vector<LogOperation>& later) {
                                if (!later.empty()) wanted.version = later.front().parent;
                                return true;
                              });
  if (!found) return std::unexpected(found.error());
  const Status read = each_version(executor, {wanted}, [&](std::size_t, const RecordPtr& version) {
    record = version;
    return Status();
  });
  if (!read) return std::unexpected(read.error());
  if (wanted.version && !record) return std::unexpected(version_gone(wanted));
  return result;
}

}  // namespace waggle::cli
