// The rules of access, on every path by which something is read or changed.

#include "protocol/sessions/access.h"

#include <algorithm>

#include <boost/test/unit_test.hpp>

#include "consensus/limits.h"
#include "protocol/messages/ephemeral.h"
#include "protocol/messages/updates.h"
#include "protocol/storage/store_reads.h"
#include "tests/coordinator/bench_of_rounds.h"

namespace waggle::access_test {
namespace {

AccessRule rule(std::vector<std::string> agents, std::vector<Act> allow,
                std::vector<std::string> keys = {"*"}) {
  return {.agents = std::move(agents), .keys = std::move(keys), .allow = std::move(allow)};
}
AccessRulesPtr rules(std::vector<AccessRule> all) {
  auto made = std::make_shared<AccessRules>();
  for (AccessRule& one : all) BOOST_REQUIRE(made->add(std::move(one)));
  return made;
}

// Everybody reads open/; `boss` may everything; `a` has own/ too, `b` may write there unseen.
AccessRulesPtr usual() {
  return rules({rule({"*"}, {Act::kRead}, {"open/*"}),
                rule({"boss"}, {Act::kRead, Act::kWrite, Act::kPropose, Act::kVote, Act::kClaim,
                                Act::kSync, Act::kAdminister}),
                rule({"a"}, {Act::kRead, Act::kWrite, Act::kClaim, Act::kSync}, {"own/*"}),
                rule({"b"}, {Act::kWrite}, {"own/*", "open/*"})});
}

CoordinatorOptions with(AccessRulesPtr access) {
  CoordinatorOptions options = CoreBench::defaults();
  options.access = std::move(access);
  return options;
}

struct AccessBench : RoundBench {
  explicit AccessBench(AccessRulesPtr access = usual()) : AccessBench(with(std::move(access))) {}
  explicit AccessBench(CoordinatorOptions options)
      : RoundBench({"a", "boss", "b"},  // a first: who may write nothing begins no swarm
                   std::move(options)),
        boss(welcomes.at("boss")),
        a(welcomes.at("a")),
        b(welcomes.at("b")) {}
  Outcome write(const std::string& who, const Welcome& welcome, std::uint64_t seq,
                const std::string& key, const std::string& value, std::uint64_t seen = 0) {
    const auto results = submit(who, welcome, {put(seq, key, value, welcome, seen)});
    BOOST_REQUIRE(results.size() == 1u);
    return results.front().outcome;
  }
  RoundId ask_about_all(const std::string& who, std::uint64_t number) {
    SyncRequest all = request(who, number, {});
    all.all = true;
    receive(who, all);
    close();
    return RoundBench::asked();
  }
  std::vector<std::string> keys_of(const std::vector<Change>& changes) const {
    std::vector<std::string> keys;
    for (const Change& change : changes) keys.push_back(change.key.value());
    return keys;
  }
  std::vector<std::string> pulled(const std::string& who, const Welcome& welcome) {
    receive(who, DeltaRequest{welcome.session, RequestId(1), {}, {}, {}});
    close();
    BOOST_REQUIRE(to<DeltaChunk>(who) != nullptr);
    BOOST_TEST(to<DeltaChunk>(who)->complete);
    return keys_of(to<DeltaChunk>(who)->changes);
  }
  const QueryResult& asked(const std::string& who, const Welcome& welcome, Ask ask) {
    receive(who, Query{welcome.session, RequestId(1), std::move(ask)});
    close();
    BOOST_REQUIRE(to<QueryResult>(who) != nullptr);
    return *to<QueryResult>(who);
  }
  std::vector<const AccessNote*> notes() const {
    std::vector<const AccessNote*> found;
    for (const Delivery& delivery : last.deliver)
      if (const auto* note = get_if<AccessNote>(&delivery)) found.push_back(note);
    return found;
  }

