#include "ops/history/revert_shares.h"

#include <cstddef>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <variant>

#include "crdt/merge_state.h"
#include "ops/queries/history.h"
#include "protocol/values/counter_shares.h"

namespace waggle::cli {
namespace {

// For each path under which shares may be stored, the path of their counter.
using CounterPaths = std::map<PathHash, PathHash>;

void find_counters(const Value& value, PathHash path, CounterPaths& paths) {
  if (is_counter(type_of(value))) paths[path] = paths[fraction_path(path)] = path;
  if (const auto* map = std::get_if<Map>(&value))
    for (const auto& [id, field] : map->fields)
      find_counters(field.value->value, child_path(path, id.name), paths);
}

struct CounterShares {
  Amount sum;
  std::vector<MergeState::Shares::value_type> shares;
};
using SharesByCounter = std::map<PathHash, CounterShares>;

Result<SharesByCounter> shares_by_counter(const Record& record, const CounterPaths& paths) {
  const Result<MergeStatePtr> state = read_shares(record.metadata);
  if (!state) return std::unexpected(state.error());
  SharesByCounter counters;
  if (!*state) return counters;
  std::set<std::pair<PathHash, AgentId>> summed;
  for (const auto& share : (*state)->shares) {
    const auto& [path, agent] = share.first;
    const auto found = paths.find(path);
    if (found == paths.end()) continue;
    CounterShares& counter = counters[found->second];
    counter.shares.push_back(share);
    if (summed.emplace(found->second, agent).second)
      counter.sum += (*state)->share_of(found->second, agent);
  }
  return counters;
}

}  // namespace

Result<RecordPtr> with_later_shares(ClientExecutor& executor, const RecordPtr& old,
                                    const std::vector<KeyVersion>& later) {
  CounterPaths paths;
  find_counters(*old->value, kRootPath, paths);
  if (paths.empty()) return old;
  Result<SharesByCounter> kept = shares_by_counter(*old, paths);
  if (!kept) return old;  // the coordinator will refuse it, and give the reason
  bool changed = false;
  const Status read =
      each_version_with_shares(executor, later, [&](std::size_t, const RecordPtr& record) {
        if (!record) return Status();
        for (auto& [path, counter] : shares_by_counter(*record, paths).value_or(SharesByCounter()))
          if (CounterShares& earlier = (*kept)[path];
              earlier.sum == counter.sum && earlier.shares != counter.shares) {
            earlier = std::move(counter);
            changed = true;
          }
        return Status();
      });
  if (!read) return std::unexpected(read.error());
  if (!changed) return old;
  std::vector<MergeState::Shares::value_type> shares;
  for (const auto& [path, counter] : *kept)
    shares.insert(shares.end(), counter.shares.begin(), counter.shares.end());
  MergeState state;
  state.set_shares(std::move(shares));
  auto record = std::make_shared<Record>(*old);
  record->merge_state = share_state(std::move(state));
  return attach_shares(record);
}

}  // namespace waggle::cli
