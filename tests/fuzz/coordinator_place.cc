#include "tests/fuzz/coordinator_place.h"

#include <algorithm>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/check.h"
#include "capnp/codec.h"
#include "protocol/messages/session.h"

namespace waggle::testing {
namespace {

using Standing = std::map<SwarmId, std::tuple<Revision, Revision, Hash128, std::uint64_t>>;

Standing standing(const Coordinator& core) {
  Standing all;
  for (const SwarmId& id : core.swarms()) {
    const SwarmState& state = *core.swarm(id);
    all[id] = {state.head(), state.floor(), state.digest(), state.live_keys()};
  }
  return all;
}

}  // namespace

CoordinatorPlace::CoordinatorPlace(CoordinatorOptions options, Told told) : told_(std::move(told)) {
  begin(std::move(options), {});
}

CoordinatorPlace::~CoordinatorPlace() = default;

void CoordinatorPlace::begin(CoordinatorOptions options, CoordinatorState state) {
  core_ = std::make_unique<Coordinator>(std::move(options), std::move(state));
  host_ = std::make_unique<Host>(*core_, static_cast<Transport&>(*this), journal,
                                 static_cast<Clock&>(*this), [](const Delivery&) {});
  readers_.clear();
  for (const SwarmId& id : core_->swarms()) {
    const SwarmState& swarm = *core_->swarm(id);
    Replica& replica = readers_[id].replica;
    for (const Key& key : swarm.keys_after({}, {}, SIZE_MAX)) replica.apply({key, swarm.find(key)});
    replica.advance({core_->epoch(), swarm.head()});
  }
}

void CoordinatorPlace::run() {
  while (host_->turn()) {
  }
  core_->check_invariants();
}

void CoordinatorPlace::wait(std::int64_t millis) {
  time.monotonic = time.monotonic + Millis{millis};
  time.wall_millis += millis;
  run();
}

void CoordinatorPlace::restart(CoordinatorOptions options, bool stays) {
  run();
  const bool quiet = journal.idle() && !host_->stopped();
  journal.die(stays);
  arrived_.clear();
  const Standing before = standing(*core_);
  count_what_happened();
  Result<CoordinatorState> state = journal.table().load_coordinator();
  WAGGLE_CHECK(state.has_value(), "what was persisted can't be recovered: " + state.error().text);
  begin(std::move(options), *std::move(state));
  core_->check_invariants();
  WAGGLE_CHECK(!quiet || standing(*core_) == before, "another state was recovered");
  run();
}

void CoordinatorPlace::count_what_happened() {
  for (const auto& [name, count] : core_->counters()) happened[name] += count;
}

// ---- ports -------------------------------------------------------------------------------------

void CoordinatorPlace::receive(std::vector<Event>& events, std::size_t max) {
  const auto end =
      arrived_.begin() + static_cast<std::ptrdiff_t>(std::min<std::size_t>(max, arrived_.size()));
  std::move(arrived_.begin(), end, std::back_inserter(events));
  arrived_.erase(arrived_.begin(), end);
}

void CoordinatorPlace::send(const Send& send) {
  if (const auto* one = get_if<SendTo>(&send)) {
    told_(one->peer, over_the_wire(*one->message));
  } else if (const auto* all = get_if<Broadcast>(&send)) {
    const Message message = over_the_wire(*all->message);
    hear(message);
    if (heard) heard(message);
  } else if (const auto* open = get_if<OpenChannel>(&send)) {
    if (channels_open)
      arrive(ChannelOpened{open->swarm, open->wanted.empty() ? "tcp:4711" : open->wanted});
    else
      arrive(ChannelFailed{open->swarm, "no port is free"});
  } else {
    const bool known = holds_alternative<DropPeer>(send) || holds_alternative<IgnorePeer>(send) ||
                       holds_alternative<CloseChannel>(send);
    WAGGLE_CHECK(known, "an action that is no coordinator's");
  }
}

Message CoordinatorPlace::over_the_wire(const Message& message) {
  ++happened["sent_" + std::string(name_of(message))];
  const std::string frame = encode(message);
  Result<Message> decoded = decode(frame);
  WAGGLE_CHECK(decoded.has_value(), std::string(name_of(message)) + ": " + decoded.error().text);
  WAGGLE_CHECK(encode(*decoded) == frame, "a frame does not survive the way");
  return *std::move(decoded);
}

void CoordinatorPlace::hear(const Message& message) {
  if (const auto* update = get_if<StateUpdate>(&message)) follow(*update);
  if (const auto* round = get_if<StateRequest>(&message)) asked = *round;
  const auto* beat = get_if<Heartbeat>(&message);
  if (beat == nullptr) return;
  const Reader& reader = readers_[beat->swarm];
  if (!reader.sees_all) return;
  WAGGLE_CHECK(beat->head == reader.replica.cursor().revision, "a beat tells of another state");
  // Where some may not read everything the broadcast does not tell it.
  WAGGLE_CHECK(beat->digest == reader.replica.digest() || beat->digest == Hash128{},
               "a reader has another digest");
}

void CoordinatorPlace::follow(const StateUpdate& update) {
  Reader& reader = readers_[update.swarm];
  if (update.elided > 0) reader.sees_all = false;
  if (!reader.sees_all) return;
  WAGGLE_CHECK(update.from == reader.replica.cursor().revision, "a hole between two updates");
  std::vector<Change> changes;
  for (const Change& change : update.changes) {
    Result<Change> whole = completed(change, reader.replica.find(change.key).get());
    WAGGLE_CHECK(whole.has_value(), change.key.value() + ": " + whole.error().text);
    changes.push_back(*std::move(whole));
  }
  if (update.cleared) reader.replica.clear();
  for (const Change& change : changes) reader.replica.apply(change);
  reader.replica.advance({update.epoch, update.to});
}

}  // namespace waggle::testing
