// Agents write through lost messages, cuts and power failures, while the coordinator is restored
// from backups of any age. After each restore, the operator asks for the lost writes. In the end,
// every write must have been applied exactly once. WAGGLE_RESTORE_SEEDS sets the number of runs.

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "protocol/calls/writes.h"
#include "protocol/keys/keyspace.h"
#include "resolver/update.h"
#include "tests/sim/small_world.h"

namespace waggle::sim::restore_test {
namespace {

class Fleet {
 public:
  explicit Fleet(std::uint64_t seed) : random_(seed), world_(lossy_plan(seed), {}) {
    world_.on_delivery = [this](std::size_t, const Delivery& delivery) { take(delivery); };
    world_.run_for(10'000);
    write(0);
    world_.run_for(10'000);
    backups_.push_back(world_.store().durable());
  }

  void step() {
    const std::size_t device = random_.below(SmallWorld::kDevices);
    write(device);
    if (random_.chance(1, 12)) world_.set_offline(device, random_.chance(1, 2));
    if (random_.chance(1, 3)) world_.run_for(random_.between(1, random_.chance(1, 4) ? 3'000 : 20));
    if (random_.chance(1, 20)) world_.restart(device);
    if (random_.chance(1, 60)) world_.restart_coordinator();
    if (random_.chance(1, 15)) backups_.push_back(world_.store().durable());
    if (random_.chance(1, 40)) restore();
  }

  void restore() {
    backups_.resize(random_.below(backups_.size()) + 1);
    world_.restore(backups_.back());
    world_.run_for(random_.between(0, 5'000));
    const std::size_t device = random_.below(SmallWorld::kDevices);
    world_.set_offline(device, false);
    decision_ = request_ = request_.next();
    world_.post(device, WriteCommand{decision_, {{Key(kResendLostKey), {}, FlagOp{}, {}}}});
    for (int turn = 0; decision_ && turn < 1'000; ++turn) world_.run_for(100);
    BOOST_REQUIRE(!decision_);
  }

  // Returns how many writes the restores had lost.
  std::size_t heal_and_check() {
    world_.network().heal();
    world_.run_for(120'000);
    const Value* const log = value_at(find("log").get(), {}, ValueType::kList);
    const std::vector<std::string> logged = std::get<List>(*log).sequence.elements();
    std::int64_t applied = 0;
    for (const auto& [request, write] : writes_) {
      const std::string name = std::to_string(request.value());
      const std::int64_t times =
          write.appends ? std::ranges::count(logged, name) : count("w/" + name);
      BOOST_TEST((times == 1 || (times == 0 && !write.queued)),
                 name << " applied " << times << " times");
      if (!write.appends) applied += times;
    }
    BOOST_TEST(count("total") == applied);
    for (std::size_t device = 0; device < SmallWorld::kDevices; ++device)
      BOOST_TEST(world_.agent(device).kept_refusals().empty());
    return lost_;
  }

 private:
  struct Write {
    bool appends = false;
    bool queued = false;
  };

  static Plan lossy_plan(std::uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    plan.up = plan.down = plan.broadcast = {.lost = 60, .doubled = 50, .overtaken = 80};
    return plan;
  }

  void write(std::size_t device) {
    request_ = request_.next();
    const std::string name = std::to_string(request_.value());
    const bool appends = writes_.empty() || random_.chance(1, 3);
    writes_[request_].appends = appends;
    if (appends) {
      UpdateCommand command{
          request_, Key("log"), [name](const Record* current) {
            return std::vector{
                Entry{Key("log"), {}, append_op(current, {}, {name}, ValueType::kList), {}}};
          }};
      command.appends = true;
      return world_.post(device, std::move(command));
    }
    world_.post(device, WriteCommand{request_,
                                     {{Key("total"), {}, IncrOp{1}, {}},
                                      {Key("w/" + name), {}, IncrOp{1}, {}}}});
  }

  void take(const Delivery& delivery) {
    if (const auto* lost = get_if<WritesLost>(&delivery)) lost_ += lost->count();
    if (const auto* queued = get_if<WriteQueued>(&delivery);
        queued && writes_.contains(queued->request))
      writes_[queued->request].queued = true;
    if (const auto* settled = get_if<WriteSettled>(&delivery)) {
      const Outcome& outcome = settled->outcome;
      BOOST_TEST((outcome.code == Code::kCommitted || outcome.code == Code::kDuplicate),
                 outcome.text);
      if (settled->request == decision_) decision_ = {};
    }
  }

  [[nodiscard]] RecordPtr find(const std::string& key) const {
    return world_.coordinator().swarm(SwarmId("hive"))->find(Key(key));
  }
  [[nodiscard]] std::int64_t count(const std::string& key) const {
    const RecordPtr record = find(key);
    return record ? std::get<Counter>(*record->value).total.whole() : 0;
  }

  Prng random_;
  SmallWorld world_;
  std::vector<RowTable> backups_;  // of the current history, oldest first
  RequestId request_;
  RequestId decision_;  // while it is not answered
  std::map<RequestId, Write> writes_;
  std::size_t lost_ = 0;
};

}  // namespace

BOOST_AUTO_TEST_CASE(one_decision_after_each_restore_brings_back_every_write_exactly_once) {
  const char* const wanted = std::getenv("WAGGLE_RESTORE_SEEDS");
  const std::uint64_t seeds = wanted != nullptr ? std::stoull(wanted) : 40;
  std::size_t lost = 0;
  // In these, lost writes of two agents have the same timestamp and revision.
  std::set<std::uint64_t> all = {323, 461};
  for (std::uint64_t seed = 1; seed <= seeds; ++seed) all.insert(seed);
  for (const std::uint64_t seed : all) {
    BOOST_TEST_CONTEXT("seed " << seed) {
      Fleet fleet(seed);
      for (int step = 0; step < 120; ++step) fleet.step();
      fleet.restore();
      lost += fleet.heal_and_check();
    }
  }
  BOOST_TEST(lost > 20 * seeds);
}

}  // namespace waggle::sim::restore_test
