// Claims of an agent: asked until answered, renewed, lost; and the token that its writes bring.

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/tree/calls.h"
#include "protocol/calls/claim_end.h"
#include "protocol/calls/tree.h"
#include "protocol/calls/waits.h"
#include "protocol/messages/writes.h"
#include "tests/agent/bench_of_bounds.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(own_claims)

constexpr std::int64_t kTtl = 9'000;

struct Holder : BoundsBench {
  Holder() { attach(); }

  // The process of this agent, as its hello names it.
  [[nodiscard]] Claimant self() const { return {AgentId("a"), core.outbox().incarnation()}; }
  void ask(ClaimVerb verb, const std::string& pattern, std::int64_t wait = 0, bool renews = true) {
    ClaimCommand command;
    command.request = RequestId(++commands);
    command.verb = verb;
    command.pattern = pattern;
    if (verb == ClaimVerb::kTake) command.ttl_millis = ttl;
    if (verb == ClaimVerb::kHandover) command.to = AgentId("b");
    command.wait_millis = wait;
    command.renews = renews;
    feed(Command(std::move(command)));
  }
  void answer(const ClaimRequest asked, Code code, std::uint64_t token = 0,
              std::uint64_t revision = 0, Reason reason = Reason::kNone, std::uint32_t place = 0) {
    ClaimResult result;
    result.session = SessionId(1);
    result.request = asked.request;
    result.pattern = asked.pattern;
    result.code = code;
    result.reason = reason;
    result.token = FenceToken(token);
    result.ttl_millis = ttl;
    result.revision = Revision(revision);
    result.place = place;
    if (asked.verb == ClaimVerb::kTake) reach(revision);
    receive(std::move(result));
  }
  // A grant or a report is processed only once the replica is at its revision.
  void reach(std::uint64_t revision) {
    if (cursor() < revision) hear(update(cursor(), revision, {}));
  }
  // Requests on the same keys wait for this.
  void refuse_writes() {
    SubmitResult result{SessionId(1), kEpoch, {}};
    for (std::uint64_t seq = 1; seq <= core.outbox().last().value(); ++seq) {
      result.results.push_back({core.outbox().incarnation(), Seq(seq), {}});
      result.results.back().outcome.code = Code::kDenied;
    }
    receive(std::move(result));
  }
  void hold(const std::string& pattern, std::uint64_t token, std::uint64_t revision = 0,
            bool renews = true) {
    ask(ClaimVerb::kTake, pattern, 0, renews);
    BOOST_REQUIRE(up<ClaimRequest>() != nullptr);
    answer(*up<ClaimRequest>(), Code::kCommitted, token, revision);
    BOOST_REQUIRE(told<ClaimDone>() != nullptr);
  }
  static Change record(const std::string& pattern, std::uint64_t version,
                       std::optional<Claim> claim, const std::string& checkpoint = {}) {
    auto record = std::make_shared<Record>();
    record->version = Revision(version);
    record->writer = {AgentId(kCoordinatorName), Incarnation(1), {}};
    if (claim || !checkpoint.empty()) record->value = Register{ContentType::kText, checkpoint};
    if (record->value) record->content = content_hash(*record->value);
    if (claim) record->metadata = to_metadata(*claim);
    if (!claim && record->value) record->metadata = {{"ended", "its time was over"}};
    return {claim_key(pattern), std::move(record)};
  }
  [[nodiscard]] Claim claim(const std::string& pattern, std::uint64_t token, Claimant holder,
                            const char* from = "") const {
    Claim claim;
    claim.pattern = pattern;
    claim.holder = std::move(holder);
    claim.token = FenceToken(token);
    claim.ttl_millis = kTtl;
    claim.handed_by = AgentId(from);
    return claim;
  }
  void put(std::vector<const char*> keys, std::uint64_t fence = 0) {
    std::vector<Entry> entries;
    for (const char* key : keys)
      entries.push_back({Key(key), {}, PutOp{ContentType::kText, "v"}, {}});
    feed(Command(WriteCommand{RequestId(++commands), std::move(entries), {}, FenceToken(fence)}));
  }
  [[nodiscard]] std::uint64_t fence() const { return up<Submit>()->mutations.back().fence.value(); }

  // Within a second, in which all that is not answered is sent again.
  [[nodiscard]] bool gives_back(std::uint64_t token) {
    wait(1'000);
    return std::ranges::any_of(ups<ClaimRequest>(), [&](const ClaimRequest* one) {
      return one->verb == ClaimVerb::kRelease && one->token == FenceToken(token);
    });
  }
  // The coordinator is there, and answers nothing that was asked of claims.
  void wait_unanswered(int seconds) {
    for (int second = 0; second < seconds; ++second) {
      receive(HeartbeatAck{SessionId(1), 1, {}, {}});
      wait(1'000);
    }
  }

  std::int64_t ttl = kTtl;
  std::uint64_t commands = 0;
};

BOOST_AUTO_TEST_CASE(a_claim_is_asked_for_until_it_is_answered) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "plan/*");
  const ClaimRequest first = *bench.up<ClaimRequest>();
  BOOST_TEST((first.session == SessionId(1) && first.verb == ClaimVerb::kTake &&
              first.pattern == "plan/*" && first.ttl_millis == kTtl));
  bench.wait(999);
  BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
  bench.wait(1);
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST((bench.up<ClaimRequest>()->request == first.request));
  bench.answer(first, Code::kUnavailable);  // a full disk: not the last word
  BOOST_TEST((bench.told<ClaimDone>() == nullptr));
  bench.answer(first, Code::kCommitted, 7);
  BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
  BOOST_TEST((bench.told<ClaimDone>()->request == RequestId(1) &&
              bench.told<ClaimDone>()->result.token == FenceToken(7)));
  bench.answer(first, Code::kCommitted, 7);
  BOOST_TEST((bench.told<ClaimDone>() == nullptr));
}

