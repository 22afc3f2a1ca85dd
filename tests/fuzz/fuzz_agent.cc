// Two agents of one swarm, one of them with a link under fire (agent_place.h), both told by the
// bytes what to do. No check may trip, whatever a coordinator says; what they persist can be read
// again; all that they send passes the codec.

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/prng.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/writes.h"
#include "tests/fuzz/agent_place.h"
#include "tests/fuzz/target.h"
#include "tests/fuzz/value_writes.h"

namespace waggle::testing::fuzz_agent {
namespace {

// Bound: of time.
constexpr std::size_t kActsMax = 500;
constexpr std::size_t kTurnsMax = 100;

class Swarm {
 public:
  explicit Swarm(Input& input)
      : in_(input),
        place_(options(),
               [this](const PeerId& to, const Message& message) {
                 for (AgentPlace* agent : {&ada_, &bob_})
                   if (agent->peer() == to) agent->deliver(message, false);
               }),
        ada_("ada", place_, input, false),
        bob_("bob", place_, input, true) {
    place_.heard = [this](const Message& message) {
      for (AgentPlace* agent : {&ada_, &bob_})
        if (agent->listens()) agent->deliver(message, true);
    };
  }

  void act() {
    AgentPlace& agent = in_.rarely(4) ? ada_ : bob_;
    const std::size_t what = in_.below(32);
    if (what == 0) {
      agent.restart();
    } else if (what == 1) {
      CoordinatorOptions again = options();
      again.seed = 8 + in_.byte();
      again.new_epoch = again.seed % 4 == 0;
      place_.restart(std::move(again), true);
    } else if (what < 10) {
      static const std::vector<std::int64_t> kWaits = {1, 100, 600, 5'000, 60'000};
      place_.wait(in_.one_of(kWaits));
    } else {
      agent.command(command(agent));
    }
    run();
  }

  void tell(Reached& reached) const {
    for (const AgentPlace* agent : {&ada_, &bob_}) {
      for (const auto& [name, count] : agent->happened) reached[name] += count;
      for (const auto& [name, count] : agent->core().counters()) reached[name] += count;
    }
  }

 private:
  static CoordinatorOptions options() {
    CoordinatorOptions options;
    options.seed = 7;
    Policy here;
    here.prefix = "here/";
    here.ephemeral = true;
    WAGGLE_CHECK(options.policies.add(std::move(here)).has_value());
    return options;
  }

  // Bound: two of them may keep each other busy for ever when one is told nonsense.
  void run() {
    for (std::size_t turns = 0; turns < kTurnsMax; ++turns) {
      const bool ada = ada_.run();
      const bool bob = bob_.run();
      place_.run();
      if (!ada && !bob) break;
    }
  }

  Key some_key() { return Key("v" + std::to_string(in_.below(kValueTypes.size()))); }
  RequestId request() { return RequestId(++requests_); }

  Command command(const AgentPlace& agent) {
    switch (in_.below(16)) {
      case 0: {
        const std::string value = some_text(in_);
        return EphemeralCommand{request(), Key("here/a"), Register{ContentType::kText, value}, {}};
      }
      case 1:
      case 2: {
        ClaimCommand claim;
        claim.request = request();
        claim.verb = static_cast<ClaimVerb>(in_.below(4));
        claim.pattern = some_key().value();
        claim.ttl_millis = claim.wait_millis = claim.verb == ClaimVerb::kTake ? 1'000 : 0;
        claim.to = AgentId("ada");
        return claim;
      }
      case 3:
        return OfferCommand{request(), some_key(), Register{ContentType::kText, some_text(in_)}};
      case 4:
        return ReadCommand{request(), {some_key()}, {}, agent.core().replica().cursor().revision};
      case 5: {
        SyncCommand sync;
        sync.request = request();
        sync.keys = {some_key()};
        return sync;
      }
      case 6:
        return CatchUpCommand{request()};
      case 7:
        if (in_.rarely(8)) return LeaveCommand{};
        return StatusCommand{request()};
      default:
        break;
    }
    WriteCommand write;
    write.request = request();
    const std::size_t type = in_.below(kValueTypes.size());
    write.entries = {{Key("v" + std::to_string(type)), {}, some_op(kValueTypes[type], in_), {}}};
    if (in_.rarely(8)) write.entries[0].expect = ExpectUnchanged{};
    return write;
  }

  Input& in_;
  CoordinatorPlace place_;
  AgentPlace ada_;
  AgentPlace bob_;
  std::uint64_t requests_ = 0;
};

std::vector<std::string> to_reach() {
  return {"coordinator_rolled_back",
          "deltas",
          "digests_equal",
          "ephemeral_states",
          "epochs_changed",
          "holes",
          "malformed_frames",
          "redials",
          "resends",
          "rounds_answered",
          "sent_claim_request",
          "sent_submit",
          "snapshots",
          "submits"};
}

Seeds seeds() {
  Seeds seeds;
  Prng prng(2);
  for (const char* name : {"chance_a", "chance_b"}) {
    std::string bytes(1'000, '\0');
    for (char& byte : bytes) byte = static_cast<char>(prng.next());
    seeds[name] = std::move(bytes);
  }
  return seeds;
}

void try_input(const std::uint8_t* data, std::size_t size) {
  Input input(data, size);
  Swarm swarm(input);
  for (std::size_t acts = 0; acts < kActsMax && !input.at_end(); ++acts) swarm.act();
  swarm.tell(reached());
}

const bool kAdded = add_fuzz_target({"fuzz_agent", try_input, seeds, to_reach});

}  // namespace
}  // namespace waggle::testing::fuzz_agent
