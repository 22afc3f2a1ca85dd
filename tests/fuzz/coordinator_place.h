#pragma once

// A coordinator's core behind the real host loop, for a fuzzer: a store, a transport and a clock
// that are plain values. It watches what must hold whatever arrives:
//
//   every message that leaves passes the codec as it is
//   updates follow each other without a hole, and who applies them has the digest of the beats
//   what was persisted can be read again, and a core that is made of it is in the same state
//
// One thread.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "agent/following/replica.h"
#include "coordinator/coordinator.h"
#include "protocol/messages/rounds.h"
#include "protocol/messages/updates.h"
#include "runtime/io/host.h"
#include "tests/fuzz/stored_journal.h"

namespace waggle::testing {

class CoordinatorPlace final : private Transport, private Clock {
 public:
  // Each message to one peer, as it would decode it.
  using Told = std::function<void(const PeerId&, const Message&)>;

  CoordinatorPlace(CoordinatorOptions options, Told told);
  ~CoordinatorPlace() override;

  void arrive(Event event) { arrived_.push_back(std::move(event)); }
  // Until nothing is left to do but to wait for the disk or for time.
  void run();
  void wait(std::int64_t millis);
  // The process dies; another one goes on from the store. `stays`: a batch on its way is there.
  void restart(CoordinatorOptions options, bool stays);

  [[nodiscard]] const Coordinator& core() const { return *core_; }

  // How often what happened: the counters of the cores, and the kinds of messages that they sent.
  std::map<std::string, std::uint64_t> happened;
  Now time{Instant{1'000}, 1'700'000'000'000};
  StoredJournal journal;
  bool channels_open = true;  // false: broadcast sockets can't be bound
  // Each broadcast, if somebody listens.
  std::function<void(const Message&)> heard;
  std::optional<StateRequest> asked;  // of the newest round that was broadcast

 private:
  // Follows the broadcasts of one swarm as an agent does that loses none.
  struct Reader {
    Replica replica;
    bool sees_all = true;
  };

  void receive(std::vector<Event>& events, std::size_t max) override;
  void send(const Send& send) override;
  [[nodiscard]] Now now() override { return time; }

  void begin(CoordinatorOptions options, CoordinatorState state);
  void count_what_happened();
  Message over_the_wire(const Message& message);
  void hear(const Message& message);
  void follow(const StateUpdate& update);

  Told told_;
  std::vector<Event> arrived_;
  std::unique_ptr<Coordinator> core_;
  std::unique_ptr<Host> host_;
  std::map<SwarmId, Reader> readers_;
};

}  // namespace waggle::testing
