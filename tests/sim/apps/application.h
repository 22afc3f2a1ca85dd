#pragma once

// An application runs on every agent of a random world. It issues commands as a program would and
// checks what that program observes. Its state on an agent ends with the agent's process.

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tests/sim/world.h"

namespace waggle::sim {

class Application : public Checker {
 public:
  explicit Application(World& world);

  void on_start(const AgentSeen& agent, const AgentState& recovered) final;
  void on_delivery(const AgentSeen& agent, const Delivery& delivery) final;
  // True while a request is unanswered.
  [[nodiscard]] bool busy() const override;

 protected:
  using Reply = std::function<void(const Delivery&)>;

  // A process of agent `n` has started. Issue commands through later(), because other checkers may
  // not have seen the start yet.
  virtual void start(std::size_t n) = 0;
  // Sees every delivery, before the Reply of its request does.
  virtual void observe(std::size_t /*n*/, const Delivery& /*delivery*/) {}

  // Calls `reply`, if given, with the final answer.
  RequestId ask(std::size_t n, Command command, Reply reply = {});
  // Runs `step` after a random delay of at most `millis`, unless the process has ended by then.
  void later(std::size_t n, std::int64_t millis, std::function<void()> step);

  [[nodiscard]] bool faults_over() const { return world_.now() >= plan_.chaos_millis; }
  // False shortly before the world gives up waiting, so that at_end() can report what is wrong.
  [[nodiscard]] bool may_still_converge() const;
  [[nodiscard]] const std::string& name(std::size_t n) const { return world_.agent_id(n).value(); }
  // The key's record as of that revision of the present history, or null if it was absent.
  [[nodiscard]] RecordPtr committed_at(const Key& key, Revision revision) const;

  World& world_;
  const Plan& plan_;
  Prng random_;

 private:
  std::vector<std::map<RequestId, Reply>> replies_;  // by agent
};

}  // namespace waggle::sim
