#include "ops/history/object_writes.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include "base/limits.h"
#include "ops/json/whole_values.h"
#include "protocol/keys/keyspace.h"

namespace waggle::cli {
namespace {

// For each object, the objects to write before it.
using Prerequisites = std::vector<std::vector<std::size_t>>;

Prerequisites find_prerequisites(const std::vector<ObjectWrite>& objects,
                                 const std::map<Key, std::size_t>& by_main_key,
                                 const std::map<Key, RecordPtr>& current) {
  Prerequisites before(objects.size());
  const auto required_object = [&](const Key& key, const Register& value) {
    const std::optional<Key> required = required_key(key, value);
    return required ? by_main_key.find(*required) : by_main_key.end();
  };
  for (const auto& [main, index] : by_main_key)
    for (const Entry& entry : objects[index]) {
      if (const auto* put = std::get_if<PutOp>(&entry.op))
        if (const auto found = required_object(entry.key, {put->content, put->bytes});
            found != by_main_key.end())
          before[index].push_back(found->second);
      const auto stored = current.find(entry.key);
      const std::optional<Register> value =
          stored != current.end() ? register_of(stored->second.get()) : std::nullopt;
      const auto found = value ? required_object(entry.key, *value) : by_main_key.end();
      if (found == by_main_key.end()) continue;
      const Entry& first = objects[found->second].front();
      if (first.key == found->first && std::holds_alternative<DeleteOp>(first.op))
        before[found->second].push_back(index);
    }
  return before;
}

// A cycle is broken anywhere; the coordinator then refuses what cannot be written.
std::vector<ObjectWrite> in_dependency_order(std::vector<ObjectWrite> objects,
                                             Prerequisites before) {
  std::vector<ObjectWrite> ordered;
  ordered.reserve(objects.size());
  std::vector<bool> visited(objects.size());
  std::vector<std::size_t> path;
  const auto visit = [&](std::size_t index) {
    if (!visited[index]) path.push_back(index);
    visited[index] = true;
  };
  for (std::size_t start = 0; start < objects.size(); ++start)
    for (visit(start); !path.empty();) {
      std::vector<std::size_t>& waiting = before[path.back()];
      if (waiting.empty()) {
        ordered.push_back(std::move(objects[path.back()]));
        path.pop_back();
      } else {
        visit(waiting.back());
        waiting.pop_back();
      }
    }
  return ordered;
}

}  // namespace

std::vector<ObjectWrite> group_by_object(std::vector<Entry> entries,
                                         const std::map<Key, RecordPtr>& current) {
  std::vector<ObjectWrite> objects;
  std::map<Key, std::size_t> by_main_key;
  for (Entry& entry : entries) {
    if (!has_layout(entry.key.value())) {
      objects.emplace_back().push_back(std::move(entry));
      continue;
    }
    const std::vector<Key> keys = object_keys(entry.key);
    const auto [found, added] = by_main_key.try_emplace(keys.front(), objects.size());
    if (added) objects.emplace_back();
    ObjectWrite& object = objects[found->second];
    std::erase_if(object, [&](const Entry& earlier) { return earlier.key == entry.key; });
    object.push_back(std::move(entry));
    std::ranges::sort(object, {},
                      [&](const Entry& one) { return std::ranges::find(keys, one.key); });
  }
  if (by_main_key.empty()) return objects;
  Prerequisites before = find_prerequisites(objects, by_main_key, current);
  return in_dependency_order(std::move(objects), std::move(before));
}

Result<Reply> commit_object(ClientExecutor& executor, const ObjectWrite& object) {
  if (object.size() == 1) return commit_overwrite(executor, object.front());
  return executor.commit(object, Json::object({{"key", object.front().key.value()}}));
}

std::optional<Key> required_by(const Key& key, const Record* record) {
  const std::optional<Register> value = register_of(record);
  return value ? required_key(key, *value) : std::nullopt;
}

Result<std::map<Key, RecordPtr>> read_current(ClientExecutor& executor,
                                              const std::vector<Key>& keys) {
  std::map<Key, RecordPtr> records;
  for (auto next = keys.begin(); next != keys.end();) {
    const auto count = std::min<std::ptrdiff_t>(keys.end() - next, limits::kRoundKeys);
    const Result<QueryResult> page = executor.query(GetQuery{{next, next + count}, {}});
    if (!page) return std::unexpected(page.error());
    if (page->changes.empty() || std::ssize(page->changes) > count)
      return failed(Code::kInternal, "the coordinator's reply does not match the keys requested");
    for (const Change& change : page->changes)
      if (change.record && change.record->live()) records[change.key] = change.record;
    next += std::ssize(page->changes);
  }
  return records;
}

}  // namespace waggle::cli
