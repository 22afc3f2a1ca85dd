#include "runtime/monitoring/alarms.h"

#include <fmt/format.h>

#include "base/size_text.h"
#include "coordinator/coordinator.h"

namespace waggle {

void Alarms::raise(const std::string& text) const {
  if (on_alarm_) on_alarm_(text);
}

void Alarms::clear(const std::string& text) const {
  if (on_over_) on_over_(text);
}

// Writes slow down before the budget is reached, so the alarm comes a little early.
void Alarms::watch_memory(const MemoryUse& memory) {
  const std::string measured = fmt::format("the process uses {} of its memory budget of {}",
                                           size_text(memory.used), size_text(memory.budget));
  if (memory.used > memory.budget - memory.budget / 20 && raised_.insert("memory").second)
    raise(measured + "; writes that grow the state are deferred; " + kHowToMakeRoom +
          ", or give it more memory");
  if (memory.used <= memory.budget - memory.budget / 10 && raised_.erase("memory") != 0)
    clear(measured + ": there is room again");
}

void Alarms::watch_connections(const ConnectionGuard::Counters& connections) {
  const bool refused =
      std::exchange(connections_refused_, connections.refused) != connections.refused;
  const std::uint64_t usable = connections.descriptors_usable;
  if (refused && raised_.insert("connections").second)
    raise(
        fmt::format("new connections are refused: {} are open, and they may use {} file "
                    "descriptors; raise the open file limit (LimitNOFILE)",
                    connections.open, usable));
  if (!refused && connections.descriptors_used <= usable - usable / 10 &&
      raised_.erase("connections") != 0)
    clear("new connections are accepted again");
}

void Alarms::watch_tasks(TaskFailures::Causes now) {
  for (const auto& [task, cause] : now)
    if (!failing_tasks_.contains(task)) raise(TaskFailures::describe(task, cause));
  for (const auto& [task, cause] : failing_tasks_)
    if (!now.contains(task)) clear(task + " works again");
  failing_tasks_ = std::move(now);
}

// Over is it only well below the limit: a state that moves around it is one alarm.
void Alarms::watch_states(const Coordinator& core, std::uint64_t most) {
  for (const SwarmId& id : core.swarms()) {
    const std::uint64_t bytes = core.swarm(id)->bytes();
    const std::string measured =
        fmt::format("the state of swarm '{}' uses {} of the {} that limits.state_bytes_max allows",
                    id.value(), size_text(bytes), size_text(most));
    if (bytes > most && raised_.insert("state " + id.value()).second)
      raise(measured + "; writes that grow the state are deferred; " + kHowToMakeRoom +
            ", or raise the limit");
    if (bytes <= most - most / 10 && raised_.erase("state " + id.value()) != 0)
      clear(measured + ": below the limit again");
  }
}

void Alarms::watch_channels(const std::map<SwarmId, std::string>& errors) {
  for (const auto& [swarm, reason] : errors)
    if (without_channel_.insert(swarm).second)
      raise(fmt::format("agents cannot join swarm '{}': {}", swarm.value(), reason));
  const auto is_over = [&](const SwarmId& swarm) { return !errors.contains(swarm); };
  if (std::erase_if(without_channel_, is_over) > 0 && errors.empty())
    clear("every swarm has a broadcast port again");
}

}  // namespace waggle
