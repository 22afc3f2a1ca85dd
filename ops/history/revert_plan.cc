#include "ops/history/revert_plan.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "ops/history/object_writes.h"
#include "ops/history/revert_shares.h"
#include "ops/queries/history.h"
#include "ops/queries/records.h"
#include "ops/queries/state_diff.h"
#include "protocol/keys/keyspace.h"

namespace waggle::cli {
namespace {

// Another writer's last change of a key.
struct ForeignChange {
  Revision left;  // 0 if it deleted the key
  bool replaced = false;
};

struct UndoLog {
  std::map<Key, Undo> keys;
  std::map<Key, ForeignChange> foreign;
};

void note_shares(const LogOperation& operation, bool own, Undo& undo) {
  if (!own && operation.verb != "expire") {
    // If the key is reverted at all, it is to this version.
    undo.with_shares.clear();
    undo.replaced = false;
    return;
  }
  // An increment keeps all shares.
  if (!undo.replaced && operation.parent > undo.before && operation.verb != "incr")
    undo.with_shares.push_back(operation.parent);
  undo.replaced = undo.replaced || operation.verb == "replace";
}

void note_operation(const LogOperation& operation, const AgentId& agent, UndoLog& log) {
  const bool own = operation.origin.agent == agent;
  if (!own && !log.keys.contains(operation.key)) return;
  Undo& undo = log.keys.try_emplace(operation.key, Undo{operation.parent}).first->second;
  undo.current = operation.deleted ? Revision() : operation.revision;
  note_shares(operation, own, undo);
  if (const Status portable = check_portable(operation.key, "reverted"); !portable) {
    undo.obstacle = portable.error().text;
  } else if (operation.verb == "purge") {
    undo.obstacle = "its history was purged";
  } else if (!own && operation.verb != "expire") {
    log.foreign[operation.key] = {undo.current, operation.verb == "replace"};
    undo.obstacle = fmt::format("changed by {} at revision {}", operation.origin.agent.value(),
                                operation.revision.value());
  }
}

// A change that only brought back the original value, such as an earlier revert, is no obstacle.
// It must have replaced the value: an increment that happens to give the old total still counts.
Status accept_earlier_reverts(ClientExecutor& executor, UndoLog& log) {
  std::vector<KeyVersion> pairs;
  for (const auto& [key, change] : log.foreign)
    pairs.insert(pairs.end(),
                 {KeyVersion{key, log.keys.at(key).before}, KeyVersion{key, change.left}});
  RecordPtr original;
  return each_version(executor, pairs, [&](std::size_t i, const RecordPtr& record) -> Status {
    if (i % 2 == 0) {
      original = record;
      return {};
    }
    // Without both versions, the key stays skipped.
    const auto is_gone = [](const KeyVersion& wanted, const RecordPtr& found) {
      return wanted.version && !(found && found->live());
    };
    if (is_gone(pairs[i - 1], original) || is_gone(pairs[i], record)) return {};
    const bool replaced = !record || type_of(*record->value) == ValueType::kRegister ||
                          log.foreign.at(pairs[i].key).replaced;
    if (replaced && shows_same_value({original, record})) {
      Undo& undo = log.keys.at(pairs[i].key);
      undo.before = pairs[i].version;
      undo.obstacle.clear();
    }
    return {};
  });
}

// Everything is fetched before the first commit, which can push old versions out of the log.
Status fetch_old_records(ClientExecutor& executor, std::map<Key, Undo>& keys) {
  std::vector<KeyVersion> wanted;
  for (const auto& [key, undo] : keys)
    if (undo.obstacle.empty() && undo.before) wanted.push_back({key, undo.before});
  std::ranges::stable_sort(wanted, {}, &KeyVersion::version);
  return each_version_with_shares(executor, wanted, [&](std::size_t i, const RecordPtr& record) {
    Undo& undo = keys.at(wanted[i].key);
    const std::optional<Stub> stub = stub_of(register_in(record.get()));
    const Status kept = stub ? to_status(executor.client().fetcher(
                                   wanted[i].key, *stub, executor.options().timeout_millis)(0))
                             : Status();
    if (!record || (!kept && kept.error().code == Code::kStale))
      undo.obstacle = version_gone(wanted[i]).text;
    if (record && record->live()) undo.old = record;
    return Status();
  });
}

Status fetch_later_shares(ClientExecutor& executor, std::map<Key, Undo>& keys) {
  for (auto& [key, undo] : keys) {
    if (!undo.old) continue;
    std::vector<KeyVersion> later;
    for (const Revision version : undo.with_shares) later.push_back({key, version});
    Result<RecordPtr> old = with_later_shares(executor, undo.old, later);
    if (!old) return std::unexpected(old.error());
    undo.old = *std::move(old);
  }
  return {};
}

Status read_neighbours(ClientExecutor& executor, RevertPlan& plan) {
  std::set<Key> keys;
  std::set<std::string> globs;
  for (const auto& [key, undo] : plan.keys) {
    if (!has_layout(key.value())) continue;
    for (Key& part : object_keys(key)) keys.insert(std::move(part));
    if (std::optional<Key> required = required_by(key, undo.old.get()))
      keys.insert(*std::move(required));
    if (!undo.before) globs.insert(dependents_glob(key));
  }
  globs.erase("");
  Result<std::map<Key, RecordPtr>> records = read_current(executor, {keys.begin(), keys.end()});
  if (!records) return std::unexpected(records.error());
  plan.current = *std::move(records);
  const auto add = [&](const Change& change) { plan.current[change.key] = change.record; };
  for (const std::string& glob : globs)
    if (Status read = each_record(executor.client(), glob, executor.options(), add); !read)
      return read;
  return {};
}

// Skips the objects that the revert would leave incomplete, or take from under other objects.
class ObjectGuard {
 public:
  ObjectGuard(RevertPlan& plan, std::string prefix) : plan_(plan), prefix_(std::move(prefix)) {
    for (const auto& [key, record] : plan.current)
      if (std::optional<Key> required = required_by(key, record.get()))
        neighbours_[*std::move(required)].push_back(key);
    for (const auto& [key, undo] : plan.keys) {
      if (!has_layout(key.value())) continue;
      if (std::optional<Key> required = required_by(key, undo.old.get()))
        neighbours_[*std::move(required)].push_back(key);
      pending_.insert(key);
    }
  }