  Welcome boss, a, b;
};

using Keys = std::vector<std::string>;

BOOST_AUTO_TEST_CASE(what_not_everybody_may_read_is_not_broadcast_but_pulled) {
  AccessBench bench;
  BOOST_TEST(bench.boss.view == 0u);
  BOOST_TEST(bench.boss.private_keys);
  BOOST_TEST(bench.a.private_keys);
  BOOST_TEST(bench.a.view != 0u);
  BOOST_TEST(!bench.b.private_keys);

  const std::vector<Mutation> both = {bench.put(1, "own/x", "1", bench.boss),
                                      bench.put(2, "open/y", "2", bench.boss)};
  bench.submit("boss", bench.boss, both);
  const auto updates = bench.broadcasts<StateUpdate>();
  BOOST_REQUIRE(updates.size() == 1u);
  BOOST_TEST(bench.keys_of(updates[0]->changes) == Keys{"open/y"},
             boost::test_tools::per_element());
  BOOST_TEST(updates[0]->elided == 1u);
  BOOST_TEST(updates[0]->to.value() == 2u);
  BOOST_TEST(bench.pulled("boss", bench.boss) == (Keys{"own/x", "open/y"}),
             boost::test_tools::per_element());
  BOOST_TEST(bench.pulled("a", bench.a) == (Keys{"own/x", "open/y"}),
             boost::test_tools::per_element());
  BOOST_TEST(bench.pulled("b", bench.b) == Keys{"open/y"}, boost::test_tools::per_element());

  // A deletion of it neither.
  Mutation gone = bench.put(3, "own/x", "", bench.boss, 2);
  gone.entries = {Entry{Key("own/x"), {}, DeleteOp{}, {}}};
  bench.submit("boss", bench.boss, {gone});
  BOOST_REQUIRE(bench.broadcasts<StateUpdate>().size() == 1u);
  BOOST_TEST(bench.broadcasts<StateUpdate>()[0]->changes.empty());
}

BOOST_AUTO_TEST_CASE(without_rules_nothing_is_elided) {
  CoreBench bench;
  const Welcome a = bench.join("a");
  BOOST_TEST(a.view == 0u);
  BOOST_TEST(!a.private_keys);
  bench.submit("a", a, {bench.put(1, "k", "1", a)});
  BOOST_TEST(bench.broadcasts<StateUpdate>()[0]->elided == 0u);
}

BOOST_AUTO_TEST_CASE(a_write_that_no_rule_allows_is_denied_for_good_and_noted) {
  AccessBench bench;
  const Outcome denied = bench.write("a", bench.a, 1, "open/x", "1");
  BOOST_TEST((denied.code == Code::kDenied));
  BOOST_TEST((denied.reason == Reason::kNotAllowed));
  BOOST_TEST(denied.final());
  BOOST_TEST(denied.text.find("'a' may not write 'open/x'") != std::string::npos);
  BOOST_REQUIRE(bench.notes().size() == 1u);
  BOOST_TEST(bench.notes()[0]->agent == "a");
  BOOST_TEST(bench.notes()[0]->what == "write");
  BOOST_TEST(bench.notes()[0]->on == "open/x");
  BOOST_TEST((bench.core.swarm(SwarmId("s"))->find(Key("open/x")) == nullptr));
  // It consumed its seq: the next write goes on.
  BOOST_TEST((bench.write("a", bench.a, 2, "own/x", "1").code == Code::kCommitted));
  // A group is allowed as a whole or not at all.
  Mutation group = bench.put(3, "own/y", "1", bench.a);
  group.entries.push_back(Entry{Key("other"), {}, PutOp{ContentType::kText, "1"}, {}});
  BOOST_TEST((bench.submit("a", bench.a, {group})[0].outcome.code == Code::kDenied));
  BOOST_TEST((bench.core.swarm(SwarmId("s"))->find(Key("own/y")) == nullptr));
}

BOOST_AUTO_TEST_CASE(who_writes_unseen_is_not_shown_what_stands) {
  AccessBench bench;
  BOOST_TEST((bench.write("boss", bench.boss, 1, "own/x", "secret").code == Code::kCommitted));
  Mutation blind = bench.put(1, "own/x", "mine", bench.b);
  blind.entries[0].expect = ExpectVersion{};  // absent
  const Outcome outcome = bench.submit("b", bench.b, {blind})[0].outcome;
  BOOST_TEST((outcome.code == Code::kConflict));
  BOOST_TEST((outcome.committed == nullptr));
  BOOST_TEST(outcome.text.find("boss") == std::string::npos, outcome.text);
  // Who may read it is.
  blind.context.epoch = bench.a.epoch;
  const Outcome seen = bench.submit("a", bench.a, {blind})[0].outcome;
  BOOST_TEST((seen.code == Code::kConflict));
  BOOST_TEST((seen.committed != nullptr));
}

BOOST_AUTO_TEST_CASE(questions_are_answered_with_what_may_be_read) {
  AccessBench bench;
  bench.submit("boss", bench.boss,
               {bench.put(1, "own/x", "1", bench.boss), bench.put(2, "open/y", "2", bench.boss)});
  BOOST_TEST((bench.asked("b", bench.b, GetQuery{{Key("own/x")}, {}}).code == Code::kDenied));
  BOOST_TEST(bench.asked("b", bench.b, GetQuery{{Key("open/y")}, {}}).changes.size() == 1u);
  BOOST_TEST(bench.keys_of(bench.asked("b", bench.b, ListQuery{}).changes) == Keys{"open/y"},
             boost::test_tools::per_element());
  BOOST_TEST(bench.asked("a", bench.a, ListQuery{}).changes.size() == 2u);
  BOOST_TEST((bench.asked("b", bench.b, ReceiptsQuery{}).code == Code::kDenied));
  // The store answers that one.
  bench.receive("a", Query{bench.a.session, RequestId(1), ReceiptsQuery{Key("open/y"), {}}});
  bench.close();
  BOOST_TEST(std::ranges::count_if(bench.last.send, [](const Send& send) {
               return holds_alternative<SendReceipts>(send);
             }) == 1);
}

BOOST_AUTO_TEST_CASE(claims_rounds_and_compaction_need_their_word) {
  AccessBench bench;
  const auto claim = [&](const char* who, const Welcome& welcome, const char* pattern) {
    ClaimRequest request = CoreBench::takes(welcome, pattern);
    request.request = RequestId(9);
    bench.receive(who, request);
    bench.close();
    return bench.to<ClaimResult>(who)->code;
  };
  BOOST_TEST((claim("a", bench.a, "own/*") == Code::kCommitted));
  BOOST_TEST((claim("a", bench.a, "o*") == Code::kDenied));
  BOOST_TEST((claim("b", bench.b, "open/x") == Code::kDenied));
  const auto sync = [&](const char* who, const Welcome& welcome, std::vector<Key> keys) {
    SyncRequest request;
    request.session = welcome.session;
    request.request = RequestId(9);
    request.all = keys.empty();
    request.keys = std::move(keys);
    bench.receive(who, request);
    bench.close();
    const auto* report = bench.to<SyncReport>(who);
    return report == nullptr ? Code::kCommitted : report->code;
  };
  BOOST_TEST((sync("b", bench.b, {Key("open/x")}) == Code::kDenied));
  BOOST_TEST((sync("a", bench.a, {}) == Code::kDenied));
  BOOST_TEST((sync("boss", bench.boss, {}) == Code::kCommitted));
  bench.receive("a", CompactRequest{bench.a.session, RequestId(3), {}});
  bench.close();
  BOOST_TEST((bench.to<CompactResult>("a")->code == Code::kDenied));
  bench.receive("boss", CompactRequest{bench.boss.session, RequestId(3), {}});
  bench.close();
  BOOST_TEST((bench.to<CompactResult>("boss")->code == Code::kCommitted));
  BOOST_REQUIRE(bench.notes().size() == 1u);
  BOOST_TEST(!bench.notes()[0]->refused);
  BOOST_TEST(bench.notes()[0]->agent == "boss");
  BOOST_TEST(bench.notes()[0]->on == "compact");
  BOOST_TEST(bench.notes()[0]->why == "compacted up to revision 1, tombstones removed: 0");
  Mutation clear = bench.put(1, "", "", bench.a);
  clear.entries = {Entry{Key(), {}, ClearOp{}, {}}};
  BOOST_TEST((bench.submit("a", bench.a, {clear})[0].outcome.code == Code::kDenied));
}

BOOST_AUTO_TEST_CASE(a_clear_is_noted) {
  AccessBench bench;
  bench.write("boss", bench.boss, 1, "own/x", "1");
  Mutation clear = bench.put(2, "", "", bench.boss);
  clear.entries = {Entry{Key(), {}, ClearOp{}, {}}};
  const Outcome cleared = bench.submit("boss", bench.boss, {clear})[0].outcome;
  BOOST_TEST((cleared.code == Code::kCommitted), cleared.text);
  BOOST_REQUIRE(bench.notes().size() == 1u);
  BOOST_TEST(!bench.notes()[0]->refused);
  BOOST_TEST(bench.notes()[0]->on == "clear");
  BOOST_TEST(bench.notes()[0]->why == "deleted all keys at revision 2");
}

BOOST_AUTO_TEST_CASE(of_a_hidden_key_only_its_readers_are_asked_each_alone) {
  AccessBench bench;
  bench.write("boss", bench.boss, 1, "own/x", "1");
  SyncRequest request;
  request.session = bench.a.session;
  request.request = RequestId(9);
  request.keys = {Key("own/x")};
  bench.receive("a", request);
  bench.close();
  BOOST_TEST(bench.broadcasts<StateRequest>().empty());
  BOOST_TEST((bench.to<StateRequest>("a") != nullptr));
  BOOST_TEST((bench.to<StateRequest>("boss") != nullptr));
  BOOST_TEST((bench.to<StateRequest>("b") == nullptr));
}

// What becomes of an offer would tell what stands there.
BOOST_AUTO_TEST_CASE(a_guess_at_a_hidden_value_is_not_answered) {
  AccessBench bench;
  bench.write("boss", bench.boss, 1, "own/x", "1");
  bench.write("boss", bench.boss, 2, "open/y", "2");
  for (const bool all : {false, true}) {
    const RoundId round = all ? bench.ask_about_all("boss", 1) : bench.ask("boss", 2, {"open/y"});
    bench.answer("b", round,
                 {bench.offers("own/x", all ? "1" : "2", all ? 2 : 1),
                  bench.offers("open/y", "2", all ? 2 : 1)});
    // That it is over is said, the same of a right guess and a wrong one.
    const auto* refused = bench.to<OfferResult>("b");
    BOOST_REQUIRE(refused != nullptr);
    BOOST_REQUIRE(refused->outcomes.size() == 1u);
    BOOST_TEST(refused->outcomes[0].key.value() == "own/x");
    BOOST_TEST(!refused->outcomes[0].took);
    BOOST_TEST(refused->outcomes[0].version.value() == 0u);
    bench.say("a", round);
    bench.say("boss", round);
    bench.close();
    const auto* told = bench.to<OfferResult>("b");
    BOOST_REQUIRE(told != nullptr);
    BOOST_REQUIRE(told->outcomes.size() == 1u);
    BOOST_TEST(told->outcomes[0].key.value() == "open/y");
    BOOST_TEST(told->outcomes[0].took);
  }
}

BOOST_AUTO_TEST_CASE(an_offer_for_a_key_that_no_round_asked_about_is_none) {
  AccessBench bench;
  bench.write("boss", bench.boss, 1, "own/x", "1");
  const RoundId round = bench.ask("boss", 1, {"open/y"});
  for (const char* who : {"a", "b", "boss"}) bench.say(who, round, {bench.offers("own/x", "2", 1)});
  bench.close();
  BOOST_TEST((bench.to<SyncReport>("boss") != nullptr));
  BOOST_TEST((bench.to<OfferResult>("boss") == nullptr));
  BOOST_TEST(bench.core.swarm(SwarmId("s"))->find(Key("own/x"))->version.value() == 1u);
}

// That all of them agree is for those to say who know it.
BOOST_AUTO_TEST_CASE(in_a_round_about_all_only_its_readers_vote_on_a_hidden_key) {
  CoordinatorOptions options = with(usual());
  Policy policy;
  policy.prefix = "own/";
  policy.strategy = Strategy::kQuorum;
  policy.quorum = {1000};
  BOOST_REQUIRE(options.policies.add(policy));
  AccessBench bench(std::move(options));
  bench.write("boss", bench.boss, 1, "own/x", "1");
  const RoundId round = bench.ask_about_all("boss", 1);
  bench.say("a", round, {bench.offers("own/x", "2", 1)});
  bench.say("boss", round, {bench.offers("own/x", "2", 1)});
  bench.say("b", round);
  bench.close();
  const auto* report = bench.to<SyncReport>("boss");
  BOOST_REQUIRE(report != nullptr);
  BOOST_TEST((report->outcome == RoundOutcome::kResolved));
  BOOST_TEST(bench.core.swarm(SwarmId("s"))->find(Key("own/x"))->version.value() == 2u);
}

// Safety S1.
BOOST_AUTO_TEST_CASE(a_report_says_nothing_of_what_its_caller_may_not_read) {
  AccessBench bench(
      rules({rule({"*"}, {Act::kRead}, {"open/*"}), rule({"a"}, {Act::kWrite, Act::kSync}),
             rule({"boss"}, {Act::kRead, Act::kWrite, Act::kSync})}));
  std::uint64_t offers = 0;
  const auto report = [&](const char* caller, RoundId round, const char* value) -> SyncReport {
    for (const char* who : {"a", "b"}) bench.say(who, round);
    bench.say("boss", round, {bench.offers("own/x", value, ++offers)});
    bench.close();
    BOOST_REQUIRE(bench.to<SyncReport>(caller) != nullptr);
    return *bench.to<SyncReport>(caller);
  };
  const SyncReport all = report("a", bench.ask_about_all("a", 1), "1");
  BOOST_TEST(bench.value("own/x") == "1");
  BOOST_TEST(all.keys.empty());
  BOOST_TEST((all.outcome == RoundOutcome::kUnchanged));
  BOOST_TEST(all.text == "");

  SyncRequest request = bench.request("a", 2, {"own/x"});
  bench.receive("a", request);
  bench.close();
  BOOST_REQUIRE(bench.to<StateRequest>("boss") != nullptr);
  const SyncReport named = report("a", bench.to<StateRequest>("boss")->round, "2");
  BOOST_REQUIRE_EQUAL(named.keys.size(), 1u);
  BOOST_TEST(named.keys[0].key.value() == "own/x");
  BOOST_TEST(named.keys[0].version.value() == 0u);
  BOOST_TEST(named.keys[0].winner.empty());
  BOOST_TEST(named.keys[0].offers == 0u);

  const SyncReport seen = report("boss", bench.ask_about_all("boss", 3), "3");
  BOOST_REQUIRE_EQUAL(seen.keys.size(), 1u);
  BOOST_TEST(seen.keys[0].version.value() != 0u);
  BOOST_TEST(seen.keys[0].offers == 1u);
}

// Each key is decided by those who may read it, and they are asked about no other.
BOOST_AUTO_TEST_CASE(a_hidden_key_keeps_nobody_from_a_round_about_others) {
  AccessBench bench;
  BOOST_TEST(!bench.ask("boss", 9, {"open/y", "own/x"}));  // no broadcast
  RoundId round;
  const auto asked = [&](const char* who) {
    const auto* got = bench.to<StateRequest>(who);
    BOOST_REQUIRE(got != nullptr);
    round = got->round;
    return got->keys.size();
  };
  BOOST_TEST(asked("boss") == 2u);
  BOOST_TEST(asked("a") == 2u);
  BOOST_TEST(asked("b") == 1u);
  for (const char* who : {"a", "b", "boss"}) bench.say(who, round);
  bench.close();
  const auto* report = bench.to<SyncReport>("boss");
  BOOST_REQUIRE(report != nullptr);
  BOOST_REQUIRE(report->keys.size() == 2u);
  BOOST_TEST(report->keys[0].same == 3u);
  BOOST_TEST(report->keys[1].same == 2u);
}

// Whether it can be taken away would tell that it is there.
BOOST_AUTO_TEST_CASE(who_writes_unseen_takes_nothing_away) {
  AccessBench bench;
  Mutation add = bench.put(1, "own/set", "", bench.boss);
  add.entries = {Entry{Key("own/set"), {}, SetAddOp{{"oak"}}, {}}};
  BOOST_TEST((bench.submit("boss", bench.boss, {add})[0].outcome.code == Code::kCommitted));
  std::uint64_t seq = 0;
  const auto tried = [&](Op op) {
    Mutation mutation = bench.put(++seq, "own/set", "", bench.b);
    mutation.entries = {Entry{Key("own/set"), {}, std::move(op), {}}};
    return bench.submit("b", bench.b, {mutation})[0].outcome.code;
  };
  BOOST_TEST((tried(SetRemoveOp{{"oak"}}) == Code::kDenied));
  BOOST_TEST((tried(SetRemoveOp{{"elm"}}) == Code::kDenied));
  BOOST_TEST((tried(IncrOp{-1, ValueType::kBoundedCounter}) == Code::kDenied));
  BOOST_TEST((tried(ResetOp{}) == Code::kDenied));
  BOOST_TEST((tried(SetAddOp{{"elm"}}) == Code::kCommitted));
}

BOOST_AUTO_TEST_CASE(a_producer_cannot_charge_another_agents_task) {
  AccessBench bench(rules({rule({"*"}, {Act::kRead, Act::kWrite}), rule({"a"}, {Act::kClaim})}));
  BOOST_REQUIRE(bench.write("boss", bench.boss, 1, "~task/t", R"({"title":"t"})").changed);
  const std::string charge = R"({"amount":1,"state":"charge"})";
  BOOST_TEST((bench.write("b", bench.b, 1, "~task/t", charge).code == Code::kDenied));
  BOOST_TEST((bench.write("a", bench.a, 1, "~task/t", charge).code == Code::kDenied));
  BOOST_TEST(bench.write("boss", bench.boss, 2, "~task/t", charge).changed);
}

// It would close what he can't cancel.
BOOST_AUTO_TEST_CASE(who_may_not_cancel_a_proposal_does_not_supersede_it) {
  AccessBench bench(rules({rule({"boss"}, {Act::kRead, Act::kWrite, Act::kPropose}),
                           rule({"a"}, {Act::kPropose}, {"~proposal/a-*"})}));
  const auto propose = [&](const char* who, const Welcome& welcome, std::uint64_t seq,
                           const char* id, const char* supersedes) {
    return bench
        .write(who, welcome, seq, std::string("~proposal/") + id,
               std::string(R"({"title":"t","electorate":["boss"],"supersedes":")") + supersedes +
                   R"("})")
        .code;
  };
  BOOST_TEST(
      (bench.write("boss", bench.boss, 1, "~proposal/p", R"({"title":"t","electorate":["boss"]})")
           .code == Code::kCommitted));
  BOOST_TEST((propose("a", bench.a, 1, "a-1", "p") == Code::kDenied));
  BOOST_TEST((propose("boss", bench.boss, 2, "q", "p") == Code::kCommitted));
}

// Its offer counts as none, and it hears so.
BOOST_AUTO_TEST_CASE(an_offer_is_a_write) {
  AccessBench bench(rules({rule({"*"}, {Act::kRead, Act::kSync}), rule({"a"}, {Act::kWrite})}));
  SyncRequest request;
  request.session = bench.a.session;
  request.request = RequestId(9);
  request.keys = {Key("k")};
  bench.receive("a", request);
  bench.close();
  BOOST_REQUIRE(bench.broadcasts<StateRequest>().size() == 1u);
  Answer forged{Key("k"), AnswerKind::kOffer, {}};
  forged.offer.value = Register{ContentType::kText, "forged"};
  forged.offer.hlc = Hlc::of(1'000'000, 1);
  const RoundId round = bench.broadcasts<StateRequest>()[0]->round;
  for (const auto& [who, welcome] :
       {std::pair("a", bench.a), std::pair("b", bench.b), std::pair("boss", bench.boss)}) {
    StateResponse response;
    response.session = welcome.session;
    response.round = round;
    response.rest = AnswerKind::kAbsent;
    if (std::string(who) == "b") response.answers = {forged};
    bench.receive(who, response);
  }
  bench.close();
  BOOST_TEST((bench.core.swarm(SwarmId("s"))->find(Key("k")) == nullptr));
  BOOST_TEST(bench.core.counters().at("offers_refused") == 1u);
  const auto* told = bench.to<OfferResult>("b");
  BOOST_REQUIRE(told != nullptr);
  BOOST_REQUIRE(told->outcomes.size() == 1u);
  BOOST_TEST(told->outcomes[0].key.value() == "k");
  BOOST_TEST(!told->outcomes[0].took);
}

// Who may write there, and how, is a matter of access; that somebody works there now is none.
BOOST_AUTO_TEST_CASE(what_a_policy_refuses_is_noted_and_a_claim_is_not) {
  CoordinatorOptions options = CoreBench::defaults();
  Policy policy;
  policy.prefix = "sealed/";
  policy.sealed = true;
  BOOST_REQUIRE(options.policies.add(policy));
  policy = {};
  policy.prefix = "law/";
  policy.vote_permille = 660;
  BOOST_REQUIRE(options.policies.add(policy));
  AccessBench bench(std::move(options));
  std::uint64_t seq = 0;
  const auto noted = [&](const char* key, const char* value) {
    const Outcome outcome = bench.write("a", bench.a, ++seq, key, value);
    std::string told(to_text(outcome.reason));
    for (const AccessNote* note : bench.notes()) {
      BOOST_TEST((note->refused && note->agent == "a" && note->why == outcome.text));
      told += ": " + note->what + " " + note->on;
    }
    return told;
  };
  BOOST_TEST(noted("sealed/x", "plain") == "not_sealed: write sealed/x");
  BOOST_TEST(noted("law/x", "1") == "needs_proposal: write law/x");
  bench.write("boss", bench.boss, 1, "~proposal/p", R"({"title":"t","electorate":["boss"]})");
  BOOST_TEST(noted("~vote/p/a", "for") == "not_voter: vote ~vote/p/a");
  BOOST_TEST(noted("~vote/p/boss", "for") == "not_voter: vote ~vote/p/boss");
  bench.receive("boss", CoreBench::takes(bench.boss, "roof"));
  bench.close();
  BOOST_TEST(noted("roof", "1") == "claimed");
  // An offer is refused for the same reasons.
  const RoundId round = bench.ask("a", 1, {"sealed/x"});
  bench.answer("a", round, {bench.offers("sealed/x", "plain", 1)});
  BOOST_REQUIRE(bench.notes().size() == 1u);
  BOOST_TEST(bench.notes()[0]->on == "sealed/x");
}

BOOST_AUTO_TEST_CASE(a_proposal_and_a_task_write_only_what_their_author_may) {
  AccessBench bench(rules({rule({"*"}, {Act::kRead, Act::kPropose, Act::kClaim}),
                           rule({"a"}, {Act::kWrite}, {"own/*", "~task/*"})}));
  const auto propose = [&](std::uint64_t seq, const char* id, const char* key) {
    return bench
        .write("a", bench.a, seq, std::string("~proposal/") + id,
               std::string(R"({"title":"t","writes":[{"key":")") + key + R"(","value":1}]})")
        .code;
  };
  BOOST_TEST((propose(1, "p1", "own/x") == Code::kCommitted));
  BOOST_TEST((propose(2, "p2", "other") == Code::kDenied));
  BOOST_TEST((bench.write("b", bench.b, 1, "~vote/p1/b", "for").code == Code::kDenied));
  BOOST_TEST((bench.write("b", bench.b, 2, "~task/t", R"({"title":"t"})").code == Code::kDenied));
  BOOST_TEST(
      (bench.write("a", bench.a, 3, "~task/t", R"({"title":"t"})").code == Code::kCommitted));
}

// Everybody sees proposals; `boss` and `a` may read own/ too.
AccessRulesPtr with_proposals() {
  return rules({rule({"*"}, {Act::kRead, Act::kPropose, Act::kVote}, {"open/*", "~*"}),
                rule({"boss"}, {Act::kRead, Act::kWrite}), rule({"a"}, {Act::kRead}, {"own/*"})});
}

// Its document has the values that it would write.
BOOST_AUTO_TEST_CASE(a_proposal_is_hidden_with_each_key_that_it_would_write) {
  AccessBench bench(with_proposals());
  const Key open_one("~proposal/open");
  bench.write("boss", bench.boss, 1, open_one.value(),
              R"({"title":"t","electorate":["b"],"writes":[{"key":"open/x","value":"1"}]})");
  BOOST_TEST(bench.broadcasts<StateUpdate>().at(0)->changes.size() == 1u);
  std::uint64_t seq = 1;
  for (const char* writes :
       {R"("writes":[{"key":"open/y","value":"1"},{"key":"own/x","value":"sesame"}])",
        R"("options":["n",{"name":"y","writes":[{"key":"own/x","value":"sesame"}]}])"}) {
    const Key key("~proposal/p" + std::to_string(++seq));
    const Outcome opened =
        bench.write("boss", bench.boss, seq, key.value(),
                    std::string(R"({"title":"t","electorate":["a"],)") + writes + "}");
    BOOST_TEST((opened.code == Code::kCommitted), opened.text);
    BOOST_REQUIRE(bench.broadcasts<StateUpdate>().size() == 1u);
    BOOST_TEST(bench.broadcasts<StateUpdate>()[0]->changes.empty());
    BOOST_TEST(bench.broadcasts<StateUpdate>()[0]->elided == 1u);
    BOOST_TEST(std::ranges::count(bench.pulled("a", bench.a), key.value()) == 1);
    BOOST_TEST(bench.pulled("b", bench.b) == Keys{open_one.value()},
               boost::test_tools::per_element());
    BOOST_TEST(
        bench.keys_of(bench.asked("b", bench.b, ListQuery{}).changes) == Keys{open_one.value()},
        boost::test_tools::per_element());
    BOOST_TEST(bench.asked("a", bench.a, GetQuery{{key}, {}}).changes.size() == 1u);
    const QueryResult& denied = bench.asked("b", bench.b, GetQuery{{open_one, key}, {}});
    BOOST_TEST((denied.code == Code::kDenied));
    BOOST_TEST(denied.changes.empty());
    BOOST_TEST(denied.text.find("own/x") == std::string::npos, denied.text);
    // Nor is it the answer to who takes its id.
    const Outcome taken = bench.write("b", bench.b, seq - 1, key.value(), R"({"title":"t"})");
    BOOST_TEST((taken.code == Code::kConflict), taken.text);
    BOOST_TEST((taken.committed == nullptr));
  }
  // Its outcome neither; what it wrote is hidden by its own key.
  bench.write("a", bench.a, 1, "~vote/p2/a", "for");
  BOOST_TEST((bench.core.swarm(SwarmId("s"))->find(Key("own/x")) != nullptr));
  for (const StateUpdate* update : bench.broadcasts<StateUpdate>())
    for (const Change& change : update->changes)
      BOOST_TEST((change.key.value() == "~vote/p2/a" || change.key.value() == "open/y"),
                 change.key.value());
  const Keys seen = bench.pulled("b", bench.b);
  BOOST_TEST(std::ranges::count(seen, "~proposal/p2") == 0);
  BOOST_TEST(std::ranges::count(seen, "open/y") == 1);
}

BOOST_AUTO_TEST_CASE(who_may_not_read_what_a_proposal_writes_does_not_vote_on_it) {
  AccessBench bench(with_proposals());
  const auto propose = [&](std::uint64_t seq, const char* electorate) {
    return bench.write(
        "boss", bench.boss, seq, "~proposal/p",
        std::string(R"({"title":"t","writes":[{"key":"own/x","value":"1"}])") + electorate + "}");
  };
  const Outcome refused = propose(1, R"(,"electorate":["a","b"])");
  BOOST_TEST((refused.code == Code::kRejected));
  BOOST_TEST(refused.text.find("voter 'b' may not read 'own/x'") == 0u, refused.text);
  BOOST_TEST((propose(2, R"(,"electorate":["a","boss"])").code == Code::kCommitted));
  // It loses the right while the proposal is open.
  bench.feed(AccessChanged{rules({rule({"*"}, {Act::kRead, Act::kVote}, {"~*"}),
                                  rule({"boss"}, {Act::kRead, Act::kWrite, Act::kVote})})});
  bench.close();
  const Welcome a = bench.join("a");
  BOOST_TEST(bench.pulled("a", a).empty());
  const Outcome vote = bench.write("a", a, 1, "~vote/p/a", "for");
  BOOST_TEST((vote.code == Code::kDenied));
  BOOST_TEST((vote.reason == Reason::kNotAllowed));
  BOOST_TEST(vote.text.find("own/x") == std::string::npos, vote.text);
  BOOST_REQUIRE(bench.notes().size() == 1u);
  BOOST_TEST(bench.notes()[0]->what == "vote");
}

// Who missed that the earlier one was deleted would not be told by the later one, and keep it.
BOOST_AUTO_TEST_CASE(a_hidden_proposal_takes_no_id_of_a_deleted_one) {
  AccessBench bench(with_proposals());
  std::uint64_t seq = 0;
  for (std::size_t n = 0; n <= limits::kProposalsKept; ++n) {
    const std::string key = "~proposal/p" + std::to_string(n);
    Mutation cancel = bench.put(seq + 2, key, "", bench.boss);
    cancel.entries = {Entry{Key(key), {}, DeleteOp{}, {}}};
    bench.submit(
        "boss", bench.boss,
        {bench.put(seq + 1, key, R"({"title":"t","electorate":["a"]})", bench.boss), cancel}, seq);
    seq += 2;
  }
  const RecordPtr first = bench.core.swarm(SwarmId("s"))->find(Key("~proposal/p0"));
  BOOST_REQUIRE((first && !first->live()));
  const auto propose = [&](const char* key) {
    return bench.write("boss", bench.boss, ++seq, "~proposal/p0",
                       std::string(R"({"title":"t","electorate":["a"],"writes":[{"key":")") + key +
                           R"(","value":"1"}]})");
  };
  const Outcome hidden = propose("own/x");
  BOOST_TEST((hidden.code == Code::kRejected));
  BOOST_TEST(hidden.text.find("choose another id") != std::string::npos, hidden.text);
  BOOST_TEST((propose("open/x").code == Code::kCommitted));
}

