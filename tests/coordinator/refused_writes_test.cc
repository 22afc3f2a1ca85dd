#include "coordinator/state/refused_writes.h"

#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "coordinator/state/writers.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(refused_writes)

// It is refused at revision 10, at the time 5,000.
Mutation queued_write(std::uint64_t seq, const std::string& key, Op op = EditOp{{{0, 1, {}}}}) {
  Mutation mutation{Incarnation(5), Seq(seq), {}, HlcClock().tick(4'000), {}};
  if (seq > 1) mutation.context.own_through = {{Incarnation(5), Seq(seq - 1)}};
  mutation.entries = {{Key(key), {}, std::move(op), {}}};
  return mutation;
}

RefusedWrites after_refusal_of(const Mutation& mutation, bool writer_rebuilds) {
  RefusedWrites refused;
  refused.add(mutation, Revision(10), 5'000, writer_rebuilds);
  return refused;
}

BOOST_AUTO_TEST_CASE(an_edit_of_the_same_key_waits_until_the_refusal_is_confirmed) {
  RefusedWrites refused = after_refusal_of(queued_write(1, "a"), true);
  BOOST_TEST(refused.must_postpone(queued_write(2, "a"), Seq(0)));
  BOOST_TEST(!refused.must_postpone(queued_write(2, "b"), Seq(0)));
  BOOST_TEST(!refused.must_postpone(queued_write(2, "a"), Seq(1)));
  // A message from before the confirmation arrives late.
  refused.confirm(Seq(1));
  BOOST_TEST(refused.must_postpone(queued_write(2, "a"), Seq(0)));
}

BOOST_AUTO_TEST_CASE(behind_a_refused_put_only_a_computed_value_waits) {
  const RefusedWrites refused = after_refusal_of(queued_write(1, "a", PutOp{}), true);
  Mutation put = queued_write(2, "a", PutOp{});
  BOOST_TEST(!RefusedWrites::can_affect(put));
  BOOST_TEST(!refused.must_postpone(queued_write(2, "a", DeleteOp{}), Seq(0)));
  put.kind = MutationKind::kComputed;
  BOOST_TEST(refused.must_postpone(put, Seq(0)));
}

BOOST_AUTO_TEST_CASE(an_older_agents_edit_is_refused_only_if_it_predates_the_answer) {
  for (const Op& first : {Op(EditOp{{{0, 1, {}}}}), Op(DeleteOp{})}) {
    const RefusedWrites refused = after_refusal_of(queued_write(1, "a", first), false);
    Mutation edit = queued_write(2, "a");
    BOOST_TEST(refused.misplaced_edit(edit, Seq(0), Revision(10)) != nullptr);
    BOOST_TEST(refused.misplaced_edit(edit, Seq(1), Revision(10)) != nullptr);
    BOOST_TEST(refused.misplaced_edit(edit, Seq(1), Revision(11)) == nullptr);
    BOOST_TEST(refused.misplaced_edit(queued_write(2, "b"), Seq(0), Revision(9)) == nullptr);
    edit.hlc = HlcClock().tick(6'000);
    BOOST_TEST(refused.misplaced_edit(edit, Seq(1), Revision(9)) != nullptr);
    BOOST_TEST(refused.misplaced_edit(edit, Seq(1), Revision(10)) == nullptr);
    edit.context.own_through.clear();
    BOOST_TEST(refused.misplaced_edit(edit, Seq(0), Revision(9)) == nullptr);
  }
}

BOOST_AUTO_TEST_CASE(an_older_agent_with_a_slow_clock_is_not_refused_forever) {
  RefusedWrites refused = after_refusal_of(queued_write(1, "a"), false);
  Mutation retry = queued_write(2, "a");
  retry.hlc = HlcClock().tick(4'500);
  BOOST_TEST(refused.misplaced_edit(retry, Seq(1), Revision(10)) != nullptr);
  refused.add(retry, Revision(10), 7'500, false);
  retry = queued_write(3, "a");
  retry.hlc = HlcClock().tick(5'500);
  BOOST_TEST(refused.misplaced_edit(retry, Seq(2), Revision(10)) == nullptr);

  // This one is refused for another reason, so its time counts.
  refused.add(retry, Revision(10), 8'500, false);
  Mutation behind = queued_write(4, "a");
  behind.hlc = HlcClock().tick(5'600);
  BOOST_TEST(refused.misplaced_edit(behind, Seq(3), Revision(10)) != nullptr);
}

BOOST_AUTO_TEST_CASE(too_many_refusals_are_merged_and_none_is_forgotten) {
  RefusedWrites refused;
  for (std::uint64_t seq = 1; seq <= 2 * kRefusedWritesMax; ++seq)
    refused.add(queued_write(seq, std::to_string(seq)), Revision(10), 5'000, false);
  BOOST_TEST(refused.all().size() == kRefusedWritesMax);
  BOOST_TEST(refused.misplaced_edit(queued_write(999, "1"), Seq(998), Revision(9)) != nullptr);
  refused.forget_before(Revision(11), Seq(998));
  BOOST_TEST(refused.all().empty());
}

BOOST_AUTO_TEST_CASE(a_refusal_outlives_a_restart_of_the_coordinator_and_of_an_older_agent) {
  const AgentId agent("a");
  Writers before{SwarmId("s")};
  before.consume(agent, Incarnation(5), Seq(1), Outcome(), Revision(10), 5'000);
  before.refused(agent, queued_write(1, "a"), Revision(10), 5'000, false);
  std::vector<Row> rows;
  (void)before.take_advanced(rows);

  Writers after{SwarmId("s")};
  after.restore(std::get<WriterRow>(rows.back()));
  after.consume(agent, Incarnation(6), Seq(1), Outcome(), Revision(10), 5'000);
  (void)after.retire_others(agent, {Incarnation(6)}, rows);
  Mutation edit = queued_write(2, "a");
  edit.incarnation = Incarnation(6);
  const RefusedWrites* const refused = after.refused_before(agent, Incarnation(6));
  BOOST_REQUIRE(refused != nullptr);
  BOOST_TEST(refused->misplaced_edit(edit, Seq(1), Revision(10)) != nullptr);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
