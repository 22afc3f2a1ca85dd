#pragma once

// Drives a coordinator with tasks. "a" adds them; "b" and "c" are workers.

#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "features/tasks/task.h"
#include "protocol/messages/queries.h"
#include "tests/coordinator/write_bench.h"

namespace waggle {

struct TaskBench : WriteBench {
  explicit TaskBench(CoordinatorOptions options = defaults(), CoordinatorState state = {})
      : WriteBench(std::move(options), std::move(state)) {
    for (const char* agent : {"a", "b", "c"}) enter(agent);
  }

  // `fields` continue the task's document, from a comma.
  void add(const std::string& id, const std::string& fields = "") {
    BOOST_REQUIRE(put_json("a", key(id), fmt::format(R"({{"title":"t"{}}})", fields)).changed);
  }
  Outcome report(const std::string& agent, const ClaimResult& taken, const std::string& json) {
    return put_json(agent, taken.pattern, json, taken.token);
  }
  void complete(const std::string& id) {
    BOOST_REQUIRE(report("b", take("b", key(id)), R"({"state":"done"})").changed);
  }
  void kill(const std::string& id) {
    BOOST_REQUIRE(report("b", take("b", key(id)), R"({"state":"failed","retry":false})").changed);
  }
  Outcome cancel(const std::string& id, bool dependents = false) {
    Entry entry{task_key(id), {}, DeleteOp{}, {}};
    if (dependents) entry.metadata[kDependentsMetadata] = "true";
    return write("a", std::move(entry));
  }
  // Whether "c" can take the task now. If so, it holds it.
  bool starts(const std::string& id) { return take("c", key(id)).code == Code::kCommitted; }
  void await(const std::string& agent, std::uint64_t request, AwaitQuery query) {
    query.wait_millis = 60'000;
    receive(agent, Query{sessions.at(agent).session, RequestId(request), std::move(query)});
    close();
  }
  void await_tasks(std::vector<std::string> ids) {
    await("c", 1, {.subject = AwaitSubject::kTasks, .tasks = std::move(ids)});
  }
  void withdraw(const std::string& agent, std::uint64_t request) {
    receive(agent, Withdraw{sessions.at(agent).session, RequestId(request)});
    close();
  }
  void pass(std::int64_t millis) { wait_with(millis, {"a", "b", "c"}); }

  [[nodiscard]] Task task(const std::string& id) const {
    const auto document = register_of(core.swarm(SwarmId("s"))->find(task_key(id)).get());
    BOOST_REQUIRE(document.has_value());
    return recover_task(id, document->bytes).value();
  }
  [[nodiscard]] static std::string key(const std::string& id) { return task_key(id).value(); }
};

}  // namespace waggle