BOOST_AUTO_TEST_CASE(what_goes_to_everybody_can_not_be_ephemeral_where_not_everybody_reads) {
  CoordinatorOptions options = with(usual());
  Policy policy;
  policy.prefix = "";
  policy.ephemeral = true;
  policy.live_millis = 60'000;
  BOOST_REQUIRE(options.policies.add(policy));
  CoreBench bench(options);
  const Welcome boss = bench.join("boss");
  const auto refused = [&](std::uint64_t number, const char* key) {
    bench.receive(
        "boss", EphemeralWrite{
                    boss.session, number, {{Key(key), Register{ContentType::kText, "1"}, {}, 0}}});
    bench.close();
    return bench.to<EphemeralResult>("boss")->refused.size();
  };
  BOOST_TEST(refused(1, "own/here") == 1u);
  BOOST_TEST(refused(2, "open/here") == 0u);
}

BOOST_AUTO_TEST_CASE(new_rules_hold_at_once_and_whose_rights_changed_joins_again) {
  AccessBench bench;
  bench.write("boss", bench.boss, 1, "own/x", "1");
  bench.feed(AccessChanged{rules({rule({"*"}, {Act::kRead}), rule({"b"}, {Act::kWrite})})});
  bench.close();
  for (const char* who : {"boss", "a", "b"}) BOOST_TEST((bench.to<NoSession>(who) != nullptr), who);
  BOOST_TEST(bench.core.sessions().size() == 0u);
  const Welcome a = bench.join("a");
  BOOST_TEST(a.view == 0u);
  BOOST_TEST(!a.private_keys);
  BOOST_TEST((bench.write("a", a, 1, "own/x", "2", 1).code == Code::kDenied));
  // The same once more: nobody whose rights stay has to come again.
  bench.feed(AccessChanged{rules({rule({"*"}, {Act::kRead}), rule({"b", "c"}, {Act::kWrite})})});
  bench.close();
  BOOST_TEST(bench.core.sessions().size() == 1u);
  // None: as before there were any.
  bench.feed(AccessChanged{nullptr});
  bench.close();
  BOOST_TEST((bench.write("a", bench.join("a"), 2, "k", "2").code == Code::kCommitted));
}

