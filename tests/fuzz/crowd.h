#pragma once

// Agents, commands and strangers at a coordinator, whose doings are chosen by the bytes of a fuzz
// input. They use few names, so that they meet, and what the coordinator told them: sessions,
// tokens, revisions, rounds. So most of what they say is sound, and what is not is nearly so.

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "protocol/messages/session.h"
#include "protocol/sessions/identity.h"
#include "runtime/io/keys/keys.h"
#include "tests/fuzz/coordinator_place.h"
#include "tests/fuzz/input.h"

namespace waggle::testing {

// The same each time, so that inputs stay what they are.
[[nodiscard]] const SecretKey& secret_of(const AgentId& agent);

class Crowd {
 public:
  explicit Crowd(Input& input);

  // One of them does something, or time goes on, or the process of the coordinator dies.
  void act();
  // The disk is well again, all is done that can be, and a last restart finds all of it.
  void end();

  [[nodiscard]] const std::map<std::string, std::uint64_t>& happened() const {
    return place_.happened;
  }

 private:
  struct Peer {
    PeerId id;
    AgentId agent;
    SwarmId swarm;
    Role role = Role::kMember;
    IdentityPtr who;
    Incarnation process{1};
    Welcome welcome;  // the last one; session 0: it has none
    Seq done;         // of its process: answered for good
    std::uint64_t beats = 0;
    std::uint64_t ephemeral = 0;
    std::optional<StateRequest> asked;
    std::optional<ReceiptPlace> receipt;
  };
  struct Frame {
    std::size_t peer;
    std::string bytes;
  };

  void on_told(const PeerId& to, const Message& message);
  void say(Peer& peer, Message message);
  void arrive(const Peer& peer, std::string frame);
  [[nodiscard]] CoordinatorOptions options();

  void join(Peer& peer);
  void say_something(Peer& peer);
  void surroundings(Peer& peer);
  void repeat_frame();

  // saying.cc
  void submit(Peer& peer);
  void beat(Peer& peer);
  void pull(Peer& peer);
  void answer_round(Peer& peer);
  void ask_round(Peer& peer);
  void ask(Peer& peer);
  void claim(Peer& peer);
  void write_ephemeral(Peer& peer);

  [[nodiscard]] Mutation mutation(Peer& peer);
  [[nodiscard]] Entry entry(Peer& peer, Seq seq);
  [[nodiscard]] Expect expect(const Peer& peer, const Key& key);
  [[nodiscard]] Key some_key();
  [[nodiscard]] Cursor some_cursor(const Peer& peer);
  [[nodiscard]] Revision head_of(const Peer& peer) const;
  [[nodiscard]] Hlc some_stamp();
  [[nodiscard]] FenceToken some_token(const Key& key);

  Input& in_;
  std::uint8_t world_;  // how the coordinator is set up
  CoordinatorPlace place_;
  std::vector<Peer> peers_;
  std::deque<Frame> frames_;                                // the last ones
  std::vector<std::pair<std::string, FenceToken>> claims_;  // that were granted lately
  std::vector<std::pair<ConflictId, Key>> parked_;          // the same
  std::string proposed_;                                    // the id of the newest proposal
  std::uint64_t requests_ = 0;
};

}  // namespace waggle::testing
