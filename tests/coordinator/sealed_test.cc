// Policies that take sealed values only: what the coordinator, which can't open them, refuses.

#include "protocol/values/sealed.h"

#include <boost/test/unit_test.hpp>

#include "protocol/messages/ephemeral.h"
#include "tests/coordinator/bench_of_core.h"

namespace waggle::sealed_test {
namespace {

const std::array<std::uint8_t, 32> kSecret{1, 2, 3};

Register sealed_at(const char* key, const char* text) {
  return SealingKey(kSecret).seal(SwarmId("s"), Key(key), {ContentType::kText, text}).value();
}

struct SealedBench : CoreBench {
  SealedBench() : CoreBench(options()) {}
  static CoordinatorOptions options() {
    CoordinatorOptions options = CoreBench::defaults();
    Policy policy;
    policy.prefix = "sealed/";
    policy.sealed = true;
    BOOST_REQUIRE(options.policies.add(policy));
    policy.prefix = "here/";
    policy.ephemeral = true;
    BOOST_REQUIRE(options.policies.add(policy));
    return options;
  }
  Outcome write(const Welcome& welcome, const char* key, Op op, Expect expect = {}) {
    const std::uint64_t head =
        core.swarm(SwarmId("s")) ? core.swarm(SwarmId("s"))->head().value() : 0;
    Mutation mutation = put(++seq, key, "", welcome, head);
    mutation.entries[0].op = std::move(op);
    mutation.entries[0].expect = expect;
    return submit("a", welcome, {mutation})[0].outcome;
  }
  static Op put_of(Register value) { return PutOp{value.content, std::move(value.bytes)}; }
  std::uint64_t seq = 0;
};

BOOST_AUTO_TEST_CASE(a_policy_takes_sealed_registers_and_nothing_else) {
  SealedBench bench;
  const Welcome welcome = bench.join("a");
  const auto refused = [&](Op op) {
    const Outcome outcome = bench.write(welcome, "sealed/x", std::move(op));
    return outcome.code == Code::kDenied && outcome.reason == Reason::kNotSealed &&
           outcome.text.find("--group-key") != std::string::npos;
  };
  BOOST_TEST(refused(PutOp{ContentType::kText, "plain"}));
  BOOST_TEST(refused(IncrOp{1}));
  BOOST_TEST(refused(SetAddOp{{"e"}}));
  PutOp beside{ContentType::kSealed, sealed_at("sealed/x", "1").bytes, ValueType::kMultiRegister};
  BOOST_TEST(refused(beside));
  const Register value = sealed_at("sealed/x", "1");
  BOOST_TEST((bench.write(welcome, "sealed/x", bench.put_of(value)).code == Code::kCommitted));
  BOOST_TEST((*register_of(bench.core.swarm(SwarmId("s"))->find(Key("sealed/x")).get()) == value));
  // A change that comes to what stands is no commit: nothing random is in it.
  const Op again = bench.put_of(sealed_at("sealed/x", "1"));
  BOOST_TEST(!bench.write(welcome, "sealed/x", again, ExpectUnchanged{}).changed);
  BOOST_TEST((bench.write(welcome, "sealed/x", DeleteOp{}).code == Code::kCommitted));
  // A group is judged whole.
  Mutation group = bench.put(++bench.seq, "other", "plain", welcome);
  group.entries.push_back({Key("sealed/y"), {}, PutOp{ContentType::kText, "plain"}, {}});
  BOOST_TEST((bench.submit("a", welcome, {group})[0].outcome.reason == Reason::kNotSealed));
  BOOST_TEST((bench.core.swarm(SwarmId("s"))->find(Key("other")) == nullptr));
}

BOOST_AUTO_TEST_CASE(bytes_that_no_group_key_made_are_no_sealed_value) {
  SealedBench bench;
  const Welcome welcome = bench.join("a");
  const Outcome outcome =
      bench.write(welcome, "anywhere", PutOp{ContentType::kSealed, std::string(100, 'x')});
  BOOST_TEST((outcome.code == Code::kRejected));
  BOOST_TEST((outcome.reason == Reason::kInvalid));
}

BOOST_AUTO_TEST_CASE(proposals_and_tasks_are_no_back_door) {
  SealedBench bench;
  const Welcome welcome = bench.join("a");
  const Op proposal =
      PutOp{ContentType::kJson, R"({"title":"t","writes":[{"key":"sealed/x","value":1}]})"};
  const Outcome proposed = bench.write(welcome, "~proposal/p", proposal);
  const auto refused = [](const Outcome& outcome) {
    return outcome.code == Code::kDenied && outcome.reason == Reason::kNotSealed &&
           outcome.text.find("--group-key") != std::string::npos;
  };
  BOOST_TEST(refused(proposed), proposed.text);
  const Op option = PutOp{ContentType::kJson, R"({"title":"t","options":["a",{"name":"b",
      "writes":[{"key":"sealed/x","value":1}]}]})"};
  BOOST_TEST(refused(bench.write(welcome, "~proposal/q", option)));
  const Op task = PutOp{ContentType::kJson, R"({"title":"t"})"};
  BOOST_REQUIRE((bench.write(welcome, "~task/t", task).code == Code::kCommitted));
  bench.receive("a", CoreBench::takes(welcome, "~task/t"));
  bench.close();
  BOOST_REQUIRE(bench.to<ClaimResult>("a") != nullptr);
  Mutation done = bench.put(++bench.seq, "~task/t",
                            R"({"state":"done","writes":[{"key":"sealed/x","value":1}]})", welcome);
  done.fence = bench.to<ClaimResult>("a")->token;
  BOOST_TEST(refused(bench.submit("a", welcome, {done})[0].outcome));
}