BOOST_AUTO_TEST_CASE(a_repeated_request_asks_only_for_the_rest_of_its_wait) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k", 20'000);
  bench.wait_unanswered(3);
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST(bench.up<ClaimRequest>()->wait_millis == 17'000);
}

BOOST_AUTO_TEST_CASE(its_place_in_line_is_told_once_and_silence_ends_in_its_time) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k", 20'000);
  const ClaimRequest asked = *bench.up<ClaimRequest>();
  BOOST_TEST(asked.wait_millis == 20'000);
  bench.answer(asked, Code::kCommitted, 0, 0, Reason::kClaimed, 2);
  BOOST_REQUIRE((bench.told<ClaimWaits>() != nullptr));
  BOOST_TEST(bench.told<ClaimWaits>()->place == 2u);
  bench.answer(asked, Code::kCommitted, 0, 0, Reason::kClaimed, 1);
  BOOST_TEST((bench.told<ClaimWaits>() == nullptr));
  for (int second = 0; second < 29; ++second) {
    bench.wait(1'000);
    bench.receive(HeartbeatAck{SessionId(1), 1, {}, {}});
    BOOST_TEST((bench.told<ClaimDone>() == nullptr));
  }
  bench.wait(1'000);
  BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
  BOOST_TEST((bench.told<ClaimDone>()->result.code == Code::kTimeout));
  // Granted all the same: given back.
  bench.hear(
      BoundsBench::update(0, 1, {Holder::record("k", 1, bench.claim("k", 5, bench.self()))}));
  Holder wanted = bench;
  BOOST_TEST(bench.gives_back(5));
  // A new request waits for that release, which could otherwise end the new claim.
  const ClaimRequest release = *wanted.up<ClaimRequest>();
  wanted.ask(ClaimVerb::kTake, "k");
  BOOST_TEST((wanted.up<ClaimRequest>() == nullptr));
  wanted.answer(release, Code::kCommitted, 5, 1);
  BOOST_REQUIRE((wanted.up<ClaimRequest>() != nullptr));
  BOOST_TEST((wanted.up<ClaimRequest>()->verb == ClaimVerb::kTake));
}

BOOST_AUTO_TEST_CASE(a_request_waits_for_its_turn_and_its_answer_until_its_own_timeout) {
  Holder bench;
  for (const std::int64_t timeout : {25'000, 15'000}) {
    ClaimCommand command;
    command.request = RequestId(++bench.commands);
    command.pattern = "k";
    command.ttl_millis = kTtl;
    command.timeout = Millis{timeout};
    bench.feed(Command(std::move(command)));
  }
  std::vector<int> timed_out;
  for (int second = 1; second <= 30; ++second) {
    bench.wait_unanswered(1);
    if (const auto* done = bench.told<ClaimDone>(); done && done->result.code == Code::kTimeout)
      timed_out.push_back(second);
  }
  BOOST_TEST(timed_out == (std::vector{15, 25}), boost::test_tools::per_element());
}

BOOST_AUTO_TEST_CASE(what_its_record_grants_and_no_answer_does_is_given_back) {
  for (const bool task : {false, true}) {
    Holder bench;
    bench.ask(ClaimVerb::kTake, task ? "~task/*" : "k");
    const std::string pattern = task ? "~task/t" : "k";
    Claim granted = bench.claim(pattern, 5, bench.self());
    if (task) granted.asked = bench.up<ClaimRequest>()->request;
    bench.hear(BoundsBench::update(0, 1, {Holder::record(pattern, 1, granted)}));
    bench.wait_unanswered(10);
    BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
    BOOST_TEST((bench.told<ClaimDone>()->result.code == Code::kTimeout));
    BOOST_REQUIRE(bench.gives_back(5));
    BOOST_TEST(bench.up<ClaimRequest>()->keeps_checkpoint);
    BOOST_TEST(bench.up<ClaimRequest>()->pattern == pattern);
  }
}

BOOST_AUTO_TEST_CASE(a_second_request_is_sent_when_the_first_has_timed_out) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k");
  bench.wait_unanswered(5);
  bench.ask(ClaimVerb::kTake, "k");
  BOOST_TEST((bench.up<ClaimRequest>() == nullptr));
  bench.wait_unanswered(5);
  BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));  // the first one
  BOOST_REQUIRE((bench.up<ClaimRequest>() != nullptr));
  bench.answer(*bench.up<ClaimRequest>(), Code::kCommitted, 5);
  BOOST_TEST(bench.core.claims().held().contains("k"));
}

// Of a task its record names the asking that it was granted for, which may be given up by now.
BOOST_AUTO_TEST_CASE(what_was_granted_for_an_earlier_asking_is_kept_for_who_asks_by_name) {
  for (const bool by_name : {true, false}) {
    Holder bench;
    bench.ask(ClaimVerb::kTake, by_name ? "~task/t" : "~task/*");
    Claim granted = bench.claim("~task/t", 5, bench.self());
    granted.asked = RequestId(99);
    bench.hear(BoundsBench::update(0, 1, {Holder::record("~task/t", 1, granted)}));
    BOOST_TEST(bench.gives_back(5) == !by_name);
  }
}

