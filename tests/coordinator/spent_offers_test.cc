// An offer is weighed once, and a caller learns of a commit, whatever is lost in between.

#include <algorithm>
#include <string>
#include <utility>

#include <boost/test/unit_test.hpp>

#include "coordinator/offers/last_offers.h"
#include "protocol/messages/updates.h"
#include "protocol/rounds/answer_delta.h"
#include "protocol/values/detached.h"
#include "tests/coordinator/bench_of_rounds.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(spent_offers)

struct Trio : RoundBench {
  explicit Trio(CoordinatorOptions options = with_quorum(), CoordinatorState state = {})
      : RoundBench({}, std::move(options), std::move(state)) {
    for (const char* member : {"a", "b", "c"}) welcomes[member] = join(member, {Incarnation(1)});
  }

  // With the auxiliary rows of the last group.
  [[nodiscard]] CoordinatorState after_crash() const {
    CoordinatorState state = stored();
    for (const AuxRow* row : rows<AuxRow>()) state.aux.push_back(*row);
    return state;
  }
  // Only `a` has offers, and answers last.
  void run(std::uint64_t number, const char* key, const Answer& offer) {
    const RoundId round = ask("b", number, {key});
    say("b", round);
    say("c", round);
    answer("a", round, {offer});
  }
  RoundId decide_without_c() {
    const RoundId round = ask("a", 1, {"q/x"});
    for (const char* member : {"a", "b"}) answer(member, round, {offers("q/x", "oak", 0)});
    return round;
  }
  void beat(const char* member, std::uint64_t number, Hlc oldest_offer) {
    receive(member,
            AgentHeartbeat{session(member), number, {}, BroadcastNo(99), {}, {}, oldest_offer});
    close();
  }
  [[nodiscard]] std::string fate(const char* member) const {
    const auto* result = to<OfferResult>(member);
    return result != nullptr ? std::string(to_text(result->outcomes.at(0).fate)) : "none";
  }
};

BOOST_AUTO_TEST_CASE(a_repeated_offer_gets_its_first_outcome_also_after_a_restart) {
  Trio before;
  before.run(1, "x", Trio::offers("x", "old", 9));
  Trio bench(Trio::defaults(), before.after_crash());
  bench.write("b", 1, "x", "new", 1);
  bench.run(2, "x", Trio::offers("x", "old", 9));
  BOOST_TEST(bench.value("x") == "new");
  BOOST_TEST(bench.fate("a") == "taken");
  BOOST_TEST((bench.to<OfferResult>("a")->round == before.report("b")->round));
}

BOOST_FIXTURE_TEST_CASE(an_outcome_is_repeated_until_a_heartbeat_confirms_it, Trio) {
  const Answer offer = offers("x", "v", 1);
  run(1, "x", offer);
  beat("a", 1, offer.offer.hlc);
  BOOST_TEST(fate("a") == "taken");
  beat("a", 2, {offer.offer.hlc.bits + 1});
  BOOST_TEST(fate("a") == "none");
  BOOST_TEST(last.persist.rows.empty());
  write("b", 1, "y", "v", 1);
  BOOST_TEST(std::ranges::any_of(rows<AuxRow>(), [](const AuxRow* row) {
    return row->table == AuxTable::kSpentOffers && row->value.empty();
  }));
}

BOOST_FIXTURE_TEST_CASE(a_late_answer_spends_its_offer_without_a_disk_sync, Trio) {
  answer("c", decide_without_c(), {offers("q/x", "barn", 0)});
  BOOST_TEST(fate("c") == "lost");
  BOOST_TEST(last.persist.rows.empty());
}