BOOST_AUTO_TEST_CASE(an_ephemeral_key_may_be_sealed_too) {
  SealedBench bench;
  const Welcome welcome = bench.join("a");
  const auto reason_of = [&](std::uint64_t number, Register value) {
    EphemeralEntry entry;
    entry.key = Key("here/a");
    entry.value = std::move(value);
    bench.receive("a", EphemeralWrite{welcome.session, number, {entry}});
    bench.close();
    const EphemeralResult& result = *bench.to<EphemeralResult>("a");
    return result.refused.empty() ? Reason::kNone : result.refused.front().reason;
  };
  BOOST_TEST((reason_of(1, {ContentType::kText, "plain"}) == Reason::kNotSealed));
  BOOST_TEST((reason_of(2, {ContentType::kSealed, "plain"}) == Reason::kInvalid));
  BOOST_TEST((reason_of(3, sealed_at("here/a", "1")) == Reason::kNone));
}

BOOST_AUTO_TEST_CASE(a_policy_that_would_have_to_read_is_refused) {
  const auto refused = [](const auto& set) {
    Policies policies;
    Policy policy;
    policy.prefix = "sealed/";
    policy.sealed = true;
    set(policy);
    const Status added = policies.add(policy);
    return !added && added.error().text.find("cannot merge") != std::string::npos;
  };
  BOOST_TEST(refused([](Policy& p) { p.strategy = Strategy::kMerge; }));
  BOOST_TEST(refused([](Policy& p) { p.at_last = Strategy::kMerge; }));
  BOOST_TEST(refused([](Policy& p) { p.type = ValueType::kCounter; }));
  BOOST_TEST(refused([](Policy& p) { p.vote_permille = 660; }));
  for (const Strategy strategy : {Strategy::kLww, Strategy::kFww, Strategy::kKeep,
                                  Strategy::kManual, Strategy::kQuorum, Strategy::kVector})
    BOOST_TEST(!refused([&](Policy& p) { p.strategy = strategy; }), to_text(strategy));
}

}  // namespace
}  // namespace waggle::sealed_test