BOOST_AUTO_TEST_CASE(a_task_that_it_got_while_it_gave_it_back_is_told_to_be_lost) {
  for (const bool ended_before : {false, true}) {
    Holder bench;
    bench.ask(ClaimVerb::kTake, "~task/*");
    ClaimRequest asked = *bench.up<ClaimRequest>();
    Claim granted = bench.claim("~task/t", 5, bench.self());
    granted.asked = RequestId(99);
    bench.hear(BoundsBench::update(0, 1, {Holder::record("~task/t", 1, granted)}));
    BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
    const ClaimRequest release = *bench.up<ClaimRequest>();
    BOOST_REQUIRE((release.verb == ClaimVerb::kRelease));
    asked.pattern = "~task/t";
    bench.answer(asked, Code::kCommitted, 5, 1);
    BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
    if (ended_before) {
      bench.answer(release, Code::kDenied, 0, 0, Reason::kStaleToken);
    } else {
      bench.answer(release, Code::kCommitted, 5, 2);
    }
    BOOST_REQUIRE((bench.told<ClaimLost>() != nullptr));
    BOOST_TEST((bench.told<ClaimLost>()->token == FenceToken(5)));
  }
}

// This agent stood still meanwhile: what it is told was so once.
BOOST_AUTO_TEST_CASE(an_answer_that_is_overtaken_is_asked_for_again) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k", 20'000);
  const ClaimRequest asked = *bench.up<ClaimRequest>();
  bench.answer(asked, Code::kTimeout);  // its place in line was lost, and there is time left
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST((bench.up<ClaimRequest>()->request == asked.request));
  bench.hear(
      BoundsBench::update(0, 3, {Holder::record("k", 3, bench.claim("k", 6, bench.self()))}));
  bench.answer(asked, Code::kCommitted, 5, 1);  // ended since, and it was granted anew
  BOOST_TEST((bench.told<ClaimDone>() == nullptr && bench.up<ClaimRequest>() != nullptr));
  bench.answer(asked, Code::kCommitted, 6, 3);
  BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
  BOOST_TEST((bench.told<ClaimDone>()->result.token == FenceToken(6)));
}

