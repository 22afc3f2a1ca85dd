#include "bindings/cpp/tasks/task_scope.h"

#include <waggle/agent.h>
#include <waggle/tasks.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"

namespace waggle {

struct OpenScope {
  std::string swarm;
  TaskAttempt attempt;  // none: the scope lifts the fence for all swarms
  const OpenScope* outer;
};

namespace {

// A plain pointer, because an agent may still write while the thread's objects are destroyed.
thread_local const OpenScope* innermost_scope = nullptr;

}  // namespace

struct TaskScope::Parts : OpenScope {};

TaskScope::TaskScope() : parts_(new Parts{{{}, {}, innermost_scope}}) {
  innermost_scope = parts_.get();
}

TaskScope::TaskScope(SwarmAgent& agent, const HeldTask& task) : TaskScope() {
  parts_->swarm = agent.parts_->direct.swarm;
  parts_->attempt = {task.id, FenceToken(task.token),
                     parse_attempt(task.fence).value_or(TaskAttempt()).swarm};
}

TaskScope::~TaskScope() {
  innermost_scope = parts_->outer;
}

TaskAttempt current_attempt(const std::string& swarm, const TaskAttempt& outside) {
  for (const OpenScope* scope = innermost_scope; scope != nullptr; scope = scope->outer)
    if (!scope->attempt || scope->swarm == swarm) return scope->attempt;
  return outside;
}

}  // namespace waggle
