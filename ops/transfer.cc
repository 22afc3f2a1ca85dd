#include "ops/transfer.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "consensus/own_keys.h"
#include "ops/queries/history.h"
#include "ops/queries/records.h"
#include "ops/whole_values.h"
#include "protocol/shape.h"

namespace waggle::cli {
namespace {

Status prepare_import(ClientExecutor& executor, Entry& entry) {
  auto* put = std::get_if<PutOp>(&entry.op);
  if (put == nullptr) return require_history(executor);
  if (put->content != ContentType::kSealed) return {};
  // A client with group keys would otherwise seal the ciphertext a second time.
  const Register opened =
      executor.client().sealing().open(entry.key, Register{put->content, put->bytes});
  *put = PutOp{opened.content, opened.bytes};
  return check_opened(entry.key, opened);
}

// The longest prefix that fits in one commit, with room for sealing.
std::vector<Entry> next_import_group(std::span<const Entry> entries) {
  std::vector<Entry> group;
  std::set<Key> keys;
  std::size_t bytes = 0;
  for (const Entry& entry : entries) {
    bytes += input_bytes(entry);
    const bool full = group.size() == limits::kGroupEntries ||
                      (!group.empty() && bytes > limits::kGroupBytes / 2);
    if (full || !keys.insert(entry.key).second) break;
    group.push_back(entry);
  }
  return group;
}

}  // namespace

Status export_records(ClientExecutor& executor, const Arguments& arguments,
                      const std::function<bool(Json::Array page)>& take) {
  Status converted;
  const auto add_page = [&](const QueryResult& page) {
    std::vector<Change> changes = page.changes;
    // A coordinator without history cannot supply the shares.
    if (const Status read = fetch_shares(executor, changes);
        !read && read.error().code != Code::kUnsupported) {
      converted = read;
      return false;
    }
    Json::Array records;
    for (const Change& change : changes) {
      if (change.record->ephemeral || is_own_key(change.key.value())) continue;
      Result<Json> record = export_json(change);
      if (!record) {
        converted = std::unexpected(record.error());
        return false;
      }
      records.push_back(*std::move(record));
    }
    return take(std::move(records));
  };
  const ListQuery query{arguments.text("glob"), Key(arguments.text("after")), 0, {}};
  const Status listed =
      each_page(executor.client(), query, executor.options().timeout_millis, add_page);
  return listed ? converted : listed;
}

Status import_entries(ClientExecutor& executor, std::vector<Entry> entries,
                      const std::function<void(std::size_t done)>& progress) {
  for (Entry& entry : entries)
    if (Status ready = prepare_import(executor, entry); !ready) return ready;
  std::size_t done = 0;
  const auto stopped = [&](const Error& error) {
    return failed(error.code,
                  fmt::format("stopped at '{}' after importing {} of {} keys: {}",
                              entries[done].key.value(), done, entries.size(), error.text));
  };
  for (; done < entries.size(); progress(done)) {
    const std::vector<Entry> group = next_import_group(std::span(entries).subspan(done));
    const Result<Reply> together = executor.commit(group);
    if (!together) return stopped(together.error());
    if (together->ok()) {
      done += group.size();
      continue;
    }
    // One at a time, to change a key's type or to find the entry at fault.
    for (const Entry& entry : group) {
      const Result<Reply> reply = commit_overwrite(executor, entry);
      if (!reply) return stopped(reply.error());
      if (!reply->ok()) return stopped({reply->code, reply->message});
      ++done;
    }
  }
  return {};
}

}  // namespace waggle::cli
