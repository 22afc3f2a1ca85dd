// Random tree edits under message loss, partitions and power failures, and the timing of interval
// mode in virtual time. WAGGLE_TREE_SEEDS sets the number of random runs.

#include <cstdlib>
#include <map>
#include <set>
#include <string>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "features/tree/calls.h"
#include "features/tree/conflicts.h"
#include "protocol/calls/writes.h"
#include "protocol/messages/updates.h"
#include "protocol/messages/writes.h"
#include "tests/sim/small_world.h"
#include "tests/sim/tree_checker.h"
#include "tests/sim/tree_edits.h"

namespace waggle::sim {
namespace {

class TreeWorkload {
 public:
  TreeWorkload(std::uint64_t seed, std::set<std::string_view>& conflict_kinds)
      : random_(seed),
        world_(faulty_plan(seed), {.interval = IntervalOptions{5, Millis{400}, Millis{1'000}}}) {
    world_.on_commit = [this](const Batch& batch) { checker_.take(batch); };
    world_.on_delivery = [this, &conflict_kinds](std::size_t, const Delivery& delivery) {
      if (const auto* read = get_if<TreeDelivery>(&delivery)) listed_ = read->answer->nodes;
      if (const auto* queued = get_if<WriteQueued>(&delivery)) {
        if (const auto line = lines_.extract(queued->request))
          checker_.expect_line(line.mapped().first, line.mapped().second);
      }
      if (const auto* done = get_if<WriteSettled>(&delivery))
        conflict_kinds.insert(tree::conflict_name(done->outcome.key, done->outcome.conflict));
    };
  }

  void step() {
    const std::size_t device = random_.below(SmallWorld::kDevices);
    list(device);
    request_ = request_.next();
    const auto [edit, node, line] = random_tree_edit(random_, listed_, request_.value());
    if (!line.empty()) lines_[request_] = {node, line};
    if (const auto* deletion = std::get_if<tree::HardDelete>(&edit)) {
      hard_delete(device, *deletion);
    } else {
      world_.post(device, tree_command(request_, edit));
    }
    if (random_.chance(1, 10)) world_.set_offline(device, random_.chance(1, 2));
    if (random_.chance(1, 2)) world_.run_for(random_.between(1, 900));
    if (random_.chance(1, 50)) world_.restart(device);
    if (random_.chance(1, 80)) world_.restart_coordinator();
  }

  void heal_and_check() {
    world_.network().heal();
    world_.run_for(60'000);
    for (const std::string& fault : checker_.finish()) BOOST_ERROR(fault);
    const std::vector<tree::Node> first = list(0);
    BOOST_REQUIRE(checker_.matches(first));
    for (std::size_t device = 0; device < SmallWorld::kDevices; ++device) {
      BOOST_REQUIRE(world_.agent(device).outbox().empty());
      BOOST_REQUIRE(list(device) == first);
    }
  }

 private:
  static Plan faulty_plan(std::uint64_t seed) {
    Plan plan;
    plan.seed = seed;
    plan.up = plan.down = plan.broadcast = {.lost = 60, .doubled = 50, .overtaken = 80};
    return plan;
  }

  const std::vector<tree::Node>& list(std::size_t device) {
    listed_.clear();
    world_.post(device, tree_command({}, tree::Listing{.deleted = true, .embeddings = true}));
    world_.run_for(30);
    return listed_;
  }

  // It may remove exactly what the device shows below the node at that moment.
  void hard_delete(std::size_t device, const tree::HardDelete& deletion) {
    listed_.clear();
    world_.post(device, tree_command({}, tree::Listing{.deleted = true}));
    world_.post(device, tree_command(request_, deletion));
    world_.run_for(30);
    for (const std::string& node : subtree_of(listed_, deletion.id)) checker_.allow_removal(node);
  }

  Prng random_;
  TreeChecker checker_;
  SmallWorld world_;
  RequestId request_;
  std::vector<tree::Node> listed_;
  std::map<RequestId, std::pair<std::string, std::string>> lines_;  // node and line
};

struct CalmTree {
  explicit CalmTree(const IntervalOptions& interval = {}) : world(Plan(), {.interval = interval}) {
    world.run_for(1'000);
  }
  void edit(std::size_t device, TreeAction action) {
    world.post(device, tree_command({}, std::move(action)));
  }
  [[nodiscard]] bool holds(std::size_t device, const std::string& node) const {
    const Key key = tree::make_key("t", tree::Field::kPlace, node);
    return world.agent(device).replica().find(key) != nullptr;
  }
  [[nodiscard]] std::string recovery() const {
    std::string steps;
    for (const RecoveryStep& step : world.recovery)
      steps += fmt::format("{} {}s, ", to_text(step.stage), step.retry_in.count / 1'000);
    return steps;
  }
  SmallWorld world;
};

BOOST_AUTO_TEST_SUITE(tree_test)

BOOST_AUTO_TEST_CASE(devices_converge_without_a_cycle_or_a_lost_node_or_line) {
  const char* const seeds = std::getenv("WAGGLE_TREE_SEEDS");
  std::set<std::string_view> conflict_kinds;
  for (std::uint64_t seed = 1; seed <= (seeds ? std::stoull(seeds) : 25); ++seed) {
    BOOST_TEST_CONTEXT("seed " << seed) {
      TreeWorkload workload(seed, conflict_kinds);
      for (int step = 0; step < 200; ++step) workload.step();
      workload.heal_and_check();
    }
  }
  for (const char* kind : {"edit", "structure", "delete", "move", "metadata"})
    BOOST_TEST(conflict_kinds.contains(kind), "no run had a conflict of kind " << kind);
}

BOOST_AUTO_TEST_CASE(the_checker_finds_planted_faults) {
  TreeChecker checker;
  checker.expect_line("a", "text");
  checker.take(Key("~tree/t/place/a"), Register{ContentType::kText, "b@1"});
  checker.take(Key("~tree/t/place/b"), Register{ContentType::kText, "a@1"});
  checker.take(Key("~tree/t/place/b"), std::nullopt);
  const std::vector<std::string> expected = {"cycle at b", "lost node b", "lost text"};
  BOOST_TEST(checker.finish() == expected);
}

BOOST_FIXTURE_TEST_CASE(a_move_does_not_revive_a_node_that_only_a_pending_write_shows, CalmTree) {
  for (const char* node : {"a", "b"}) edit(2, tree::NewNode{node});
  world.run_for(500);
  world.network().cut(1, Leg::kUp, true);
  edit(1, tree::MoveNode{"a", {"b"}});
  edit(2, tree::HardDelete{"a"});
  world.run_for(500);
  BOOST_REQUIRE(!holds(1, "a"));
  edit(1, tree::MoveNode{"a", {}});
  world.run_for(100);
  BOOST_REQUIRE(world.agent(1).outbox().size() == 2u);
  world.network().cut(1, Leg::kUp, false);
  world.run_for(30'000);
  BOOST_TEST(world.agent(1).outbox().empty());
  BOOST_TEST(!holds(2, "a"));
}

BOOST_FIXTURE_TEST_CASE(a_refused_edit_leaves_the_tree_although_its_reply_is_lost, CalmTree) {
  std::set<std::string> listed;
  world.on_delivery = [&](std::size_t, const Delivery& delivery) {
    const auto* read = get_if<TreeDelivery>(&delivery);
    if (read == nullptr) return;
    listed.clear();
    for (const tree::Node& node : read->answer->nodes) listed.insert(node.id);
  };
  const auto list = [&] {
    world.post(1, tree_command({}, tree::Listing{}));
    world.run_for(30);
  };
  for (const char* node : {"a", "b"}) edit(2, tree::NewNode{node});
  world.run_for(500);
  world.network().set_tap([](Leg, std::size_t device, const MessagePtr& message) {
    return device != 1 || !holds_alternative<SubmitResult>(*message);
  });
  edit(2, tree::HardDelete{"a"});
  world.network().cut(1, Leg::kUp, true);
  edit(1, tree::MoveNode{"a", {"b"}});
  world.run_for(100);
  list();
  BOOST_REQUIRE(listed.contains("a"));
  world.network().cut(1, Leg::kUp, false);
  // The broadcast of this write shows that the move was decided too.
  edit(1, tree::NewNode{"c"});
  world.run_for(3'000);
  BOOST_REQUIRE(holds(1, "c"));
  BOOST_REQUIRE(world.agent(1).outbox().size() == 2u);
  list();
  BOOST_TEST(listed == (std::set<std::string>{"b", "c"}));
}

BOOST_FIXTURE_TEST_CASE(an_edit_after_a_crash_keeps_a_line_that_was_acknowledged_early, CalmTree) {
  const auto text_of = [&](std::size_t device) {
    return register_of(world.agent(device).view(Key("~tree/t/text/a")).get()).value().bytes;
  };
  const auto write = [&](std::string text) {
    edit(1, tree::NodeUpdate{"a", std::move(text)});
    world.run_for(30);
  };
  edit(2, tree::NewNode{"a", {}, "start\n"});
  world.run_for(500);
  // The device receives only the reply to its second edit.
  world.network().set_tap([](Leg leg, std::size_t device, const MessagePtr& message) {
    const auto* reply = get_if<SubmitResult>(message.get());
    return device != 1 || leg == Leg::kUp ||
           (reply != nullptr && reply->results.front().seq == Seq(2));
  });
  write(text_of(1) + "first\n");
  write(text_of(1) + "second\n");
  BOOST_REQUIRE(text_of(2) == "start\nfirst\nsecond\n");
  edit(1, tree::NewNode{"b"});  // syncs the device's store
  world.run_for(30);
  world.restart(1);
  world.run_for(30);
  write("third\n" + text_of(1));
  world.network().set_tap({});
  world.run_for(30'000);
  BOOST_TEST(text_of(2) == "third\nstart\nfirst\nsecond\n");
}

BOOST_FIXTURE_TEST_CASE(editing_and_moving_a_large_node_sends_only_the_change, CalmTree) {
  Prng random(1);
  const std::string text = random_lines(random, 6'000);
  edit(0, tree::NewNode{"a", {}, text});
  world.run_for(6'000);
  world.bytes = 0;
  edit(0, tree::NodeUpdate{"a", "title\n" + text});
  edit(0, tree::MoveNode{"a", {}});
  world.run_for(6'000);
  BOOST_TEST(world.bytes < text.size() / 50);
  const RecordPtr received = world.agent(1).view(Key("~tree/t/text/a"));
  BOOST_TEST((register_of(received.get())->bytes == "title\n" + text));
}

BOOST_AUTO_TEST_CASE(each_codec_shrinks_a_batch_by_more_than_half) {
  const auto traffic = [](Packing codec) {
    CalmTree calm({.compression = codec});
    calm.world.bytes = 0;
    for (int i = 0; i < 50; ++i)
      calm.edit(0, tree::NewNode{std::to_string(i), {}, std::string(400, 'x')});
    calm.world.run_for(1'000);
    BOOST_TEST(calm.holds(0, "49"));
    return calm.world.bytes;
  };
  for (const Packing codec : {Packing::kZstd, Packing::kLz4, Packing::kGzip})
    BOOST_TEST(traffic(codec) < traffic(Packing::kNone) / 2);
}

BOOST_FIXTURE_TEST_CASE(interval_mode_flushes_after_5_s_and_pulls_every_30_s, CalmTree) {
  edit(0, tree::NewNode{"up"});
  world.run_for(4'900);
  BOOST_TEST(!holds(1, "up"));
  world.run_for(300);
  BOOST_TEST(holds(1, "up"));
  edit(1, tree::NewNode{"down"});
  world.run_for(29'000);
  BOOST_TEST(!holds(0, "down"));
  world.run_for(2'000);
  BOOST_TEST(holds(0, "down"));
  BOOST_TEST(recovery().empty());
}

BOOST_FIXTURE_TEST_CASE(retries_back_off_to_16_intervals_and_then_ask_a_person, CalmTree) {
  world.set_offline(0, true);
  edit(0, tree::NewNode{"a"});
  world.run_for(1'600'000);
  world.set_offline(0, false);
  world.run_for(400'000);
  BOOST_TEST(!holds(1, "a"));
  world.run_for(100'000);
  BOOST_TEST(holds(1, "a"));
  BOOST_TEST(recovery() ==
             "retry 60s, retry 120s, retry 240s, retry 480s, retry 480s, manual 480s, "
             "recovered 0s, ");
}

BOOST_FIXTURE_TEST_CASE(deltas_that_never_arrive_are_replaced_by_a_snapshot, CalmTree) {
  edit(1, tree::NewNode{"a"});
  world.run_for(31'000);
  world.network().set_tap([](Leg, std::size_t, const MessagePtr& message) {
    const auto* chunk = get_if<DeltaChunk>(message.get());
    return chunk == nullptr || !chunk->from;
  });
  edit(1, tree::NewNode{"b"});
  world.run_for(330'000);
  BOOST_TEST(recovery() == "retry 60s, retry 120s, reconcile 240s, ");
  BOOST_TEST(holds(0, "b"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::sim
