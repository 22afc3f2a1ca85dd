#include "coordinator/state/writers.h"

#include <map>
#include <utility>

#include <boost/test/unit_test.hpp>

#include "base/limits.h"
#include "coordinator/limits.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(writers)

const AgentId kAgent("a");
const AgentId kClient("~client-1");
const Incarnation kIncarnation(5);

Outcome committed(std::uint64_t revision) {
  Outcome outcome;
  outcome.code = Code::kCommitted;
  outcome.revision = Revision(revision);
  outcome.changed = true;
  return outcome;
}

struct Table {
  SwarmRow marks;
  Writers writers{SwarmId("s")};
  std::vector<Row> rows;

  Writers::Turn turn(std::uint64_t seq, std::uint64_t confirmed = 0, std::uint64_t seen = 0,
                     const AgentId& agent = kAgent) {
    return writers.turn_of(agent, kIncarnation, Seq(seq), Seq(confirmed), Revision(seen), marks)
        .turn;
  }
  void consume(std::uint64_t seq, std::uint64_t seen = 0, const AgentId& agent = kAgent,
               std::int64_t wall = 0) {
    marks.head = std::max(marks.head, Revision(seen + 1));
    writers.consume(agent, kIncarnation, Seq(seq), committed(seen + 1), Revision(seen), wall);
  }
};

BOOST_AUTO_TEST_CASE(seqs_are_consumed_strictly_in_order) {
  Table table;
  BOOST_TEST((table.turn(1) == Writers::Turn::kNext));
  table.consume(1);
  BOOST_TEST((table.turn(1) == Writers::Turn::kRepeated));
  BOOST_TEST((table.turn(2) == Writers::Turn::kNext));
  BOOST_TEST((table.turn(3) == Writers::Turn::kGap));
}

BOOST_AUTO_TEST_CASE(a_repetition_gets_its_first_outcome_until_it_is_confirmed) {
  Table table;
  table.consume(1, 41);
  const auto answer = table.writers.turn_of(kAgent, kIncarnation, Seq(1), {}, {}, table.marks);
  BOOST_REQUIRE(answer.outcome != nullptr);
  BOOST_TEST(answer.outcome->revision.value() == 42u);
  table.writers.confirm(kAgent, {{kIncarnation, Seq(1)}}, table.rows);
  BOOST_TEST((table.writers.turn_of(kAgent, kIncarnation, Seq(1), {}, {}, table.marks).outcome ==
              nullptr));
}

BOOST_AUTO_TEST_CASE(a_lost_first_submit_is_a_gap_and_not_a_forgotten_writer) {
  Table table;
  BOOST_TEST((table.turn(2) == Writers::Turn::kGap));
  BOOST_TEST((table.turn(2, 1) == Writers::Turn::kForgotten));
}

BOOST_AUTO_TEST_CASE(retired_incarnations_lose_their_rows_and_outcomes) {
  Table table;
  table.consume(1);
  (void)table.writers.take_advanced(table.rows);
  table.rows.clear();
  table.writers.retire_others(kAgent, {Incarnation(6)}, table.rows);
  BOOST_TEST(table.writers.rows() == 0u);
  // The row takes its outcomes along (protocol/storage/row.h).
  BOOST_REQUIRE_EQUAL(table.rows.size(), 1u);
  BOOST_TEST(std::get<WriterRow>(table.rows[0]).gone);
}

