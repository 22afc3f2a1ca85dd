#pragma once

// An agent's core behind the real host loop, at a coordinator of a CoordinatorPlace. Its link to it
// is under fire: what comes down may be lost, doubled, late, repeated or altered, as the bytes of a
// fuzz input choose. What is altered and still decodes is what a hostile coordinator could say.
//
// One thread.

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/agent.h"
#include "runtime/io/host.h"
#include "tests/fuzz/coordinator_place.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/stored_journal.h"

namespace waggle::testing {

class AgentPlace final : private Transport, private Clock {
 public:
  // `at` and `input` are borrowed. `under_fire` false: its link is sound.
  AgentPlace(std::string agent, CoordinatorPlace& at, Input& input, bool under_fire);
  ~AgentPlace() override;

  void command(Command command) { host_->post(Event(std::move(command))); }
  // One frame to it, or one broadcast.
  void deliver(const Message& message, bool broadcast);
  // True: it did something.
  bool run();
  // The process dies, and another one goes on from what it had stored.
  void restart();

  [[nodiscard]] const PeerId& peer() const { return peer_; }
  [[nodiscard]] bool listens() const { return listens_; }
  [[nodiscard]] const Agent& core() const { return *core_; }

  std::map<std::string, std::uint64_t> happened;
  StoredJournal journal;

 private:
  struct Frame {
    std::string bytes;
    bool broadcast = false;
  };

  void receive(std::vector<Event>& events, std::size_t max) override;
  void send(const Send& send) override;
  [[nodiscard]] Now now() override { return at_.time; }

  void begin();
  void arrive(const Frame& frame);
  void count_what_happened();

  const std::string name_;
  CoordinatorPlace& at_;
  Input& in_;
  const bool under_fire_;
  PeerId peer_;
  std::uint64_t starts_ = 0;
  bool listens_ = false;
  std::vector<Event> arrived_;
  std::deque<Frame> earlier_;  // the last ones
  std::unique_ptr<Agent> core_;
  std::unique_ptr<Host> host_;
};

}  // namespace waggle::testing
