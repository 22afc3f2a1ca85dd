// Writes that were queued before the agent learned that its coordinator is too old for them.

#include <boost/test/unit_test.hpp>

#include "protocol/calls/writes.h"
#include "protocol/messages/writes.h"
#include "protocol/work_keys.h"
#include "tests/agent/bench_of_bounds.h"

namespace waggle {

BOOST_AUTO_TEST_SUITE(older_coordinator)

BOOST_AUTO_TEST_CASE(an_empty_write_is_refused_instead_of_blocking_the_outbox) {
  BoundsBench bench;
  bench.attach();
  bench.feed(Command(WriteCommand{RequestId(1), {{Key("k"), {}, SetAddOp{{}}, {}}}, {}, {}}));
  bench.receive(NoSession{SessionId(1)});
  bench.wait(5'000);
  Welcome older = bench.welcome_to(2, 0);
  older.features &= ~(kFeatureEmptyWrites | kFeatureCompactMessages);
  bench.receive(older);
  BOOST_REQUIRE(bench.up<Submit>() != nullptr);
  const Mutation sent = bench.up<Submit>()->mutations.at(0);
  BOOST_TEST(is_claim_key(sent.entries.at(0).key.value()));

  Outcome refusal;
  refusal.code = Code::kRejected;
  refusal.key = sent.entries.at(0).key;
  bench.receive(SubmitResult{SessionId(2), older.epoch, {{sent.incarnation, sent.seq, refusal}}});
  BOOST_REQUIRE(bench.told<WriteSettled>() != nullptr);
  BOOST_TEST(bench.told<WriteSettled>()->outcome.key.value() == "k");
  BOOST_TEST(bench.told<WriteSettled>()->outcome.text.contains("too old"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
