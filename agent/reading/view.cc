#include "agent/reading/view.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <utility>

#include "base/glob.h"

namespace waggle::agent_core {

RecordPtr View::find(const Key& key) const {
  RecordPtr durable = with(key, outbox_.overlay(key));
  return durable ? durable : ephemeral_.find(key);
}

RecordPtr View::with(const Key& key, const std::vector<const Pending*>& writes) const {
  std::vector<const Mutation*> mutations;
  mutations.reserve(writes.size());
  for (const Pending* pending : writes) {
    // In a partial replica, a group stays in the outbox until all of its keys have arrived.
    const bool in_replica = pending->decided_at && pending->decided_at <= follower_.cursor_of(key);
    if (!in_replica) mutations.push_back(&pending->mutation);
  }
  return own_view_.of(key, replica().find(key), mutations);
}

std::vector<Change> View::list(std::string_view glob) const {
  const auto wanted = [&](const Key& key) {
    return (glob.empty() || glob_match(glob, key.value())) && follower_.covers(key);
  };
  const std::set<Key> written = outbox_.overlaid_keys();
  auto next_written = written.begin();
  std::vector<Change> changes;
  const auto add_written = [&] {
    const Key& key = *next_written++;
    if (RecordPtr record = wanted(key) ? find(key) : nullptr)
      changes.push_back({key, std::move(record)});
  };
  for (const auto& [key, held] : replica().records()) {
    while (next_written != written.end() && *next_written < key) add_written();
    if (next_written != written.end() && *next_written == key) {
      add_written();
    } else if (wanted(key)) {
      changes.push_back({key, held.record});
    }
  }
  while (next_written != written.end()) add_written();

  std::vector<Change> ephemeral = ephemeral_.list(glob);
  std::erase_if(ephemeral, [&](const Change& change) { return !follower_.covers(change.key); });
  if (ephemeral.empty()) return changes;
  std::vector<Change> all;
  all.reserve(changes.size() + ephemeral.size());
  std::ranges::set_union(changes, ephemeral, std::back_inserter(all), {}, &Change::key,
                         &Change::key);
  return all;
}

bool View::has_pending_write(const Key& key) const {
  return !outbox_.overlay(key).empty() || ephemeral_.pending(key);
}

bool View::known_locally(const Key& key) const {
  return has_pending_write(key) || ephemeral_.find(key);
}

}  // namespace waggle::agent_core