BOOST_AUTO_TEST_CASE(a_client_write_below_the_mark_is_unknown_and_a_new_client_is_not) {
  Table table;
  table.consume(1, 0, kClient, 0);  // the first commit of the swarm: had seen revision 0
  BOOST_TEST(table.writers.forget_old(kClientRowMillis + 60'000, true, table.marks, table.rows));
  BOOST_TEST((table.turn(1, 0, 0, kClient) == Writers::Turn::kUnknown));
  BOOST_TEST((table.turn(1, 0, 1, kClient) == Writers::Turn::kNext));
  BOOST_TEST((table.turn(1, 0, 0, kAgent) == Writers::Turn::kNext));
}

BOOST_AUTO_TEST_CASE(forgetting_a_row_without_a_commit_raises_no_mark) {
  Table table;
  Outcome conflict;
  conflict.code = Code::kConflict;
  table.writers.consume(kClient, kIncarnation, Seq(1), conflict, Revision(9), 0);
  BOOST_TEST(!table.writers.forget_old(kClientRowMillis + 60'000, true, table.marks, table.rows));
  BOOST_TEST((table.turn(1, 0, 9, kClient) == Writers::Turn::kNext));
}

BOOST_AUTO_TEST_CASE(outcomes_beyond_the_window_wait_for_a_confirmation) {
  Table table;
  for (std::uint64_t seq = 1; seq <= limits::kWindow; ++seq) table.consume(seq);
  BOOST_TEST((table.turn(limits::kWindow + 1) == Writers::Turn::kBeyond));
  table.writers.confirm(kAgent, {{kIncarnation, Seq(1)}}, table.rows);
  BOOST_TEST((table.turn(limits::kWindow + 1) == Writers::Turn::kNext));
}

BOOST_AUTO_TEST_CASE(a_group_makes_one_row_of_outcomes_and_it_goes_when_all_are_confirmed) {
  Table table;
  for (std::uint64_t seq = 1; seq <= 3; ++seq) table.consume(seq);
  (void)table.writers.take_advanced(table.rows);
  table.consume(4);
  (void)table.writers.take_advanced(table.rows);
  std::vector<std::pair<std::uint64_t, std::size_t>> made;
  for (const Row& row : table.rows)
    if (const auto* outcomes = std::get_if<OutcomeRow>(&row))
      made.emplace_back(outcomes->seq.value(), outcomes->outcomes.size());
  const std::vector<std::pair<std::uint64_t, std::size_t>> expected = {{1, 3}, {4, 1}};
  BOOST_TEST((made == expected));

  table.rows.clear();
  table.writers.confirm(kAgent, {{kIncarnation, Seq(2)}}, table.rows);
  BOOST_TEST(table.rows.empty());
  BOOST_TEST(table.writers.unconfirmed(kAgent, 9).size() == 2u);
  table.writers.confirm(kAgent, {{kIncarnation, Seq(3)}}, table.rows);
  BOOST_REQUIRE_EQUAL(table.rows.size(), 1u);
  BOOST_TEST(std::get<OutcomeRow>(table.rows[0]).seq.value() == 1u);
  BOOST_TEST(std::get<OutcomeRow>(table.rows[0]).outcomes.empty());
}

BOOST_AUTO_TEST_CASE(long_outcomes_are_cut_into_several_rows_without_what_stands) {
  Table table;
  auto record = std::make_shared<Record>();
  record->value = Register{ContentType::kBytes, std::string(40'000, 'x')};
  Outcome conflict;
  conflict.code = Code::kConflict;
  conflict.key = Key("k");
  conflict.text = std::string(40'000, 't');
  conflict.committed = record;
  for (std::uint64_t seq = 1; seq <= 5; ++seq)
    table.writers.consume(kAgent, kIncarnation, Seq(seq), conflict, {}, 0);
  (void)table.writers.take_advanced(table.rows);
  std::vector<std::uint64_t> firsts;
  for (const Row& row : table.rows)
    if (const auto* outcomes = std::get_if<OutcomeRow>(&row)) {
      firsts.push_back(outcomes->seq.value());
      for (const Outcome& outcome : outcomes->outcomes) BOOST_TEST(outcome.committed == nullptr);
    }
  BOOST_TEST((firsts == std::vector<std::uint64_t>{1, 3, 5}));
}

BOOST_AUTO_TEST_CASE(what_is_confirmed_before_it_is_stored_makes_no_row) {
  Table table;
  table.consume(1);
  table.consume(2);
  table.writers.confirm(kAgent, {{kIncarnation, Seq(2)}}, table.rows);
  (void)table.writers.take_advanced(table.rows);
  for (const Row& row : table.rows) BOOST_TEST(!std::holds_alternative<OutcomeRow>(row));
}

BOOST_AUTO_TEST_CASE(restored_rows_go_on_where_they_were) {
  Table table;
  table.consume(1);
  table.consume(2);
  (void)table.writers.take_advanced(table.rows);
  Writers again{SwarmId("s")};
  for (const Row& row : table.rows)
    if (const auto* writer = std::get_if<WriterRow>(&row)) again.restore(*writer);
  for (const Row& row : table.rows)
    if (const auto* outcome = std::get_if<OutcomeRow>(&row)) again.restore(*outcome);
  const auto answer = again.turn_of(kAgent, kIncarnation, Seq(2), {}, {}, table.marks);
  BOOST_TEST((answer.turn == Writers::Turn::kRepeated && answer.outcome != nullptr));
}

BOOST_AUTO_TEST_CASE(client_rows_stay_bounded_however_many_come) {
  Writers writers{SwarmId("s")};
  SwarmRow marks;
  std::vector<Row> rows;
  Outcome done;
  done.code = Code::kCommitted;
  done.changed = true;
  std::uint64_t id = 0;
  for (int second = 0; second < 300; ++second) {
    for (int n = 0; n < 600; ++n)
      writers.consume(AgentId("~client-" + std::to_string(n + 600 * second)), Incarnation(1),
                      Seq(1), done, Revision(++id), 1000 * second);
    (void)writers.take_advanced(rows);
    rows.clear();
    writers.forget_old(1000 * second, true, marks, rows);
  }
  BOOST_TEST(writers.rows() <= limits::kClientRows + 600);
}

BOOST_AUTO_TEST_CASE(members_rows_stay_bounded_and_those_who_are_there_keep_theirs) {
  Table table;
  for (std::size_t n = 0; n < kMemberRows + 2; ++n)
    table.writers.restore(WriterRow{SwarmId("s"), AgentId("m" + std::to_string(n)), kIncarnation,
                                    Seq(1), Revision(n + 1), static_cast<std::int64_t>(n), false});
  table.marks.head = Revision(kMemberRows);
  table.writers.came(AgentId("m0"));
  BOOST_TEST(!table.writers.forget_old(60'000, false, table.marks, table.rows));
  BOOST_TEST(table.writers.forget_old(60'000, true, table.marks, table.rows));
  BOOST_TEST(table.writers.rows() == kMemberRows);
  BOOST_TEST(table.marks.members_mark.value() == 3u);
  BOOST_TEST((table.turn(2, 1, 0, AgentId("m0")) == Writers::Turn::kNext));
  BOOST_TEST((table.turn(2, 1, 0, AgentId("m1")) == Writers::Turn::kForgotten));
  BOOST_TEST((table.turn(1, 0, 0, AgentId("m2")) == Writers::Turn::kUnknown));
}

// Outcomes of 4 agents, a little less than the bound each; all but the first have left.
struct Departed {
  static constexpr std::size_t kWrites = 8;

  Departed() {
    table.writers = Writers(SwarmId("s"), kWrites * 2'500);
    Outcome conflict;
    conflict.code = Code::kConflict;
    conflict.text = std::string(2'000, 't');
    for (int n = 0; n < 4; ++n) {
      const AgentId agent("a" + std::to_string(n));
      table.writers.came(agent);
      for (std::uint64_t seq = 1; seq <= kWrites; ++seq)
        table.writers.consume(agent, kIncarnation, Seq(seq), conflict, {}, 60'000 * n);
      (void)table.writers.take_advanced(table.rows);
      if (n > 0) table.writers.went(agent, 60'000 * n);
    }
  }
  std::shared_ptr<const Outcome> told(const Writers& writers, const char* agent,
                                      std::uint64_t seq) {
    const auto answer =
        writers.turn_of(AgentId(agent), kIncarnation, Seq(seq), {}, {}, table.marks);
    BOOST_TEST((answer.turn == Writers::Turn::kRepeated));
    return answer.outcome;
  }

  Table table;
};

BOOST_AUTO_TEST_CASE(outcomes_of_those_who_are_away_are_bounded_and_never_told_as_done) {
  Departed departed;
  Table& table = departed.table;
  BOOST_TEST(table.writers.forget_outcomes(table.rows) == 2 * Departed::kWrites);
  BOOST_TEST(table.writers.forget_outcomes(table.rows) == 0u);
  Writers again{SwarmId("s")};
  std::map<std::pair<AgentId, Seq>, OutcomeRow> stored;
  for (const Row& row : table.rows) {
    if (const auto* writer = std::get_if<WriterRow>(&row)) again.restore(*writer);
    if (const auto* outcomes = std::get_if<OutcomeRow>(&row))
      stored.insert_or_assign({outcomes->agent, outcomes->seq}, *outcomes);
  }
  for (const auto& [at, row] : stored) again.restore(row);
  for (const Writers* writers : {&table.writers, &again}) {
    for (const char* agent : {"a1", "a2"})
      for (const std::uint64_t seq : {std::uint64_t{1}, std::uint64_t{Departed::kWrites}}) {
        const auto outcome = departed.told(*writers, agent, seq);
        BOOST_REQUIRE(outcome != nullptr);
        BOOST_TEST((outcome->code == Code::kStale));
      }
    for (const char* agent : {"a0", "a3"})
      BOOST_TEST((departed.told(*writers, agent, 1)->code == Code::kConflict));
  }
  // It goes on where it was, and what it confirms goes as ever.
  BOOST_TEST((table.turn(Departed::kWrites + 1, 0, 0, AgentId("a1")) == Writers::Turn::kNext));
  table.writers.came(AgentId("a1"));
  table.writers.confirm(AgentId("a1"), {{kIncarnation, Seq(Departed::kWrites)}}, table.rows);
  BOOST_TEST((table.turn(1, 0, 0, AgentId("a1")) == Writers::Turn::kMaybeRefused));
}

BOOST_AUTO_TEST_CASE(who_comes_back_in_time_is_counted_no_more) {
  Departed departed;
  Writers& writers = departed.table.writers;
  writers.came(AgentId("a1"));
  writers.came(AgentId("a2"));
  BOOST_TEST(writers.forget_outcomes(departed.table.rows) == 0u);
  // It went last, though it had written before a3 did.
  writers.went(AgentId("a2"), 300'000);
  writers.went(AgentId("a2"), 360'000);
  BOOST_TEST(writers.forget_outcomes(departed.table.rows) == Departed::kWrites);
  BOOST_TEST((departed.told(writers, "a2", 1)->code == Code::kConflict));
  BOOST_TEST((departed.told(writers, "a3", 1)->code == Code::kStale));
}

BOOST_AUTO_TEST_CASE(one_agent_does_not_fill_the_table_with_writers) {
  Table table;
  const auto turn = [&](std::uint64_t incarnation) {
    return table.writers.turn_of(kAgent, Incarnation(incarnation), Seq(1), {}, {}, table.marks)
        .turn;
  };
  std::uint64_t taken = 0;
  for (; turn(taken + 1) == Writers::Turn::kNext; ++taken)
    table.writers.consume(kAgent, Incarnation(taken + 1), Seq(1), committed(1), {}, 0);
  BOOST_TEST(taken == 2 * limits::kSessionIncarnations);
  BOOST_TEST((turn(taken + 1) == Writers::Turn::kBeyond));
  // A beat that lists what is still there makes room.
  (void)table.writers.retire_others(kAgent, {Incarnation(1)}, table.rows);
  BOOST_TEST((turn(taken + 1) == Writers::Turn::kNext));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