BOOST_AUTO_TEST_CASE(
    commands_without_a_key_are_one_agent_and_calls_of_this_process_may_everything) {
  CoreBench bench(with(rules({rule({"~client"}, {Act::kRead}, {"open/*"})})));
  const auto hello = CoreBench::hello("~client-0123", 1, Role::kClient);
  bench.receive("c", hello);
  bench.feed(Received{.peer = PeerId("in"), .message = make_message(hello), .inner = true});
  bench.close();
  const Welcome outside = *bench.to<Welcome>("c");
  const Welcome inside = *bench.to<Welcome>("in");
  bench.feed(
      Received{.peer = PeerId("in"),
               .message = make_message(Submit{
                   inside.session, inside.epoch, {}, {CoreBench::put(1, "own/x", "1", inside)}}),
               .inner = true});
  bench.close();
  BOOST_TEST((bench.to<SubmitResult>("in")->results[0].outcome.code == Code::kCommitted));
  bench.receive("c", Query{outside.session, RequestId(1), GetQuery{{Key("own/x")}, {}}});
  bench.close();
  BOOST_TEST((bench.to<QueryResult>("c")->code == Code::kDenied));
}

BOOST_AUTO_TEST_CASE(hidden_keys_fill_no_page) {
  AccessBench bench;
  for (std::uint64_t seq = 1; seq <= 3; ++seq)
    bench.write("boss", bench.boss, seq, "own/" + std::to_string(seq), "1");
  bench.write("boss", bench.boss, 4, "open/y", "2");
  ListQuery list;
  list.limit = 1;
  const QueryResult& listed = bench.asked("b", bench.b, list);
  BOOST_TEST(bench.keys_of(listed.changes) == Keys{"open/y"}, boost::test_tools::per_element());
  BOOST_TEST(!listed.more);
  DeltaRequest pull{bench.b.session, RequestId(2), {}, {}, {}};
  pull.bytes_max = 1;
  bench.receive("b", pull);
  bench.close();
  BOOST_TEST(bench.to<DeltaChunk>("b")->complete);
}