// The coordinator gives it for five seconds, until it is renewed the first time.
BOOST_AUTO_TEST_CASE(what_was_waited_for_is_renewed_at_once_and_believed_in_for_no_longer) {
  for (const bool renews : {true, false}) {
    Holder bench;
    bench.ask(ClaimVerb::kTake, "k", 60'000, renews);
    bench.answer(*bench.up<ClaimRequest>(), Code::kCommitted, 7);
    BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
    const ClaimRequest renewal = *bench.up<ClaimRequest>();
    BOOST_TEST((renewal.verb == ClaimVerb::kRenew && renewal.token == FenceToken(7)));
    Holder unheard = bench;
    unheard.wait(limits::kUnconfirmedClaimMillis);
    BOOST_TEST((unheard.told<ClaimLost>() != nullptr));
    bench.answer(renewal, Code::kCommitted, 7);
    bench.wait(limits::kUnconfirmedClaimMillis);
    BOOST_TEST((bench.told<ClaimLost>() == nullptr));
    BOOST_TEST((bench.up<ClaimRequest>() != nullptr) == renews);
  }
}

// The first was granted for a second, and the second may be lost: protocol.md, Safety K3.
BOOST_AUTO_TEST_CASE(the_time_of_a_claim_counts_from_the_first_asking_that_may_be_answered) {
  Holder bench;
  bench.ttl = 1'000;
  bench.ask(ClaimVerb::kTake, "k");
  const ClaimRequest asked = *bench.up<ClaimRequest>();
  bench.wait(1'000);
  Holder refused = bench;
  bench.wait(1);
  bench.answer(asked, Code::kCommitted, 7, 1);
  BOOST_TEST((bench.told<ClaimDone>() == nullptr));
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST((bench.up<ClaimRequest>()->request == asked.request));
  bench.answer(asked, Code::kCommitted, 7, 1);
  BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
  // Less than the whole time is left for all that is known, so it is renewed at once.
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST((bench.up<ClaimRequest>()->verb == ClaimVerb::kRenew));
  bench.wait(998);
  BOOST_TEST((bench.told<ClaimLost>() == nullptr));
  bench.wait(1);
  BOOST_TEST((bench.told<ClaimLost>() != nullptr));
  // An answer that grants nothing was to the first; the next one is not.
  refused.answer(asked, Code::kUnavailable);
  refused.answer(asked, Code::kCommitted, 7, 1);
  BOOST_TEST((refused.told<ClaimDone>() != nullptr && refused.up<ClaimRequest>() == nullptr));
}

// Its time was over by the own clock before the answer came.
BOOST_AUTO_TEST_CASE(what_was_given_away_is_not_taken_for_lost_afterwards) {
  for (const ClaimVerb verb : {ClaimVerb::kRelease, ClaimVerb::kHandover})
    for (const bool in_time : {true, false}) {
      Holder bench;
      bench.hold("k", 7, 1, false);
      bench.wait_unanswered(7);
      bench.ask(verb, "k");
      const ClaimRequest asked = *bench.up<ClaimRequest>();
      bench.wait_unanswered(2);
      BOOST_REQUIRE((bench.told<ClaimLost>() != nullptr));
      bench.put({"k"});
      BOOST_TEST((bench.up<Submit>() == nullptr));  // it waits for the answer
      if (in_time) {
        bench.answer(asked, Code::kCommitted, 7, 2);
      } else {
        bench.answer(asked, Code::kDenied, 0, 0, Reason::kStaleToken);
      }
      bench.put({"k"});
      BOOST_TEST(bench.fence() == (in_time || verb == ClaimVerb::kRelease ? 0u : 7u));
    }
}

BOOST_AUTO_TEST_CASE(a_claim_that_was_taken_since_covers_what_a_wider_one_had) {
  Holder bench;
  bench.hold("plan/*", 7, 1);
  bench.hear(BoundsBench::update(0, 2, {Holder::record("plan/*", 2, std::nullopt)}));
  BOOST_REQUIRE((bench.told<ClaimLost>() != nullptr));
  bench.hold("plan/a", 9, 3);
  bench.put({"plan/a"});
  BOOST_TEST(bench.fence() == 9u);
  bench.put({"plan/b"});
  BOOST_TEST(bench.fence() == 7u);  // to be refused, until the application knows
}

BOOST_AUTO_TEST_CASE(writes_of_claimed_keys_bring_the_token_by_themselves) {
  Holder bench;
  bench.hold("plan/*", 7);
  bench.put({"plan/a"});
  BOOST_TEST(bench.fence() == 7u);
  bench.put({"else"});
  BOOST_TEST(bench.fence() == 0u);
  bench.put({"plan/a", "else"});
  BOOST_TEST(bench.fence() == 7u);
  bench.put({"plan/a"}, 99);  // named by the application
  BOOST_TEST(bench.fence() == 99u);
  bench.hold("job", 8);
  bench.put({"plan/a", "job"});
  BOOST_REQUIRE((bench.told<CommandFailed>() != nullptr));
  BOOST_TEST(bench.told<CommandFailed>()->error.text.find("two claims") != std::string::npos);
  bench.refuse_writes();
  bench.ask(ClaimVerb::kRelease, "plan/*");
  BOOST_TEST((bench.up<ClaimRequest>()->verb == ClaimVerb::kRelease &&
              bench.up<ClaimRequest>()->token == FenceToken(7)));
  bench.answer(*bench.up<ClaimRequest>(), Code::kCommitted, 7);
  bench.put({"plan/a"});
  BOOST_TEST(bench.fence() == 0u);
}

BOOST_AUTO_TEST_CASE(what_is_held_is_renewed_at_a_third_of_its_time) {
  Holder bench;
  bench.hold("k", 7);
  bench.wait(kTtl / 3 - 1);
  BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
  bench.wait(1);
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  const ClaimRequest renewal = *bench.up<ClaimRequest>();
  BOOST_TEST((renewal.verb == ClaimVerb::kRenew && renewal.token == FenceToken(7)));
  bench.answer(renewal, Code::kCommitted, 7);
  BOOST_TEST((bench.told<ClaimDone>() == nullptr));  // nobody asked for it
  bench.wait(kTtl - kTtl / 3);
  BOOST_TEST((bench.told<ClaimLost>() == nullptr));
}

BOOST_AUTO_TEST_CASE(without_an_answer_it_is_lost_when_its_time_is_over_counted_from_the_asking) {
  Holder bench;
  bench.hold("k", 7);
  for (int i = 0; i < 8; ++i) {
    bench.wait(1'000);
    bench.receive(HeartbeatAck{SessionId(1), 1, {}, {}});
    BOOST_TEST((bench.told<ClaimLost>() == nullptr));
  }
  bench.wait(1'000);
  BOOST_REQUIRE((bench.told<ClaimLost>() != nullptr));
  BOOST_TEST(
      (bench.told<ClaimLost>()->pattern == "k" && bench.told<ClaimLost>()->token == FenceToken(7)));
  // What it writes of it is to be refused, until the application knows: it releases or takes it.
  bench.put({"k"});
  BOOST_TEST(bench.fence() == 7u);
  bench.refuse_writes();
  bench.ask(ClaimVerb::kRelease, "k");
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  bench.answer(*bench.up<ClaimRequest>(), Code::kDenied, 0, 0, Reason::kStaleToken);
  BOOST_TEST((bench.told<ClaimLost>() == nullptr));
  bench.put({"k"});
  BOOST_TEST(bench.fence() == 0u);
  // One that is not renewed, too.
  Holder brief;
  brief.hold("k", 7, 0, false);
  brief.wait(kTtl - 1);
  BOOST_TEST((brief.up<ClaimRequest>() == nullptr && brief.told<ClaimLost>() == nullptr));
  brief.wait(1);
  BOOST_TEST((brief.told<ClaimLost>() != nullptr));
}

BOOST_AUTO_TEST_CASE(that_it_is_lost_is_learned_from_an_answer_and_from_its_record) {
  Holder bench;
  bench.hold("k", 7);
  bench.wait(kTtl / 3);
  bench.answer(*bench.up<ClaimRequest>(), Code::kDenied, 0, 0, Reason::kStaleToken);
  BOOST_TEST((bench.told<ClaimLost>() != nullptr));

  Holder other;
  other.hold("k", 7, 5);
  // Records of before it was held say nothing; its own are no news.
  other.hear(BoundsBench::update(0, 4, {Holder::record("k", 4, std::nullopt)}));
  BOOST_TEST((other.told<ClaimLost>() == nullptr));
  other.hear(
      BoundsBench::update(4, 6, {Holder::record("k", 6, other.claim("k", 7, other.self()))}));
  BOOST_TEST((other.told<ClaimLost>() == nullptr));
  other.hear(BoundsBench::update(
      6, 7, {Holder::record("k", 7, other.claim("k", 9, {AgentId("b"), Incarnation(3)}))}));
  BOOST_REQUIRE((other.told<ClaimLost>() != nullptr));
  BOOST_TEST(other.told<ClaimLost>()->text.find("b holds it") != std::string::npos);
}

BOOST_AUTO_TEST_CASE(what_it_gives_away_itself_is_not_lost) {
  Holder bench;
  bench.hold("k", 7, 1);
  bench.ask(ClaimVerb::kRelease, "k");
  const ClaimRequest release = *bench.up<ClaimRequest>();
  bench.hear(BoundsBench::update(0, 2, {Holder::record("k", 2, std::nullopt)}));
  // Its record answers too, and the answer says nothing new then.
  BOOST_TEST((bench.told<ClaimLost>() == nullptr && bench.told<ClaimDone>() != nullptr));
  BOOST_TEST((bench.told<ClaimDone>()->result.code == Code::kCommitted));
  bench.answer(release, Code::kCommitted, 7);
  BOOST_TEST((bench.told<ClaimDone>() == nullptr && bench.told<ClaimLost>() == nullptr));
  bench.ask(ClaimVerb::kRelease, "k");
  BOOST_TEST((bench.told<CommandFailed>() != nullptr));  // not held any more
  // A handover that is refused leaves it where it is.
  bench.hold("k", 8, 3);
  bench.ask(ClaimVerb::kHandover, "k");
  bench.answer(*bench.up<ClaimRequest>(), Code::kNotFound);
  bench.put({"k"});
  BOOST_TEST(bench.fence() == 8u);
}

BOOST_AUTO_TEST_CASE(a_handover_is_answered_by_its_record_too) {
  for (const bool reached : {true, false}) {
    Holder bench;
    bench.hold("k", 7, 1);
    bench.ask(ClaimVerb::kHandover, "k");
    std::optional<Claim> now;
    if (reached) now = bench.claim("k", 8, {AgentId("b"), Incarnation(3)}, "a");
    bench.hear(BoundsBench::update(0, 2, {Holder::record("k", 2, now)}));
    BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
    const ClaimResult& result = bench.told<ClaimDone>()->result;
    BOOST_TEST((result.code == (reached ? Code::kCommitted : Code::kDenied)));
    BOOST_TEST(result.token.value() == (reached ? 8u : 7u));
  }
}

BOOST_AUTO_TEST_CASE(a_refused_handover_does_not_hide_that_it_is_released) {
  Holder bench;
  bench.hold("k", 7, 1);
  bench.ask(ClaimVerb::kHandover, "k");
  const ClaimRequest handover = *bench.up<ClaimRequest>();
  bench.ask(ClaimVerb::kRelease, "k");
  bench.answer(handover, Code::kNotFound);
  bench.hear(BoundsBench::update(0, 2, {Holder::record("k", 2, std::nullopt)}));
  BOOST_TEST((bench.told<ClaimDone>() != nullptr && bench.told<ClaimLost>() == nullptr));
}

// A release without an answer may have come all the same: the end is told as a loss then, unless it
// is released once more.
BOOST_AUTO_TEST_CASE(what_ends_after_an_unanswered_release_is_lost_unless_another_is_under_way) {
  for (const bool again : {false, true}) {
    Holder bench;
    bench.ttl = 60'000;
    bench.hold("k", 7, 1);
    bench.ask(ClaimVerb::kRelease, "k");
    bench.wait_unanswered(5);
    if (again) bench.ask(ClaimVerb::kRelease, "k");
    bench.wait_unanswered(5);
    BOOST_REQUIRE((bench.told<ClaimDone>() != nullptr));
    BOOST_TEST((bench.told<ClaimDone>()->result.code == Code::kTimeout));
    bench.hear(BoundsBench::update(0, 2, {Holder::record("k", 2, std::nullopt)}));
    BOOST_TEST((bench.told<ClaimDone>() != nullptr) == again);
    BOOST_TEST((bench.told<ClaimLost>() == nullptr) == again);
  }
}

// It was dead when it was put back, or gone when it was added anew, so nobody held it.
BOOST_AUTO_TEST_CASE(a_task_is_lost_at_its_deadline_without_word_from_the_coordinator) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "~task/t");
  ClaimResult grant;
  grant.session = SessionId(1);
  grant.request = bench.up<ClaimRequest>()->request;
  grant.pattern = "~task/t";
  grant.token = FenceToken(7);
  grant.ttl_millis = kTtl;
  grant.task = Register{
      ContentType::kJson,
      R"({"title":"t","deadline_ms":2000,"by":"a","added_at":1,"added":1,"state":"open"})"};
  bench.receive(std::move(grant));
  bench.wait(1'999);
  BOOST_TEST((bench.told<ClaimLost>() == nullptr));
  bench.wait(1);
  BOOST_REQUIRE((bench.told<ClaimLost>() != nullptr));
  BOOST_TEST(to_text(claim_end_cause(bench.told<ClaimLost>()->text)) == "deadline");
}

BOOST_AUTO_TEST_CASE(a_task_that_was_put_back_under_the_old_token_is_told_to_be_lost) {
  Holder bench;
  bench.hold("~task/t", 7, 5);
  const auto put_back = [&](const char* document) {
    bench.feed(Command(WriteCommand{RequestId(++bench.commands),
                                    {{Key("~task/t"), {}, PutOp{ContentType::kJson, document}, {}}},
                                    {},
                                    FenceToken(7)}));
    const Mutation sent = bench.up<Submit>()->mutations.back();
    MutationResult result{sent.incarnation, sent.seq, {}};
    result.outcome.code = Code::kCommitted;
    result.outcome.changed = true;
    result.outcome.revision = Revision(9);
    bench.reach(9);
    bench.receive(SubmitResult{SessionId(1), Holder::kEpoch, {result}});
    return bench.told<ClaimLost>() != nullptr;
  };
  BOOST_TEST(put_back(R"({"state":"open"})"));
  // A report that it is done ends the claim as it was meant to.
  bench.hold("~task/t", 7, 5);
  BOOST_TEST(!put_back(R"({"state":"done"})"));
  // Who adds a task names no state.
  bench.hold("~task/t", 7, 5);
  BOOST_TEST(put_back(R"({"title":"dig"})"));
}

BOOST_AUTO_TEST_CASE(a_task_that_an_own_earlier_write_put_back_is_told_to_be_lost) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "~task/t", 60'000);
  const ClaimRequest asked = *bench.up<ClaimRequest>();
  bench.answer(asked, Code::kCommitted, 0, 0, Reason::kClaimed, 1);
  bench.put({"~task/t"});  // not held yet: without a token
  const Mutation earlier = bench.up<Submit>()->mutations.at(0);
  bench.answer(asked, Code::kCommitted, 7, 5);
  MutationResult result{earlier.incarnation, earlier.seq, {}};
  result.outcome.code = Code::kCommitted;
  result.outcome.changed = true;
  result.outcome.revision = Revision(9);
  bench.receive(SubmitResult{SessionId(1), Holder::kEpoch, {result}});
  BOOST_REQUIRE((bench.told<WriteSettled>() != nullptr && bench.told<ClaimLost>() != nullptr));
  BOOST_TEST(bench.told<ClaimLost>()->token.value() == 7u);
}

BOOST_AUTO_TEST_CASE(what_is_handed_over_to_it_is_told_and_renewed) {
  Holder bench;
  bench.hear(BoundsBench::update(
      0, 1, {Holder::record("k", 1, bench.claim("k", 9, bench.self(), "b"), "half")}));
  BOOST_REQUIRE((bench.told<ClaimGained>() != nullptr));
  const ClaimGained gained = *bench.told<ClaimGained>();
  BOOST_TEST((gained.token == FenceToken(9) && gained.from == AgentId("b")));
  BOOST_TEST(gained.checkpoint->bytes == "half");
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST((bench.up<ClaimRequest>()->verb == ClaimVerb::kRenew));
  bench.put({"k"});
  BOOST_TEST(bench.fence() == 9u);
  // To another process of this agent it is nothing.
  Holder other;
  other.hear(BoundsBench::update(
      0, 1, {Holder::record("k", 1, other.claim("k", 9, {AgentId("a"), Incarnation(1)}, "b"))}));
  BOOST_TEST((other.told<ClaimGained>() == nullptr && other.up<ClaimRequest>() == nullptr));
}

BOOST_AUTO_TEST_CASE(a_late_write_under_an_earlier_token_is_hidden_from_the_holder) {
  Holder bench;
  bench.hold("k", 9);
  bench.put({"k"}, 7);
  BOOST_TEST(bench.view("k") == "(absent)");
  bench.put({"k"}, 9);
  BOOST_TEST(bench.view("k") == "v");
}

BOOST_AUTO_TEST_CASE(a_grant_hides_a_write_behind_it_that_has_an_earlier_token) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k");
  const ClaimRequest asked = *bench.up<ClaimRequest>();
  bench.put({"k"}, 7);
  bench.answer(asked, Code::kCommitted, 9);
  BOOST_REQUIRE(bench.told<ClaimDone>() != nullptr);
  BOOST_TEST(bench.view("k") == "(absent)");
}

BOOST_AUTO_TEST_CASE(a_handover_hides_the_writes_to_its_keys_that_have_an_earlier_token) {
  Holder bench;
  bench.put({"k"}, 7);
  bench.put({"other"}, 8);
  bench.hear(
      Holder::update(0, 1, {Holder::record("k", 1, bench.claim("k", 9, bench.self(), "b"))}));
  BOOST_REQUIRE(bench.told<ClaimGained>() != nullptr);
  BOOST_TEST(bench.view("k") == "(absent)");
  BOOST_TEST(bench.view("other") == "v");
}

BOOST_AUTO_TEST_CASE(a_new_claim_on_a_tree_hides_a_node_written_under_an_earlier_token) {
  for (const bool handed_over : {false, true}) {
    Holder bench;
    const auto run = [&](auto action) {
      const auto call = std::make_shared<const tree::Call>(tree::Call{"t", std::move(action)});
      bench.feed(
          Command(TreeCommand{RequestId(++bench.commands), call, call->is_edit(), FenceToken(7)}));
    };
    const auto nodes = [&] {
      run(tree::Listing{});
      BOOST_REQUIRE(bench.told<TreeDelivery>() != nullptr);
      return bench.told<TreeDelivery>()->answer->nodes.size();
    };
    const std::string pattern = "~tree/t/*";
    bench.ask(ClaimVerb::kTake, handed_over ? "other" : pattern);
    const ClaimRequest asked = *bench.up<ClaimRequest>();
    run(tree::NewNode{"n", {}, "text"});
    BOOST_TEST(nodes() == 1U);
    const Claim claim = bench.claim(pattern, 9, bench.self(), "b");
    if (handed_over)
      bench.hear(Holder::update(0, 1, {Holder::record(pattern, 1, claim)}));
    else
      bench.answer(asked, Code::kCommitted, 9);
    BOOST_TEST(nodes() == 0U);
  }
}

BOOST_AUTO_TEST_CASE(a_handover_in_the_first_state_is_reported_although_that_state_is_not) {
  AgentOptions options = Holder::options();
  options.start_from_head = true;
  const Holder same;  // the same seed gives the same incarnation
  BoundsBench bench({}, options);
  bench.attach(1, {Holder::record("k", 1, same.claim("k", 9, same.self(), "b"))});
  BOOST_REQUIRE(bench.told<StateChanged>() != nullptr);
  BOOST_TEST(bench.told<StateChanged>()->changes.empty());
  BOOST_REQUIRE(bench.told<ClaimGained>() != nullptr);
  BOOST_TEST(bench.told<ClaimGained>()->token.value() == 9u);
}

BOOST_AUTO_TEST_CASE(what_was_asked_is_asked_anew_when_the_link_is_back) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k", 60'000);
  const RequestId number = bench.up<ClaimRequest>()->request;
  bench.receive(NoSession{SessionId(1)});
  bench.wait(5'000);
  BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
  bench.receive(bench.welcome_to(2, 0));
  bench.receive(Attached{SessionId(2), Revision(), {}});
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST((bench.up<ClaimRequest>()->request == number &&
              bench.up<ClaimRequest>()->session == SessionId(2)));
}

BOOST_AUTO_TEST_CASE(
    a_withdrawn_take_ends_and_its_late_grant_is_returned_and_keeps_the_checkpoint) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k", 60'000);
  const RequestId number = bench.up<ClaimRequest>()->request;
  bench.feed(Command(WithdrawCommand{RequestId(bench.commands)}));
  BOOST_REQUIRE(bench.up<Withdraw>() != nullptr);
  BOOST_TEST((bench.up<Withdraw>()->request == number));
  BOOST_TEST((bench.told<CommandFailed>()->error.code == Code::kTimeout));
  bench.hear(
      bench.update(0, 1, {Holder::record("k", 1, bench.claim("k", 5, bench.self()), "half")}));
  const ClaimRequest* release = bench.up<ClaimRequest>();
  BOOST_REQUIRE(release != nullptr);
  BOOST_TEST((release->verb == ClaimVerb::kRelease && release->keeps_checkpoint));
  BOOST_TEST(!release->checkpoint);
}

