// Any bytes as each kind of state that an application passes to its next agent.

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/check.h"
#include "features/presence/codec.h"
#include "protocol/calls/presence.h"
#include "protocol/calls/resume.h"
#include "protocol/messages/presence.h"
#include "tests/agent/bench_of_bounds.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_resume {
namespace {

AgentOptions resumable() {
  AgentOptions options = BoundsBench::options();
  options.stored = false;
  options.resumes = {Incarnation(1), Incarnation(1)};
  return options;
}

Command offer_with(std::string state) {
  return OfferCommand{.request = RequestId(1),
                      .key = Key("yard/van"),
                      .value = Register{ContentType::kText, "oak"},
                      .resume = std::move(state)};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  using enum ResumeEntry::Kind;
  const std::string state(reinterpret_cast<const char*>(data), size);
  BoundsBench agent({}, resumable());
  agent.attach();
  ResumeCommand command{.request = RequestId(2), .complete = true};
  for (const auto kind : {kUnreadOffer, kReport, kEntity, kEntitySettings})
    command.entries.push_back({kind, {"yard/van", "no entity"}, state});
  agent.feed(offer_with(state));
  agent.feed(Command(std::move(command)));
  WAGGLE_CHECK(agent.told<ResumeChanged>()->request == RequestId(2));
  if (const auto* request = agent.up<PresenceRequest>())
    WAGGLE_CHECK(presence::decode_calls(request->payload).has_value());
  agent.feed(offer_with({}));
  agent.wait(6'000);
}

testing::Seeds seeds() {
  testing::Seeds all;
  BoundsBench agent({}, resumable());
  const auto collect = [&] {
    for (const ResumeEntry& entry : agent.told<ResumeChanged>()->entries)
      all.insert(all.end(), {"seed_" + std::to_string(all.size()), entry.state});
  };
  agent.attach();
  agent.feed(offer_with({}));
  collect();
  const presence::System system = presence::System::kCartesian2;
  const presence::SetCall call{
      .space = "yard",
      .updates = {{{"van", {system, {1, 2, 0}}}}},
      .settings = std::make_shared<const presence::Settings>(presence::Settings{.status = "busy"}),
      .prediction = presence::Prediction{0.5, presence::Duration(60'000)}};
  agent.feed(Command(PresenceCommand{RequestId(3), presence::make_call(call)}));
  PresenceReply reply;
  reply.session = SessionId(1);
  reply.number = 1;
  reply.request = agent.up<PresenceRequest>()->request;
  reply.payload = presence::encode(presence::Response{.system = system});
  agent.receive(reply);
  collect();
  return all;
}

const bool kAdded = testing::add_fuzz_target({"fuzz_resume", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_resume