BOOST_AUTO_TEST_CASE(a_report_counts_once_whether_or_not_an_early_decision_waited_for_it) {
  for (const bool is_late : {false, true}) {
    Trio bench;
    const auto report = [&](RoundId round) {
      const Answer answer{Key("q/x"), AnswerKind::kOffer,
                          Offer{{ContentType::kText, "barn"}, {}, {}}};
      StateResponse response{bench.session("c"), round, AnswerKind::kSame, {answer}};
      response.delta.emplace().digest = answer_hash(answer);
      response.delta->last = true;
      bench.receive("c", response);
      bench.close();
    };
    bench.write("a", 1, "q/x", "oak", 0);
    RoundId round = bench.ask("a", 1, {"q/x"});
    if (!is_late) report(round);
    for (const char* member : {"a", "b"}) bench.answer(member, round);
    if (is_late) report(round);

    // After an edit the report abstains, so it cannot make a majority with a new offer.
    bench.write("a", 2, "q/x", "elm", bench.head());
    round = bench.ask("a", 2, {"q/x"});
    report(round);
    bench.answer("b", round, {Trio::offers("q/x", "barn", 9)});
    bench.answer("a", round);
    bench.wait(1'000);
    BOOST_TEST(bench.value("q/x") == "elm", "late: " << is_late);
  }
}

BOOST_AUTO_TEST_CASE(a_late_offer_for_a_detached_value_is_refused_also_after_a_restart) {
  Trio before;
  Mutation detached = Trio::put(1, "q/x", "oak", before.welcomes.at("a"), before.head());
  detached.entries.front().metadata[kDetachMetadata] = kDetachWanted;
  (void)before.submit("a", before.welcomes.at("a"), {std::move(detached)});
  const RoundId round = before.ask("a", 1, {"q/x"});
  for (const char* member : {"a", "b"}) before.answer(member, round);
  Trio restarted(Trio::with_quorum(), before.after_crash());
  for (Trio* bench : {&before, &restarted}) {
    bench->answer("c", round, {Trio::offers("q/x", "oak", 0)});
    BOOST_TEST(bench->fate("c") == "refused");
  }
}

BOOST_FIXTURE_TEST_CASE(an_offer_made_after_an_early_decision_stands, Trio) {
  Answer later = offers("q/x", "barn", 0);
  later.offer.hlc = Hlc::of(1'000'005, 0);
  answer("c", decide_without_c(), {later});
  BOOST_TEST(fate("c") == "none");
}

BOOST_AUTO_TEST_CASE(a_member_that_missed_an_early_decision_is_asked_after_a_restart) {
  Trio before;
  const RoundId round = before.decide_without_c();
  Trio bench(Trio::with_quorum(), before.after_crash());
  const Answer offer = Trio::offers("q/x", "oak", 0);
  bench.beat("c", 1, offer.offer.hlc);
  BOOST_REQUIRE(bench.to<StateRequest>("c") != nullptr);
  BOOST_TEST((bench.to<StateRequest>("c")->round == round));
  bench.answer("c", round, {offer});
  BOOST_TEST(bench.fate("c") == "taken");
}

BOOST_FIXTURE_TEST_CASE(a_key_that_moves_twice_keeps_its_offers, Trio) {
  RoundId round = ask("b", 1, {"q/x"});
  for (const std::uint64_t seq : {1U, 2U}) {
    answer("a", round, {offers("q/x", "oak", 0)});
    write("c", seq, "q/x", "busy", seq);
    BOOST_TEST(fate("a") == "none");
    round = asked();
  }
  BOOST_REQUIRE(report("b") != nullptr);
  BOOST_TEST((report("b")->outcome == RoundOutcome::kMoved));
}

BOOST_AUTO_TEST_CASE(a_caller_gets_the_report_of_a_round_that_committed_before_a_crash) {
  Trio before;
  const RoundId round = before.decide_without_c();
  Trio bench(Trio::with_quorum(), before.after_crash());
  BOOST_TEST(!bench.ask("a", 1, {"q/x"}));
  const SyncReport* const report = bench.report("a");
  BOOST_REQUIRE(report != nullptr);
  BOOST_TEST((report->round == round && report->outcome == RoundOutcome::kResolved));
  BOOST_TEST(report->keys.at(0).offers == 2U);
  BOOST_TEST(Trio::names(report->missing) == "c");
}

BOOST_AUTO_TEST_CASE(a_round_that_a_crash_interrupts_reports_its_earlier_slices) {
  CoordinatorOptions options = Trio::defaults();
  options.round_slice_keys = 1;
  const auto first_slice = [](Trio& bench) {
    const RoundId round = bench.ask("b", 1, {"x", "y"});
    bench.say("b", round);
    bench.say("c", round);
    bench.answer("a", round, {Trio::offers("x", "v", 1)});
  };
  Trio before(options);
  first_slice(before);
  BOOST_REQUIRE(before.report("b") == nullptr);
  Trio bench(Trio::defaults(), before.after_crash());
  first_slice(bench);
  BOOST_REQUIRE(bench.report("b") != nullptr);
  BOOST_TEST((bench.report("b")->outcome == RoundOutcome::kResolved));
  BOOST_TEST((bench.report("b")->keys.at(0).outcome == RoundOutcome::kResolved));
}

BOOST_FIXTURE_TEST_CASE(rounds_get_later_timestamps_after_the_clock_is_set_back, Trio) {
  write("a", 1, "y", "v", 1);
  now.wall_millis -= 60'000;
  std::uint64_t number = 0;
  for (const char* level : {"80", "80", "60", "60", "40"}) {
    const RoundId round = ask("b", ++number, {"x"});
    Answer reported = offers("x", level, 0);
    reported.offer.hlc = broadcasts<StateRequest>().back()->hlc;
    say("b", round);
    say("c", round);
    answer("a", round, {reported});
    BOOST_TEST(value("x") == level);
  }
}

BOOST_AUTO_TEST_CASE(only_a_small_round_broadcasts_its_outcomes) {
  for (const std::size_t members : {10U, 200U}) {
    RoundBench bench({"caller"});
    for (std::size_t n = 0; n < members; ++n) {
      const std::string name = std::to_string(n);
      Hello hello = RoundBench::hello(name);
      hello.options.broadcast_results = true;
      bench.receive(name, hello);
      bench.close();
      bench.welcomes[name] = *bench.to<Welcome>(name);
      bench.feed(Subscribed{SwarmId("s"), bench.welcomes[name].nonce});
    }
    const RoundId round = bench.ask("caller", 1, {"x"});
    for (const auto& [name, welcome] : bench.welcomes)
      bench.say(name, round, {RoundBench::offers("x", name.c_str(), 1)});
    bench.close();
    BOOST_TEST(bench.broadcasts<StateUpdate>().at(0)->settled_offers.size() ==
               (members == 10 ? 10U : 0U));
    BOOST_TEST((bench.to<OfferResult>("1") != nullptr) == (members == 200));
  }
}

BOOST_AUTO_TEST_CASE(a_full_table_of_reports_forgets_the_oldest_and_says_so) {
  SideTables tables(SwarmId("s"), {});
  coord::LastOffers notes(tables, 16);
  const auto id = [](std::uint64_t n) { return coord::LastOffers::id_of_content(Key("k"), n); };
  for (std::uint64_t n = 1; n <= 100; ++n) {
    notes.put(id(n), {n, Hlc{n}, {}, {}});
    BOOST_TEST(notes.has_forgotten() == (n > 16));
  }
  for (std::uint64_t n = 1; n <= 100; ++n)
    if (n <= 84 || n > 90) BOOST_TEST((notes.find(id(n)) != nullptr) == (n > 90), n);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