BOOST_AUTO_TEST_CASE(the_place_of_a_cancelled_task_is_renewed_on_request_until_it_is_released) {
  for (const bool keeps_place : {false, true}) {
    Holder bench;
    ClaimCommand take;
    take.request = RequestId(++bench.commands);
    take.pattern = "~task/t";
    take.ttl_millis = kTtl;
    take.keeps_place = keeps_place;
    bench.feed(Command(take));
    bench.answer(*bench.up<ClaimRequest>(), Code::kCommitted, 5);
    ClaimResult notice;
    notice.session = SessionId(1);
    notice.pattern = "~task/t";
    notice.token = FenceToken(5);
    notice.text = kTaskCancelled;
    bench.receive(notice);
    BOOST_REQUIRE(bench.told<ClaimLost>() != nullptr);
    bench.wait(kTtl / 3);
    BOOST_TEST((bench.up<ClaimRequest>() != nullptr) == keeps_place);
    bench.ask(ClaimVerb::kRelease, "~task/t");
    BOOST_TEST((bench.up<ClaimRequest>()->verb == ClaimVerb::kRelease));
    bench.answer(*bench.up<ClaimRequest>(), Code::kCommitted, 5);
    bench.wait(kTtl / 3);
    BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
  }
}

// Has sent a report that is not answered, and asked for the next task.
struct Reporter : Holder {
  explicit Reporter(const std::string& wanted = "~task/*") {
    hold("~task/t", 5);
    put({"~task/t"});
    ask(ClaimVerb::kTake, wanted);
    BOOST_REQUIRE(up<ClaimRequest>() != nullptr);
    take = *up<ClaimRequest>();
  }
  ClaimRequest take;
};