BOOST_AUTO_TEST_CASE(the_token_of_a_claim_gives_no_right_to_it) {
  AccessBench bench;
  const ClaimRequest take = CoreBench::takes(bench.a, "own/*");
  bench.receive("a", take);
  bench.close();
  const FenceToken token = bench.to<ClaimResult>("a")->token;
  bench.receive("client", CoreBench::hello("~client-1", 1, Role::kClient));
  bench.close();
  const SessionId client = bench.to<Welcome>("client")->session;
  for (const ClaimVerb verb : {ClaimVerb::kRenew, ClaimVerb::kRelease, ClaimVerb::kHandover}) {
    for (const FenceToken tried : {FenceToken(1), token}) {
      ClaimRequest stolen = take;
      stolen.session = client;
      stolen.verb = verb;
      stolen.token = tried;
      bench.receive("client", stolen);
      bench.close();
      const ClaimResult& answer = *bench.to<ClaimResult>("client");
      BOOST_TEST((answer.reason == Reason::kNotAllowed), answer.text);
      BOOST_TEST(answer.text.find(std::to_string(token.value())) == std::string::npos);
    }
  }
  BOOST_TEST((bench.core.claims(SwarmId("s"))->find("own/*") != nullptr));
}

// Of a short value that is hidden it would tell which it is.
BOOST_AUTO_TEST_CASE(the_digest_of_the_state_is_for_who_may_read_all_of_it) {
  AccessBench bench;
  bench.write("boss", bench.boss, 1, "own/pin", "1234");
  const auto told = [&](const char* who, const Welcome& welcome) {
    const SwarmInfo info = bench.asked(who, welcome, StatusQuery{}).swarms.at(0);
    return info.digest != Hash128{} || info.state_bytes > 0;
  };
  BOOST_TEST(told("boss", bench.boss));
  BOOST_TEST(!told("b", bench.b));
  bench.receive("boss", AgentHeartbeat{bench.boss.session, 1, {}, {}, {}, {}});
  bench.receive("b", AgentHeartbeat{bench.b.session, 1, {}, {}, {}, {}});
  bench.close();
  BOOST_TEST((bench.to<HeartbeatAck>("boss")->digest == bench.core.swarm(SwarmId("s"))->digest()));
  BOOST_TEST((bench.to<HeartbeatAck>("b")->digest == Hash128{}));
  bench.wait(10'000);
  BOOST_REQUIRE(!bench.broadcasts<Heartbeat>().empty());
  BOOST_TEST((bench.broadcasts<Heartbeat>()[0]->digest == Hash128{}));
}

BOOST_AUTO_TEST_CASE(a_swarm_is_told_of_to_who_is_in_it_or_administers_it) {
  AccessBench bench;
  Hello elsewhere = bench.hello("boss");
  elsewhere.swarm = SwarmId("t");
  bench.receive("boss elsewhere", elsewhere);
  bench.close();
  BOOST_TEST(bench.asked("boss", bench.boss, StatusQuery{}).swarms.size() == 2u);
  BOOST_TEST(bench.asked("a", bench.a, StatusQuery{}).swarms.size() == 1u);
}

BOOST_AUTO_TEST_CASE(who_may_write_nothing_begins_no_swarm) {
  CoreBench bench(with(rules({rule({"*"}, {Act::kRead}), rule({"a"}, {Act::kWrite})})));
  bench.receive("reader", CoreBench::hello("reader"));
  bench.close();
  BOOST_REQUIRE(bench.to<Refused>("reader") != nullptr);
  BOOST_TEST(bench.to<Refused>("reader")->retry_millis > 0);  // it comes again by itself
  BOOST_TEST(bench.core.swarms().empty());
  bench.join("a");
  bench.join("reader");
}

// What a command calls itself can be read in what it wrote.
BOOST_AUTO_TEST_CASE(a_command_is_not_answered_for_another_keys_command) {
  CoreBench bench;
  bench.join("m");
  const auto identity = [](const char* key) {
    return std::make_shared<const Identity>(Identity{key, AgentId(key), SwarmId(), {}});
  };
  const auto write = [&](const char* who, const std::string& value) {
    const IdentityPtr of = identity(who);
    bench.feed(
        Received{PeerId(who), make_message(CoreBench::hello("~client-1", 1, Role::kClient)), of});
    bench.close();
    const Welcome welcome = *bench.to<Welcome>(who);
    bench.feed(Received{
        PeerId(who),
        make_message(Submit{
            welcome.session, welcome.epoch, {}, {CoreBench::put(1, value, value, welcome, 0)}}),
        of});
    bench.close();
    return bench.to<SubmitResult>(who)->results.at(0).outcome;
  };
  const Outcome first = write("x", "mine");
  const Outcome second = write("y", "yours");
  BOOST_TEST((first.changed && second.changed));
  BOOST_TEST((bench.core.swarm(SwarmId("s"))->find(Key("yours")) != nullptr));
  BOOST_TEST(write("x", "mine").revision.value() == first.revision.value());  // again: the same
}

}  // namespace
}  // namespace waggle::access_test
