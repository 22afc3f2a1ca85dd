// Node trees and interval mode as a user of the library sees them.

#include <atomic>
#include <chrono>
#include <cmath>

#include <boost/test/unit_test.hpp>
#include <waggle/tree.h>

#include "tests/cpp/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_SUITE(tree_test)

constexpr std::chrono::seconds kTreePatience{60};

BOOST_AUTO_TEST_CASE(nodes_are_edited_listed_and_searched) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  NodeTree notes(*ada, "notes");
  take(notes.create({.id = "a", .content = "first", .embedding = {1, 0}}));
  take(notes.create({.id = "b"}));
  take(notes.move("a", {.parent = "b"}));
  take(notes.embed({{"b", {0, 1}}}));
  BOOST_TEST(take(notes.similar({.embedding = {1, 3}})).front().id == "b");
  BOOST_TEST((notes.embed({{"b", {NAN, 1}}}).error().code == StatusCode::kRejected));
  take(notes.soft_delete("b"));
  BOOST_TEST(take(notes.get("a")).deleted);
  take(notes.undelete("b"));
  BOOST_TEST(take(notes.list()).back().parent == "b");
  BOOST_TEST(take(ada->wait(take(notes.hard_delete("b")), kTreePatience)).ok());
  BOOST_TEST((notes.get("a").error().code == StatusCode::kNotFound));
}

BOOST_AUTO_TEST_CASE(flush_syncs_in_interval_mode_and_a_conflict_is_reported) {
  std::atomic<bool> needs_person = false;
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  take(NodeTree(*ada, "notes").create({.id = "a", .content = "first"}));
  take(ada->flush(kTreePatience));
  AgentConfig config = member(*hive, "bob");
  config.interval = {.flush_after = std::chrono::hours(1), .sync_every = std::chrono::hours(1)};
  const auto bob = join(config, {.on_recovery = [&](const RecoveryEvent& event) {
                          if (event.stage == RecoveryStage::kManual) needs_person = true;
                        }});
  take(bob->catch_up(kTreePatience));
  take(NodeTree(*ada, "notes").update({.id = "a", .content = "ada"}));
  take(ada->flush(kTreePatience));
  const WriteTicket ticket = take(NodeTree(*bob, "notes").update({.id = "a", .content = "bob"}));
  BOOST_TEST((bob->flush(kTreePatience).error().code == StatusCode::kParked));
  BOOST_TEST(take(unchecked(bob->wait(ticket, kTreePatience))).conflict == "edit");
  take(bob->catch_up(kTreePatience));
  BOOST_TEST(take(NodeTree(*bob, "notes").get("a")).content == "ada");
  BOOST_TEST(needs_person.load());
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::test
