#include "tests/sim/apps/application.h"

#include <algorithm>
#include <utility>

#include "protocol/calls/writes.h"

namespace waggle::sim {
namespace {

// Returns the request that the delivery completes, or 0.
RequestId completed_request(const Delivery& delivery) {
  if (holds_alternative<WriteQueued>(delivery) || holds_alternative<ClaimWaits>(delivery))
    return {};
  return request_of(delivery);
}

}  // namespace

Application::Application(World& world)
    : Checker(world.truth()),
      world_(world),
      plan_(world.plan()),
      random_(world.random().next()),
      replies_(world.agents()) {}

void Application::on_start(const AgentSeen& agent, const AgentState& /*recovered*/) {
  replies_[agent.index].clear();
  start(agent.index);
}

void Application::on_delivery(const AgentSeen& agent, const Delivery& delivery) {
  observe(agent.index, delivery);
  const auto reply = replies_[agent.index].extract(completed_request(delivery));
  if (reply && reply.mapped()) reply.mapped()(delivery);
}

bool Application::busy() const {
  return std::ranges::any_of(replies_, [](const auto& replies) { return !replies.empty(); });
}

RequestId Application::ask(std::size_t n, Command command, Reply reply) {
  const RequestId request = world_.command(n, std::move(command));
  replies_[n].emplace(request, std::move(reply));
  return request;
}

void Application::later(std::size_t n, std::int64_t millis, std::function<void()> step) {
  world_.timeline().after(random_.between(0, millis),
                          [this, n, life = world_.machine(n).life(), step = std::move(step)] {
                            if (world_.machine(n).life() == life) step();
                          });
}

bool Application::may_still_converge() const {
  constexpr std::int64_t kMarginMillis = 5'000;
  return world_.now() < plan_.chaos_millis + plan_.heal_millis - kMarginMillis;
}

RecordPtr Application::committed_at(const Key& key, Revision revision) const {
  const History& history = *truth_.history;
  const RecordPtr record = truth_.chronicle.newest_at({history.epoch(), revision}, key);
  const bool live = record && record->live() && record->version > history.cleared_before(revision);
  return live ? record : nullptr;
}

}  // namespace waggle::sim
