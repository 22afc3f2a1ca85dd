#include "tests/fuzz/agent_place.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/check.h"
#include "capnp/codec.h"

namespace waggle::testing {
namespace {

constexpr std::size_t kEarlierFramesKept = 8;

}  // namespace

AgentPlace::AgentPlace(std::string agent, CoordinatorPlace& at, Input& input, bool under_fire)
    : name_(std::move(agent)), at_(at), in_(input), under_fire_(under_fire) {
  begin();
}

AgentPlace::~AgentPlace() {
  count_what_happened();
}

void AgentPlace::begin() {
  AgentOptions options;
  options.seed = ++starts_;
  for (const char letter : name_) options.seed = options.seed * 31 + static_cast<unsigned>(letter);
  options.swarm = SwarmId("s");
  options.agent = AgentId(name_);
  options.chunk_bytes = 200;
  peer_ = PeerId(name_ + std::to_string(starts_));
  listens_ = false;
  arrived_.clear();
  core_ = std::make_unique<Agent>(std::move(options), journal.table().load_agent());
  host_ = std::make_unique<Host>(
      *core_, static_cast<Transport&>(*this), journal, static_cast<Clock&>(*this),
      [this](const Delivery& told) { ++happened["told_" + std::to_string(told.index())]; });
}

bool AgentPlace::run() {
  bool busy = false;
  while (host_->turn()) busy = true;
  if (busy) core_->check_invariants();
  return busy;
}

void AgentPlace::restart() {
  run();
  count_what_happened();
  journal.die(true);
  begin();
}

void AgentPlace::count_what_happened() {
  for (const auto& [name, count] : core_->counters()) happened[name] += count;
}

// ---- its link ----------------------------------------------------------------------------------

void AgentPlace::deliver(const Message& message, bool broadcast) {
  Frame frame{encode(message), broadcast};
  const std::size_t fate = under_fire_ ? in_.byte() : 0;
  if (fate < 192) {
    arrive(frame);
  } else if (fate < 208) {
    arrive(frame);
    arrive(frame);
  } else if (fate < 224 && !earlier_.empty()) {
    arrive(earlier_[fate % earlier_.size()]);
  } else if (fate < 248) {
    arrive({damaged(frame.bytes, in_), broadcast});
  }
  if (earlier_.size() >= kEarlierFramesKept) earlier_.pop_front();
  earlier_.push_back(std::move(frame));
}

void AgentPlace::arrive(const Frame& frame) {
  Result<Message> message = decode(frame.bytes);
  if (!message) {
    arrived_.emplace_back(Malformed{{}, std::move(message.error())});
  } else if (frame.broadcast) {
    arrived_.emplace_back(BroadcastReceived{make_message(*std::move(message))});
  } else {
    arrived_.emplace_back(Received{{}, make_message(*std::move(message))});
  }
}

void AgentPlace::receive(std::vector<Event>& events, std::size_t max) {
  const auto end =
      arrived_.begin() + static_cast<std::ptrdiff_t>(std::min<std::size_t>(max, arrived_.size()));
  std::move(arrived_.begin(), end, std::back_inserter(events));
  arrived_.erase(arrived_.begin(), end);
}

void AgentPlace::send(const Send& send) {
  if (const auto* up = get_if<SendUp>(&send)) {
    ++happened["sent_" + std::string(name_of(*up->message))];
    const std::string frame = encode(*up->message);
    Result<Message> message = decode(frame);
    WAGGLE_CHECK(message.has_value(),
                 std::string(name_of(*up->message)) + ": " + message.error().text);
    at_.arrive(Received{peer_, make_message(*std::move(message)), {}, frame.size()});
  } else if (const auto* join = get_if<JoinChannel>(&send)) {
    listens_ = true;
    at_.arrive(Subscribed{SwarmId("s"), join->nonce});
  } else if (holds_alternative<LeaveChannel>(send)) {
    listens_ = false;
  } else {
    WAGGLE_CHECK(holds_alternative<Redial>(send), "an action that is no agent's");
  }
}

}  // namespace waggle::testing