BOOST_AUTO_TEST_CASE(a_request_for_the_next_task_is_chained_to_an_unanswered_report) {
  Reporter bench;
  BOOST_TEST((bench.take.after == OwnThrough{bench.core.outbox().incarnation(), Seq(1)}));
  bench.refuse_writes();
  BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
  bench.take.pattern = "~task/next";
  bench.answer(bench.take, Code::kCommitted, 6);
  BOOST_REQUIRE(bench.told<ClaimDone>() != nullptr);
  BOOST_TEST(bench.told<ClaimDone>()->result.pattern == "~task/next");
}

BOOST_AUTO_TEST_CASE(a_request_is_chained_even_if_its_glob_excludes_the_reported_task) {
  Reporter bench("~task/next-*");
  BOOST_TEST((bench.take.after == OwnThrough{bench.core.outbox().incarnation(), Seq(1)}));
}

BOOST_AUTO_TEST_CASE(a_request_for_one_task_waits_for_reports_but_not_for_other_new_tasks) {
  Holder bench;
  bench.hold("~task/t", 5);
  bench.put({"~task/new"});
  bench.ask(ClaimVerb::kTake, "~task/other");
  BOOST_TEST(bench.up<ClaimRequest>() != nullptr);
  bench.put({"~task/t"});
  bench.ask(ClaimVerb::kTake, "~task/next");
  BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
  bench.refuse_writes();
  BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
  BOOST_TEST(bench.up<ClaimRequest>()->pattern == "~task/next");
}

