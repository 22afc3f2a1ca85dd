#pragma once

// A group of real or simulated members in one process, for bench/large_swarm.py.

#include <cstddef>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "protocol/messages/claims.h"
#include "protocol/rounds/offer.h"

namespace waggle::bench {

struct MemberGroup {
  std::string endpoint;
  std::size_t first = 0;  // the number of its first member in the swarm
  std::size_t count = 0;

  [[nodiscard]] AgentId id(std::size_t index) const {
    return AgentId("agent-" + std::to_string(first + index));
  }
};

struct MemberProgress {
  bool attached = false;
  bool waiting = false;  // in line for a task
  // These describe the current step.
  bool joined = false;
  bool changed = false;  // it has received a new value of the step's key
  bool offered = false;
  bool settled = false;  // it knows the outcome of its offer

  void begin_step() { *this = {attached, waiting}; }
};

class MemberHost {
 public:
  virtual ~MemberHost() = default;

  virtual void begin_step(const Key& key) = 0;
  // Offers a value for the step's key.
  virtual void offer(std::size_t index, Offer offer) = 0;
  virtual void request_task(std::size_t index, ClaimRequest request) = 0;
  [[nodiscard]] virtual std::vector<MemberProgress> progress() = 0;
  // Members without a thread of their own work here, until standard input is readable.
  virtual void run_until_input() {}
};

[[nodiscard]] std::unique_ptr<MemberHost> start_real_members(const MemberGroup& group);
[[nodiscard]] std::unique_ptr<MemberHost> start_simulated_members(const MemberGroup& group);

template <typename T>
T value_or_throw(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().text);
  return *std::move(result);
}

}  // namespace waggle::bench
