#include "coordinator/admission/dependencies.h"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "features/tasks/task_queue.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/work_keys.h"

namespace waggle::coord {
namespace {

std::string dependency_state(Revision version) {
  return version ? fmt::format("at version {}", version.value()) : "absent";
}

std::optional<Outcome> check_dependency_key(const StepContext& step, const Ledger& ledger,
                                            const ReadFilter& filter, const Session& session,
                                            const Dependency& dependency) {
  const Key& key = dependency.key;
  const std::string& name = key.value();
  // A pattern would be taken for an absent key, and guard nothing.
  if (!dependency.version && (name.contains('*') || name.ends_with('/')))
    return ledger.refusal(
        key, Code::kRejected, Reason::kInvalid,
        fmt::format("a write cannot depend on the pattern '{}'; name each key", name));
  if (is_own_key(name) && !is_task_key(name))
    return ledger.refusal(key, Code::kRejected, Reason::kReserved,
                          fmt::format("a write cannot depend on the reserved key '{}'", name));
  // The outcome reveals the key's version.
  if (Violation text = filter.check_read(session, key))
    return ledger.refusal(key, Code::kDenied, Reason::kNotAllowed, *std::move(text));
  if (step.policy(name).ephemeral)
    return ledger.refusal(
        key, Code::kRejected, Reason::kWrongClass,
        fmt::format("a write cannot depend on '{}': ephemeral keys have no revision", name));
  return std::nullopt;
}

std::optional<Outcome> check_dependency_version(const Ledger& ledger, Epoch written_in,
                                                const Dependency& dependency) {
  const auto& [key, expected] = dependency;
  const Revision found = live_version(ledger, key);
  const bool undone = ledger.was_undone({written_in, expected});
  if (found == expected && !undone) return std::nullopt;
  Outcome outcome = ledger.unchanged();
  outcome.code = Code::kConflict;
  outcome.conflict = ConflictKind::kDependencyChanged;
  outcome.key = key;
  if (found) outcome.committed = ledger.find(key);
  outcome.text = fmt::format(
      "the write depends on '{}' being {}, but {}", key.value(), dependency_state(expected),
      undone ? "a restore has undone that revision" : "it is " + dependency_state(found));
  return outcome;
}

}  // namespace

std::optional<Outcome> check_dependencies(const StepContext& step, const Ledger& ledger,
                                          const ReadFilter& filter, const Session& session,
                                          Epoch written_in,
                                          std::span<const Dependency> dependencies) {
  for (const Dependency& dependency : dependencies) {
    if (auto refusal = check_dependency_key(step, ledger, filter, session, dependency))
      return refusal;
    if (auto refusal = check_dependency_version(ledger, written_in, dependency)) return refusal;
  }
  return std::nullopt;
}

Revision live_version(const Ledger& ledger, const Key& key) {
  const RecordPtr current = ledger.find(key);
  return current && current->live() ? current->version : Revision();
}

}  // namespace waggle::coord
