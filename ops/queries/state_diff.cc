#include "ops/queries/state_diff.h"

#include <algorithm>
#include <utility>

#include "ops/json/value_json.h"
#include "ops/queries/history.h"

namespace waggle::cli {
namespace {

// The live versions of the changed keys at both ends of the query, oldest first.
Result<std::vector<KeyVersion>> versions_at_ends(ClientExecutor& executor, const LogQuery& query) {
  std::map<Key, std::pair<Revision, Revision>> ends;
  const auto read = read_log(executor, query, 0, [&](const std::vector<LogOperation>& operations) {
    for (const LogOperation& one : operations)
      ends.try_emplace(one.key, one.parent, Revision()).first->second.second =
          one.deleted ? Revision() : one.revision;
    return true;
  });
  if (!read) return std::unexpected(read.error());
  std::vector<KeyVersion> versions;
  for (const auto& [key, pair] : ends)
    for (const Revision version : {pair.first, pair.second})
      if (version) versions.push_back({key, version});
  std::ranges::sort(versions, {}, &KeyVersion::version);
  return versions;
}

Result<Revision> revision_or_head(ClientExecutor& executor, const Arguments& arguments,
                                  std::string_view name) {
  if (arguments.has(name)) return parse_revision(executor, arguments.text(name));
  const Result<QueryResult> now = executor.query(GetQuery{});
  if (!now) return std::unexpected(now.error());
  return now->at.revision;
}

Json without_writers(Json value) {
  value.erase("writer");
  for (const char* name : {"fields", "values"})
    if (value.find(name) != nullptr)
      for (Json& part : *value.object()->at(name).array()) part = without_writers(std::move(part));
  return value;
}

}  // namespace

bool shows_same_value(const KeyDifference& sides) {
  if (!sides.before || !sides.after) return !sides.before && !sides.after;
  if (type_of(*sides.before->value) == ValueType::kRegister)
    return sides.before->content == sides.after->content;
  return without_writers(value_json(*sides.before->value)) ==
         without_writers(value_json(*sides.after->value));
}

Result<StateDiff> diff_states(ClientExecutor& executor, const Arguments& arguments) {
  const Result<Revision> from = revision_or_head(executor, arguments, "from");
  if (!from) return std::unexpected(from.error());
  const Result<Revision> to = revision_or_head(executor, arguments, "to");
  if (!to) return std::unexpected(to.error());
  StateDiff difference{*from, *to, {}};
  const LogQuery query{.prefix = arguments.text("prefix"),
                       .since = std::min(*from, *to),
                       .until = std::max(*from, *to)};
  if (!query.until) return difference;
  const auto versions = versions_at_ends(executor, query);
  if (!versions) return std::unexpected(versions.error());
  const Status read =
      each_version(executor, *versions, [&](std::size_t i, const RecordPtr& record) -> Status {
        const KeyVersion& wanted = (*versions)[i];
        if (!record || !record->live()) return std::unexpected(version_gone(wanted));
        KeyDifference& sides = difference.keys[wanted.key];
        const bool older = wanted.version <= query.since;
        (older == (*from < *to) ? sides.before : sides.after) = record;
        return {};
      });
  if (!read) return std::unexpected(read.error());
  std::erase_if(difference.keys, [](const auto& item) { return shows_same_value(item.second); });
  return difference;
}

}  // namespace waggle::cli
