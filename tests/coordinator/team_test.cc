// The rules for messages, tasks and older clients that depend on time or on a peer's features.

#include <string>
#include <utility>

#include <boost/test/unit_test.hpp>

#include "consensus/mail.h"
#include "write_bench.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(team)

Outcome send_message(WriteBench& bench, std::string_view to, const std::string& id) {
  return bench.write("a", *send_entry({id, AgentId(to)}, "1"));
}

BOOST_AUTO_TEST_CASE(a_broadcast_after_a_restart_waits_for_the_members) {
  WriteBench before;
  before.connect("b");
  before.put_json("b", "k", "1");
  CoordinatorOptions options = CoreBench::defaults();
  options.rejoin_period = Millis{2'000};
  WriteBench bench(options, before.stored());
  bench.connect("a");
  const Outcome early = send_message(bench, kAllMembers, "m");
  BOOST_TEST((early.code == Code::kUnavailable && early.retry_millis == 2'000));
  --bench.seqs["a"];
  bench.connect("b");
  bench.wait_with(2'000, {"a", "b"});
  BOOST_TEST(send_message(bench, kAllMembers, "m").changed);
  BOOST_TEST(bench.exists("~mailbox/b/m"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