  void run() {
    while (!pending_.empty()) {
      const Key key = std::move(pending_.extract(pending_.begin()).value());
      const auto planned = plan_.keys.find(key);
      if (planned == plan_.keys.end()) continue;
      Undo& undo = planned->second;
      if (undo.obstacle.empty()) undo.obstacle = find_obstacle(key, undo);
      if (!undo.obstacle.empty() && spread_.insert(key).second) recheck_around(key);
    }
  }

 private:
  [[nodiscard]] RecordPtr now(const Key& key) const {
    const auto found = plan_.current.find(key);
    return found != plan_.current.end() ? found->second : nullptr;
  }
  [[nodiscard]] RecordPtr afterwards(const Key& key) const {
    const auto planned = plan_.keys.find(key);
    const bool written = planned != plan_.keys.end() && planned->second.obstacle.empty();
    return written ? planned->second.old : now(key);
  }

  [[nodiscard]] std::string find_obstacle(const Key& key, const Undo& undo) const {
    const std::vector<Key> parts = object_keys(key);
    for (const Key& part : parts)
      if (const auto other = plan_.keys.find(part);
          other != plan_.keys.end() && !other->second.obstacle.empty())
        return fmt::format("it belongs with '{}', which is skipped", part.value());
    // The log was not read for the keys outside the prefix.
    const auto outside = [&](const Key& part) { return !part.value().starts_with(prefix_); };
    if (undo.old && !now(parts.front()) && std::ranges::any_of(parts, outside))
      return "the prefix covers only some keys of its object, which has been removed";
    if (undo.old) {
      if (!now(key) && !afterwards(parts.front()))
        return fmt::format("it belongs with '{}', which no longer exists", parts.front().value());
      const std::optional<Key> required = required_by(key, undo.old.get());
      if (!required || afterwards(*required)) return {};
      return fmt::format("it depends on '{}', which no longer exists", required->value());
    }
    if (key != parts.front()) return {};
    for (const Key& part : parts)
      if (afterwards(part))
        return fmt::format("it belongs with '{}', which this revert does not remove", part.value());
    if (const auto found = neighbours_.find(key); found != neighbours_.end())
      for (const Key& other : found->second)
        if (required_by(other, afterwards(other).get()) == key)
          return fmt::format("'{}' depends on it", other.value());
    return {};
  }

  void recheck_around(const Key& key) {
    for (Key& part : object_keys(key)) pending_.insert(std::move(part));
    if (std::optional<Key> required = required_by(key, now(key).get()))
      pending_.insert(*std::move(required));
    if (const auto found = neighbours_.find(key); found != neighbours_.end())
      pending_.insert(found->second.begin(), found->second.end());
  }

  RevertPlan& plan_;
  std::string prefix_;
  std::map<Key, std::vector<Key>> neighbours_;  // the keys that require a key, now or afterwards
  std::set<Key> pending_;
  std::set<Key> spread_;  // skipped keys whose neighbours have been queued
};

}  // namespace

Result<RevertPlan> plan_revert(ClientExecutor& executor, const Arguments& arguments) {
  const AgentId agent(arguments.text("by"));
  Arguments everyone = arguments;
  everyone.erase("by");
  UndoLog log;
  const auto read =
      read_log(executor, everyone, 0, [&](const std::vector<LogOperation>& operations) {
        for (const LogOperation& operation : operations) note_operation(operation, agent, log);
        return true;
      });
  if (!read) return std::unexpected(read.error());
  Status done = accept_earlier_reverts(executor, log);
  RevertPlan plan{std::move(log.keys), {}};
  std::erase_if(plan.keys, [](const auto& item) {
    return item.second.obstacle.empty() && item.second.before == item.second.current;
  });
  if (done) done = fetch_old_records(executor, plan.keys);
  if (done) done = fetch_later_shares(executor, plan.keys);
  if (done) done = read_neighbours(executor, plan);
  if (!done) return std::unexpected(done.error());
  ObjectGuard(plan, arguments.text("prefix")).run();
  return plan;
}

}  // namespace waggle::cli
