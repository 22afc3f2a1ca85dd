#include "ops/history/restore.h"

#include <map>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "ops/history/object_writes.h"
#include "ops/json/whole_values.h"
#include "ops/queries/history.h"
#include "protocol/keys/keyspace.h"

namespace waggle::cli {
namespace {

// The live record at that revision, with its counter shares; null if there was none.
Result<RecordPtr> record_to_restore(ClientExecutor& executor, const Key& key,
                                    const std::string& at) {
  Result<QueryResult> then = get_record_at(executor, key, at);
  if (!then) return std::unexpected(then.error());
  if (const Status read = fetch_shares(executor, then->changes); !read)
    return std::unexpected(read.error());
  const RecordPtr& old = then->changes.front().record;
  return old && old->live() ? old : nullptr;
}

// True for an embedding whose model has been replaced since.
Result<bool> is_outdated(ClientExecutor& executor, const Key& key, const Record& old) {
  const std::optional<Key> required = required_by(key, &old);
  if (!required) return false;
  const Result<std::map<Key, RecordPtr>> now = read_current(executor, {*required});
  if (!now) return std::unexpected(now.error());
  if (now->empty()) return true;
  const Result<RecordPtr> then =
      record_to_restore(executor, *required, std::to_string(old.version.value()));
  return then && (!*then || (*then)->content != now->begin()->second->content);
}

Status check_requirement(ClientExecutor& executor, const Key& key, const Record& old) {
  const std::optional<Key> required = required_by(key, &old);
  if (!required) return {};
  const Result<std::map<Key, RecordPtr>> now = read_current(executor, {*required});
  if (!now) return std::unexpected(now.error());
  if (!now->empty()) return {};
  return failed(Code::kConflict,
                fmt::format("'{}' depends on '{}', which no longer exists; restore that first",
                            key.value(), required->value()));
}

}  // namespace

Result<Reply> call_restore(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const Key key(arguments.text("key"));
  if (const Status possible = check_portable(key, "restored"); !possible)
    return std::unexpected(possible.error());
  const std::vector<Key> parts = object_keys(key);
  const Result<std::map<Key, RecordPtr>> now = read_current(executor, parts);
  if (!now) return std::unexpected(now.error());
  const bool whole = !now->contains(parts.front());

  ObjectWrite object;
  std::string note;
  for (const Key& part : parts) {
    if (part != key && (!whole || now->contains(part))) continue;
    const Result<RecordPtr> old = record_to_restore(executor, part, arguments.text("at"));
    if (!old) return std::unexpected(old.error());
    if (!*old && part == key)
      return failed(
          Code::kNotFound,
          fmt::format("there was no key '{0}' at revision {1}; `waggle log {0}` lists its versions",
                      key.value(), arguments.text("at")));
    if (!*old) continue;
    const Result<bool> outdated =
        part == key || part == parts.front() ? false : is_outdated(executor, part, **old);
    if (!outdated) return std::unexpected(outdated.error());
    if (*outdated) {
      note =
          fmt::format("'{}' was not restored, because the tree's model has changed", part.value());
      continue;
    }
    if (const Status met = check_requirement(executor, part, **old); !met)
      return std::unexpected(met.error());
    Entry& entry = object.emplace_back(overwrite_entry(part, *(*old)->value, (*old)->metadata));
    entry.expect = ExpectVersion{now->contains(part) ? now->at(part)->version : Revision()};
    if (part == key && arguments.has("if_version"))
      entry.expect = ExpectVersion{Revision(arguments.natural("if_version"))};
  }
  Result<Reply> reply = commit_object(executor, object);
  if (reply && reply->ok() && !note.empty()) reply->body.set("text", note);
  if (reply && object.front().key != key) {
    reply->body.erase("key");
    reply->body.set("key", key.value());
  }
  return reply;
}

}  // namespace waggle::cli