BOOST_AUTO_TEST_CASE(a_request_for_a_task_waits_for_the_release_of_another) {
  for (const char* wanted : {"~task/next", "~task/next-*"}) {
    Holder bench;
    bench.hold("~task/t", 5);
    bench.ask(ClaimVerb::kRelease, "~task/t");
    const ClaimRequest release = *bench.up<ClaimRequest>();
    bench.ask(ClaimVerb::kTake, wanted);
    BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
    bench.answer(release, Code::kCommitted, 5);
    BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
    BOOST_TEST(bench.up<ClaimRequest>()->pattern == wanted);
  }
}

BOOST_AUTO_TEST_CASE(a_premature_chained_request_is_repeated_as_soon_as_the_report_is_answered) {
  for (const Code code : {Code::kGap, Code::kCommitted}) {
    Reporter bench;
    bench.take.pattern = "~task/t";
    bench.answer(bench.take, code, 6);
    BOOST_TEST(bench.told<ClaimDone>() == nullptr);
    BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
    bench.refuse_writes();
    BOOST_REQUIRE(bench.up<ClaimRequest>() != nullptr);
    BOOST_TEST((bench.up<ClaimRequest>()->request == bench.take.request));
    BOOST_TEST((bench.up<ClaimRequest>()->after == OwnThrough{}));
  }
}

