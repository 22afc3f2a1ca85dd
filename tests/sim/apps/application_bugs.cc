// Falsifies what agents deliver, to show that the applications' checkers notice.

#include <functional>
#include <memory>
#include <utility>

#include "features/presence/calls.h"
#include "features/realtime/calls.h"
#include "features/tree/calls.h"
#include "protocol/calls/presence.h"
#include "protocol/calls/tree.h"
#include "tests/sim/apps/applications.h"

namespace waggle::sim {
namespace {

template <typename T>
class Falsifier final : public Saboteur {
 public:
  explicit Falsifier(std::function<void(T&)> change) : change_(std::move(change)) {}

  std::vector<Delivery> deliver(const std::string& /*machine*/, const Delivery& delivery) override {
    std::vector<Delivery> told{delivery};
    if (auto* typed = get_if<T>(&told.front())) change_(*typed);
    return told;
  }

 private:
  std::function<void(T&)> change_;
};

template <typename T>
PlantedBug falsify(std::string name, CheckerName checker, const std::function<void(T&)>& change) {
  return {
      std::move(name), checker, {}, [change] { return std::make_unique<Falsifier<T>>(change); }};
}

void drop_last_node(TreeDelivery& read) {
  tree::Answer answer = *read.answer;
  if (!answer.nodes.empty()) answer.nodes.pop_back();
  read.answer = std::make_shared<const tree::Answer>(std::move(answer));
}

void drop_leave_events(PresenceDelivery& batch) {
  presence::Response response = *batch.response;
  std::erase_if(response.events,
                [](const auto& event) { return event.kind == presence::EventKind::kLeave; });
  batch.response = std::make_shared<const presence::Response>(std::move(response));
}

void inflate_sum(RealtimeDelivery& done) {
  realtime::Response response = *done.response;
  if (auto* answer = std::get_if<realtime::Answer>(&response.what); answer && answer->state)
    *answer->state += "0";
  done.response = std::make_shared<const realtime::Response>(std::move(response));
}

void read_from_the_start(ReadDone& done) {
  done.at.revision = {};
  for (Change& change : done.changes) change.record = nullptr;
}

void grant_every_take(ClaimDone& done) {
  if (done.verb != ClaimVerb::kTake || done.result.code == Code::kCommitted) return;
  done.result.code = Code::kCommitted;
  done.result.token = FenceToken(1);
}

auto repeat_first_token() {
  return [first = FenceToken()](ClaimDone& done) mutable {
    if (done.result.pattern != kLockPattern || done.result.code != Code::kCommitted) return;
    if (!first) first = done.result.token;
    done.result.token = first;
  };
}

}  // namespace

std::vector<PlantedBug> planted_application_bugs() {
  return {
      falsify<StateChanged>("a pull is reported as a broadcast", "intervals",
                            [](StateChanged& changed) { changed.source = ChangeSource::kUpdate; }),
      falsify<TreeDelivery>("a listing lacks a node", "trees", drop_last_node),
      falsify<PresenceDelivery>("a watch omits leave events", "presence", drop_leave_events),
      falsify<RealtimeDelivery>("an input counts ten times", "realtime", inflate_sum),
      falsify<ReadDone>("a read after a reply is stale", "causal", read_from_the_start),
      falsify<ReadDone>("a read misses an acknowledged write", "own_writes", read_from_the_start),
      falsify<ReadDone>("a read hides the current value", "follows_reads", read_from_the_start),
      falsify<WriteSettled>("a patch is refused for another's field", "patches",
                            [](WriteSettled& settled) { settled.outcome.code = Code::kConflict; }),
      falsify<ClaimDone>("a refused take is reported as granted", "holders", grant_every_take),
      falsify<ClaimDone>("a released token is granted again", "call_order", repeat_first_token()),
  };
}

}  // namespace waggle::sim
