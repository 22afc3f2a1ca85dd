#include "io/failover/redirector.h"

#include <algorithm>
#include <span>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "io/failover/poll_set.h"
#include "io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kLookupPollInterval{2};
constexpr Millis kLookupTimeout{1'000};
constexpr Millis kStopPollInterval{100};
constexpr std::int64_t kRedirectRetryMillis = 1'000;

Refused redirect(const SwarmId& swarm, const SwarmLocation& location) {
  Refused refusal{Code::kUnavailable, kRedirectRetryMillis, location.reason, location.owner,
                  location.term};
  const std::span nodes(location.nodes.data(), std::min(location.nodes.size(), kMaxEndpoints));
  refusal.nodes = fmt::format("{}", fmt::join(nodes, ","));
  if (!location.owner.empty()) {
    // Only agents that cannot follow a redirect show this text.
    refusal.text = fmt::format("swarm '{}' is served at {}; upgrade Waggle to follow redirects",
                               swarm.value(), location.owner);
  } else if (location.reason.empty()) {
    refusal.text = fmt::format("no node serves swarm '{}' yet", swarm.value());
  }
  return refusal;
}

}  // namespace

Redirector::Redirector(std::unique_ptr<ZmqCoordinatorTransport> transport, Locate locate)
    : transport_(std::move(transport)),
      locate_(std::move(locate)),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

void Redirector::run(const std::stop_token& stop) {
  PollSet poll_set(*transport_);
  while (!stop.stop_requested()) {
    std::vector<Event> events;
    transport_->receive(events, limits::kEventsPerTurn);
    for (const Event& event : events) {
      if (const auto* received = std::get_if<Received>(&event)) handle(*received);
      if (const auto* malformed = std::get_if<Malformed>(&event))
        reply(malformed->peer, Refused{malformed->error.code, 0, malformed->error.text});
    }
    std::erase_if(pending_, [&](const auto& entry) { return answer(entry.first, entry.second); });
    poll_set.wait(monotonic_now() + (pending_.empty() ? kStopPollInterval : kLookupPollInterval));
  }
}

void Redirector::handle(const Received& received) {
  const auto* hello = std::get_if<Hello>(received.message.get());
  if (hello == nullptr) {
    // The peer's session is with a coordinator that used to listen here.
    std::visit(
        [&](const auto& message) {
          if constexpr (requires { message.session; })
            reply(received.peer, NoSession{message.session});
        },
        *received.message);
  } else if (received.who != nullptr && !received.who->enters(hello->swarm)) {
    reply(received.peer, Refused{Code::kDenied, 0,
                                 fmt::format("the key {} is not authorized for swarm '{}'",
                                             received.who->key, hello->swarm.value())});
  } else if (pending_.size() < limits::kSessions) {
    pending_.try_emplace(received.peer, Lookup{hello->swarm, monotonic_now() + kLookupTimeout});
  }
}

bool Redirector::answer(const PeerId& peer, const Lookup& lookup) {
  std::optional<SwarmLocation> location = locate_(lookup.swarm);
  if (!location) {
    if (monotonic_now() < lookup.deadline) return false;
    location.emplace().reason = "the database is slow to look up the swarm's shard";
  }
  reply(peer, redirect(lookup.swarm, *location));
  return true;
}

void Redirector::reply(const PeerId& peer, Message message) {
  transport_->send(SendTo{peer, make_message(std::move(message))});
}

}  // namespace waggle