BOOST_AUTO_TEST_CASE(a_chained_request_has_its_whole_time_after_a_slow_report) {
  Reporter bench;
  bench.answer(bench.take, Code::kGap);
  bench.wait(7'000);
  bench.refuse_writes();
  bench.wait(4'000);
  BOOST_TEST(!bench.core.claims().idle());
}

BOOST_AUTO_TEST_CASE(a_request_for_a_task_waits_for_other_writes) {
  Holder bench;
  bench.hold("~task/t", 5);
  bench.put({"plain"});
  bench.put({"~task/t"});
  bench.ask(ClaimVerb::kTake, "~task/*");
  BOOST_TEST(bench.up<ClaimRequest>() == nullptr);
  bench.refuse_writes();
  BOOST_TEST(bench.up<ClaimRequest>() != nullptr);
}

BOOST_AUTO_TEST_CASE(what_can_be_seen_to_be_wrong_is_refused_at_once) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "*");
  BOOST_TEST((bench.told<CommandFailed>()->error.code == Code::kRejected));
  bench.ask(ClaimVerb::kRenew, "k");
  BOOST_TEST(bench.told<CommandFailed>()->error.text.find("take it first") != std::string::npos);
  bench.ask(ClaimVerb::kTake, "k");
  bench.feed(Command(LeaveCommand{}));
  BOOST_TEST((bench.told<CommandFailed>()->error.code == Code::kUnavailable));
  bench.ask(ClaimVerb::kTake, "k");
  BOOST_TEST((bench.told<CommandFailed>()->error.code == Code::kUnavailable));
}

BOOST_AUTO_TEST_CASE(a_late_grant_is_released_without_its_record) {
  Holder bench;
  bench.ask(ClaimVerb::kTake, "k");
  const ClaimRequest take = *bench.up<ClaimRequest>();
  bench.wait_unanswered(60);
  bench.answer(take, Code::kCommitted, 7, 1);
  BOOST_TEST(bench.gives_back(7));
}

BOOST_AUTO_TEST_CASE(a_repeated_notice_of_a_handover_counts_once) {
  Holder bench;
  ClaimResult notice;
  notice.session = SessionId(1);
  notice.pattern = "~claim/k";
  notice.text = "b";
  notice.token = FenceToken(7);
  notice.ttl_millis = kTtl;
  bench.receive(notice);
  BOOST_REQUIRE(bench.told<ClaimGained>() != nullptr);
  bench.ask(ClaimVerb::kRelease, "k");
  bench.answer(*bench.up<ClaimRequest>(), Code::kCommitted, 7);
  bench.receive(notice);
  BOOST_TEST(bench.told<ClaimGained>() == nullptr);
}

BOOST_AUTO_TEST_CASE(a_worker_in_line_repeats_only_what_was_lost) {
  Holder worker;
  worker.ask(ClaimVerb::kTake, "~task/*", 60'000);
  const ClaimRequest take = *worker.up<ClaimRequest>();
  worker.answer(take, Code::kCommitted, 0, 0, Reason::kNone, 1);
  worker.wait(2'000);
  BOOST_TEST(worker.up<ClaimRequest>() == nullptr);
  HeartbeatAck ack;
  ack.session = SessionId(1);
  ack.waiting = {take.request};
  worker.receive(ack);
  BOOST_TEST(worker.up<ClaimRequest>() == nullptr);
  ack.waiting.clear();
  worker.receive(ack);
  BOOST_TEST(worker.up<ClaimRequest>() != nullptr);
}

BOOST_AUTO_TEST_CASE(a_lost_withdrawal_is_repeated_while_the_request_is_in_line) {
  Holder worker;
  worker.ask(ClaimVerb::kTake, "~task/*", 60'000);
  const ClaimRequest take = *worker.up<ClaimRequest>();
  worker.answer(take, Code::kCommitted, 0, 0, Reason::kNone, 1);
  worker.feed(Command(WithdrawCommand{RequestId(worker.commands)}));
  HeartbeatAck ack;
  ack.session = SessionId(1);
  ack.waiting = {take.request};
  worker.receive(ack);
  BOOST_REQUIRE(worker.up<Withdraw>() != nullptr);
  BOOST_TEST((worker.up<Withdraw>()->request == take.request));
  ack.waiting.clear();
  worker.receive(ack);
  BOOST_TEST(worker.up<Withdraw>() == nullptr);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
