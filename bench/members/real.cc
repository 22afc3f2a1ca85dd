// Complete agents, each with a full replica and its own connections.

#include <algorithm>
#include <cstddef>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <utility>
#include <vector>

#include "bench/members/members.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/link.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/rounds.h"
#include "runtime/agent/agent_runtime.h"

namespace waggle::bench {
namespace {

class RealMembers final : public MemberHost {
 public:
  explicit RealMembers(const MemberGroup& group) : progress_(group.count) {
    const auto loop = std::make_shared<AgentLoop>();
    AgentRuntimeOptions options;
    options.coordinator = group.endpoint;
    options.swarm = SwarmId("default");
    for (std::size_t i = 0; i < group.count; ++i) {
      options.agent = group.id(i);
      agents_.push_back(value_or_throw(AgentRuntime::open(
          options, loop, [this, i](const Delivery& delivery) { on_delivery(i, delivery); })));
    }
  }

  void begin_step(const Key& key) override {
    const std::scoped_lock lock(mutex_);
    key_ = key;
    for (MemberProgress& member : progress_) member.begin_step();
  }

  void offer(std::size_t index, Offer offer) override {
    post(index, OfferCommand{{}, key_, std::move(offer.value), std::move(offer.hints)});
    post(index, StatusCommand{});  // its answer shows that the offer is in place
  }

  void request_task(std::size_t index, ClaimRequest request) override {
    post(index, ClaimCommand{std::move(request)});
  }

  std::vector<MemberProgress> progress() override {
    const std::scoped_lock lock(mutex_);
    return progress_;
  }

 private:
  void post(std::size_t index, auto command) {
    command.request = agents_[index]->next_request();
    if (!agents_[index]->post(std::move(command)))
      throw std::runtime_error("an agent's command queue is full");
  }

  void on_delivery(std::size_t index, const Delivery& delivery) {
    const std::scoped_lock lock(mutex_);
    MemberProgress& member = progress_[index];
    if (const auto* link = get_if<LinkChanged>(&delivery)) {
      const bool was_attached = std::exchange(member.attached, link->link == Link::kAttached);
      member.joined |= member.attached && !was_attached;
    }
    if (const auto* state = get_if<StateChanged>(&delivery))
      member.changed |= std::ranges::count(state->changes, key_, &Change::key) > 0;
    if (const auto* settled = get_if<OfferSettled>(&delivery))
      member.settled |= settled->key == key_;
    if (holds_alternative<StatusDone>(delivery)) member.offered = true;
    if (holds_alternative<ClaimWaits>(delivery)) member.waiting = true;
    if (holds_alternative<ClaimDone>(delivery)) member.waiting = false;
  }

  std::mutex mutex_;  // deliveries come on the loop's thread
  Key key_;           // only the main thread writes it
  std::vector<MemberProgress> progress_;
  std::vector<std::unique_ptr<AgentRuntime>> agents_;
};

}  // namespace

std::unique_ptr<MemberHost> start_real_members(const MemberGroup& group) {
  return std::make_unique<RealMembers>(group);
}

}  // namespace waggle::bench
