// Large merges, validations and deltas run as jobs. Only the writes that must follow them wait.

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>

#include "coordinator/limits.h"
#include "crdt/stub.h"
#include "crdt/value_delta.h"
#include "protocol/messages/admin.h"
#include "protocol/values/detached.h"
#include "protocol/writes/packed_mutations.h"
#include "tests/coordinator/bench_of_rounds.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(write_jobs)

constexpr std::size_t kInlineBytes = 200;

// A text that is too large to merge or validate inline.
std::string large(const std::string& beginning) {
  return beginning + std::string(kInlineBytes, '.');
}

Entry text(const std::string& key, std::string value) {
  return {Key(key), {}, PutOp{ContentType::kText, std::move(value)}, {}};
}

// "m/" merges by character, "v/" refuses a text that begins with "bad", "mv/" does both, "mc/"
// falls back to a custom merger, and "s/" takes sets of up to two elements.
class JobBench : public RoundBench {
 public:
  JobBench() : RoundBench({"a", "b", "c"}, options()) {}

  static CoordinatorOptions options() {
    CoordinatorOptions options = defaults();
    options.has_worker = true;
    options.inline_work_bytes = kInlineBytes;
    const auto add = [&](const char* prefix, Strategy strategy, const char* schema) {
      Policy policy;
      policy.prefix = prefix;
      policy.strategy = strategy;
      if (strategy == Strategy::kMerge) policy.merging.unit = TextUnit::kCharacter;
      if (schema != nullptr) policy.schema = JsonSchema::compile(schema).value();
      if (policy.prefix == "mc/") {
        policy.otherwise = Strategy::kCustom;
        policy.merger = "greatest";
      }
      BOOST_REQUIRE(options.policies.add(policy).has_value());
    };
    const auto greatest = [](std::string_view a, std::string_view b) -> Result<std::string> {
      return std::string(std::max(a, b));
    };
    BOOST_REQUIRE(options.policies.add_merger("greatest", greatest, {"x", "y"}).has_value());
    const char* const not_bad = R"({"not":{"pattern":"^bad"}})";
    add("m/", Strategy::kMerge, nullptr);
    add("mc/", Strategy::kMerge, nullptr);
    add("mv/", Strategy::kMerge, not_bad);
    add("v/", Strategy::kLww, not_bad);
    add("s/", Strategy::kLww, R"({"not":{"minItems":3}})");
    return options;
  }

  Mutation mutation(const std::string& agent, std::vector<Entry> entries, std::uint64_t seen) {
    Mutation made = put(++seqs_[agent], "k", {}, welcomes.at(agent), seen);
    made.entries = std::move(entries);
    return made;
  }
  void send(const std::string& agent, const std::vector<Mutation>& mutations) {
    const Welcome& welcome = welcomes.at(agent);
    Submit submit{welcome.session, welcome.epoch, {}, {}};
    submit.packed = pack_mutations(mutations);
    receive(agent, std::move(submit));
    collect();
  }
  void write(const std::string& agent, Entry entry) { write(agent, std::move(entry), head()); }
  void write(const std::string& agent, Entry entry, std::uint64_t seen) {
    send(agent, {mutation(agent, {std::move(entry)}, seen)});
  }
  // Commits both texts, and returns the revision of the first.
  std::uint64_t write_two_versions(const std::string& key, const char* first, const char* second) {
    write("a", text(key, large(first)));
    finish_all();
    const std::uint64_t base = head();
    write("a", text(key, large(second)));
    finish_all();
    (void)answers();
    return base;
  }

  // Runs a round up to its first job. "b" and "c" offer these texts, based on that version.
  void offer(const char* key, const char* of_b, const char* of_c, std::uint64_t base = 0) {
    const RoundId round = ask("a", 1, {key});
    say("a", round);
    for (const auto& [agent, beginning] : {std::pair("b", of_b), std::pair("c", of_c)}) {
      Answer one = offers(key, large(beginning).c_str(), 900);
      one.offer.based_on = Revision(base);
      say(agent, round, {one});
    }
    collect();
  }

  void finish_job() {
    BOOST_REQUIRE(jobs.size() == 1U);
    const JobPtr job = std::move(jobs.front());
    jobs.pop_front();
    job->run();
    feed(JobDone{job});
    collect();
  }
  // Returns how many jobs ran.
  std::size_t finish_all() {
    std::size_t count = 0;
    for (; !jobs.empty(); ++count) finish_job();
    return count;
  }
  // Since the last call, as in "a1 committed, b2 rejected".
  std::string answers() { return std::exchange(answers_, {}); }

  std::deque<JobPtr> jobs;
  Outcome outcome;  // the last one

  void collect() {
    close();
    jobs.insert(jobs.end(), last.jobs.begin(), last.jobs.end());
    for (const auto& [agent, welcome] : welcomes) {
      const auto* reply = to<SubmitResult>(agent);
      if (reply == nullptr) continue;
      for (const MutationResult& result : reply->results) {
        outcome = result.outcome;
        for (std::uint64_t i = 0; i <= result.followers; ++i)
          answers_ += fmt::format("{}{}{} {}", answers_.empty() ? "" : ", ", agent,
                                  result.seq.value() + i, to_text(outcome.code));
      }
    }
  }

 private:
  std::map<std::string, std::uint64_t> seqs_;
  std::string answers_;
};

BOOST_FIXTURE_TEST_CASE(small_values_need_no_job, JobBench) {
  write("a", text("mv/k", "a b"));
  write("a", text("mv/k", "A b"));
  write("b", text("mv/k", "a B"), 1);
  BOOST_TEST(jobs.empty());
  BOOST_TEST(value("mv/k") == "A B");
}

BOOST_FIXTURE_TEST_CASE(a_large_merge_commits_when_its_job_is_done, JobBench) {
  const std::uint64_t base = write_two_versions("m/k", "a b", "A b");
  write("b", text("m/k", large("a B")), base);
  BOOST_TEST(answers() == "");
  BOOST_TEST(last.persist.rows.empty());
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(answers() == "b1 committed");
  BOOST_TEST(value("m/k") == large("A B"));
}

BOOST_FIXTURE_TEST_CASE(an_offer_does_not_overtake_the_waiting_write_of_its_agent, JobBench) {
  write("a", text("v/k", large("written")));
  const RoundId round = ask("b", 1, {"v/k"});
  Answer offer = offers("v/k", "offered", 1'000);
  offer.offer.based_on = Revision(1);
  answer("a", round, {offer});
  answer("b", round);
  answer("c", round);
  BOOST_TEST(value("v/k") == "(absent)");
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(answers() == "a1 committed");
  BOOST_TEST(value("v/k") == "offered");
}

BOOST_FIXTURE_TEST_CASE(a_submit_that_has_waited_keeps_its_turn, JobBench) {
  write("a", text("v/k", large("first")));
  for (const char* agent : {"b", "c"})
    send(agent,
         {mutation(agent, {text("v/k", "one")}, 0), mutation(agent, {text("v/k", "two")}, 0)});
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(core.counters().at("writes_held") == 3U);
}

BOOST_FIXTURE_TEST_CASE(a_large_backlog_is_released_in_several_steps, JobBench) {
  write("a", text("v/k", large("first")));
  write("b", text("v/k", "second"));
  for (int i = 0; i < 100; ++i)
    write("b", text(fmt::format("plain/{}", i), std::string(100'000, 'x')));
  write("c", text("v/k", "third"));
  finish_job();
  BOOST_TEST(!answers().contains("c1"));
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(answers().starts_with("c1"));
}

BOOST_FIXTURE_TEST_CASE(a_large_invalid_value_is_handed_back, JobBench) {
  write("a", text("v/k", large("bad")));
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(answers() == "a1 rejected");
  BOOST_TEST(outcome.returned.value_or(Register{}).bytes == large("bad"));
  BOOST_TEST(core.counters().at("invalid_values_refused") == 1U);
  BOOST_TEST(value("v/k") == "(absent)");
}

BOOST_FIXTURE_TEST_CASE(the_merged_value_is_validated_by_a_second_job, JobBench) {
  const std::uint64_t base = write_two_versions("mv/k", "hat", "bat");
  write("b", text("mv/k", large("had")), base);
  BOOST_TEST(finish_all() == 2U);
  BOOST_TEST(answers() == "b1 rejected");
  BOOST_TEST(outcome.text.starts_with("invalid merged value"));
}

BOOST_FIXTURE_TEST_CASE(each_large_value_of_a_group_is_validated, JobBench) {
  send("a", {mutation("a", {text("v/1", large("good")), text("v/2", large("bad"))}, 0)});
  BOOST_TEST(finish_all() == 2U);
  BOOST_TEST(answers() == "a1 rejected");
  BOOST_TEST(value("v/1") == "(absent)");
}

BOOST_FIXTURE_TEST_CASE(a_large_delta_is_prepared_for_its_group_and_its_base_only, JobBench) {
  const auto record = [&] { return core.swarm(SwarmId("s"))->find(Key("k")); };
  const std::string padding(40 * kInlineBytes, '.');
  write("a", text("k", "first" + padding));
  const RecordPtr first = record();
  write("a", text("k", "second" + padding));
  BOOST_TEST(finish_all() == 1U);
  const RecordPtr second = record();
  BOOST_TEST(!second->prepared.expired());

  Record other;
  other.value = Register{ContentType::kText, padding + "other"};
  other.content = content_hash(*other.value);
  for (const Record& base : {*first, other})
    for (const Packing packing : {Packing::kAuto, Packing::kLz4, Packing::kNone})
      BOOST_TEST((delta_between(base, *second, packing) ==
                  encode_delta(*base.value, *second->value, packing)));
  close();
  BOOST_TEST(second->prepared.expired());
}

BOOST_FIXTURE_TEST_CASE(the_delta_of_a_detached_value_yields_its_stub, JobBench) {
  const auto record = [&] { return core.swarm(SwarmId("s"))->find(Key("k")); };
  const std::string padding(40 * kInlineBytes, '.');
  write("a", text("k", "first" + padding));
  const RecordPtr first = record();
  Entry detached = text("k", "second" + padding);
  detached.metadata[kDetachMetadata] = kDetachWanted;
  write("a", detached);
  finish_all();
  const RecordPtr second = record();
  BOOST_REQUIRE(stub_of(register_in(second.get())).has_value());
  BOOST_TEST((delta_between(*first, *second, Packing::kAuto) ==
              encode_delta(*first->value, *second->value, Packing::kAuto)));
}

BOOST_FIXTURE_TEST_CASE(a_write_has_a_bounded_number_of_jobs, JobBench) {
  std::vector<Entry> entries;
  for (std::size_t i = 0; i < limits::kJobsPerWrite; ++i)
    entries.push_back(text(fmt::format("v/{:02}", i), large(std::to_string(i))));
  entries.push_back(text("v/last", large("bad")));
  send("a", {mutation("a", entries, 0)});
  BOOST_TEST(finish_all() == limits::kJobsPerWrite);
  BOOST_TEST(answers() == "a1 rejected");
}

BOOST_FIXTURE_TEST_CASE(only_the_same_writer_and_the_same_key_wait, JobBench) {
  send("a", {mutation("a", {text("before", "1")}, 0), mutation("a", {text("v/k", large("a"))}, 0),
             mutation("a", {text("after", "1")}, 0)});
  write("a", text("later", "1"));
  write("c", text("other", "1"));
  write("b", {Key("v/k"), ExpectVersion{}, PutOp{ContentType::kText, "b"}, {}});
  BOOST_TEST(answers() == "a1 committed, c1 committed");
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(answers() == "a2 committed, a3 committed, a4 committed, b1 conflict");
  BOOST_TEST(value("v/k") == large("a"));
}

BOOST_FIXTURE_TEST_CASE(merges_of_one_key_run_in_order_and_each_only_once, JobBench) {
  const std::uint64_t base = write_two_versions("m/k", "a b c", "A b c");
  write("b", text("m/k", large("a B c")), base);
  write("c", text("m/k", large("a b C")), base);
  finish_job();
  BOOST_TEST(answers() == "b1 committed");
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(value("m/k") == large("A B C"));
}

BOOST_FIXTURE_TEST_CASE(writers_of_large_values_take_turns, JobBench) {
  write("a", text("v/1", large("1")));
  write("a", text("v/2", large("2")));
  write("b", text("v/3", large("3")));
  for (const char* expected : {"a1 committed", "b1 committed", "a2 committed"}) {
    finish_job();
    BOOST_TEST(answers() == expected);
  }
}

BOOST_FIXTURE_TEST_CASE(a_resend_of_a_waiting_write_is_answered_once, JobBench) {
  const Mutation once = mutation("a", {text("v/k", large("a"))}, 0);
  send("a", {once});
  send("a", {once});
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(answers() == "a1 committed");
  BOOST_TEST(head() == 1U);
}

BOOST_FIXTURE_TEST_CASE(a_merge_runs_again_if_a_round_has_changed_its_key, JobBench) {
  const std::uint64_t base = write_two_versions("m/k", "a b c", "A b c");
  const RoundId round = ask("c", 1, {"m/k"});
  say("a", round);
  say("b", round);
  write("b", text("m/k", large("a B c")), base);
  Answer offer = offers("m/k", large("A b C").c_str(), 9);
  offer.offer.based_on = Revision(head());
  const std::deque<JobPtr> of_write = std::exchange(jobs, {});
  say("c", round, {offer});
  collect();
  finish_job();
  BOOST_TEST(value("m/k") == large("A b C"));
  jobs = of_write;
  BOOST_TEST(finish_all() == 2U);
  BOOST_TEST(value("m/k") == large("A B C"));
}

BOOST_FIXTURE_TEST_CASE(a_merge_does_not_undo_a_clear, JobBench) {
  const std::uint64_t base = write_two_versions("m/k", "a b", "A b");
  write("b", text("m/k", large("a B")), base);
  write("c", {Key(), {}, ClearOp{}, {}});
  BOOST_TEST(answers() == "c1 committed");
  finish_all();
  BOOST_TEST(answers() == "b1 conflict");
  BOOST_TEST(value("m/k") == "(absent)");
}

BOOST_FIXTURE_TEST_CASE(a_claim_that_was_granted_meanwhile_refuses_the_write, JobBench) {
  write("a", text("v/k", large("a")));
  receive("b", takes(welcomes.at("b"), "v/k"));
  finish_all();
  BOOST_TEST(answers() == "a1 denied");
}

BOOST_FIXTURE_TEST_CASE(a_set_is_validated_once_although_other_keys_commit, JobBench) {
  const auto add = [](const char* name) {
    return Entry{Key("s/k"), {}, SetAddOp{{large(name)}}, {}};
  };
  for (const char* name : {"1", "2", "3"}) {
    write("a", add(name));
    write("b", text("other", name));
    BOOST_TEST(finish_all() == 1U);
  }
  BOOST_TEST(answers() ==
             "b1 committed, a1 committed, b2 committed, a2 committed, b3 committed, a3 rejected");
}

BOOST_FIXTURE_TEST_CASE(a_policy_with_a_custom_merger_stays_on_the_thread_of_the_core, JobBench) {
  const std::uint64_t base = write_two_versions("mc/k", "a b", "A b");
  write("b", text("mc/k", large("a B")), base);
  BOOST_TEST(jobs.empty());
  BOOST_TEST(value("mc/k") == large("A B"));
}

BOOST_FIXTURE_TEST_CASE(the_write_of_an_ended_session_is_dropped_and_frees_its_key, JobBench) {
  write("a", text("v/k", large("a")));
  write("b", text("v/k", "b"));
  feed(PeerLost{PeerId("a")});
  finish_all();
  BOOST_TEST(answers() == "b1 committed");
  BOOST_TEST(value("v/k") == "b");
}

BOOST_FIXTURE_TEST_CASE(a_write_that_is_resent_in_a_new_session_commits_once, JobBench) {
  const Mutation once = mutation("a", {text("v/k", large("a"))}, 0);
  send("a", {once});
  welcomes["a"] = join("a");
  send("a", {once});
  finish_all();
  BOOST_TEST(answers() == "a1 committed");
  BOOST_TEST(head() == 1U);
}

BOOST_FIXTURE_TEST_CASE(the_job_of_a_deleted_swarm_does_not_affect_its_successor, JobBench) {
  write("a", text("v/k", large("good")));
  const JobPtr orphan = std::exchange(jobs, {}).at(0);
  receive("~client-admin", hello("~client-admin", 1, Role::kClient));
  close();
  DeleteSwarmRequest request;
  request.session = to<Welcome>("~client-admin")->session;
  request.request = RequestId(1);
  request.force = true;
  receive("~client-admin", request);
  close();
  BOOST_REQUIRE(core.swarm(SwarmId("s")) == nullptr);

  welcomes["b"] = join("b");
  write("b", text("v/k", large("bad")));
  orphan->run();
  feed(JobDone{orphan});
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(answers() == "b1 rejected");
  BOOST_TEST(value("v/k") == "(absent)");
}

BOOST_FIXTURE_TEST_CASE(a_write_is_told_to_retry_while_too_much_is_waiting, JobBench) {
  write("a", text("v/1", large("a")));
  // These report a gap later, so that the test commits little.
  const Mutation filler = put(9, "k", std::string(limits::kValueBytes, '.'), welcomes.at("a"));
  for (std::size_t bytes = 0; bytes < limits::kWaitingWriteBytes; bytes += limits::kValueBytes)
    send("a", {filler});
  const Mutation refused = mutation("b", {text("v/2", large("b"))}, 0);
  send("b", {refused});
  BOOST_TEST(outcome.retry_millis > 0);
  write("c", text("other", "c"));
  BOOST_TEST(answers() == "b1 unavailable, c1 committed");
  BOOST_TEST(finish_all() == 1U);
  send("b", {refused});
  BOOST_TEST(finish_all() == 1U);
  BOOST_TEST(value("v/2") == large("b"));
}

BOOST_FIXTURE_TEST_CASE(a_round_merges_and_validates_in_jobs_while_others_write, JobBench) {
  const std::uint64_t base = write_two_versions("mv/k", "a b c", "A b c");
  offer("mv/k", "a B c", "a b C", base);
  // The two offers, their merge, and the merged value.
  for (int job = 0; job < 4; ++job) {
    write("a", text("other", std::to_string(job)));
    BOOST_TEST(answers().ends_with("committed"));
    BOOST_TEST((last.wake_at > now.monotonic));
    finish_job();
  }
  BOOST_REQUIRE(report("a") != nullptr);
  BOOST_TEST(value("mv/k") == large("A B C"));
}

BOOST_FIXTURE_TEST_CASE(a_round_does_not_overwrite_a_write_during_its_job, JobBench) {
  offer("m/k", "a B c", "a b C", write_two_versions("m/k", "a b c", "A b c"));
  write("a", text("m/k", large("Z b c")));
  finish_all();
  BOOST_TEST((value("m/k") == large("Z B C")));
  BOOST_TEST(counter("rounds_asked_again") == 0U);
}

BOOST_FIXTURE_TEST_CASE(each_offer_is_validated_once_and_an_invalid_one_is_refused, JobBench) {
  offer("v/k", "good", "bad");
  BOOST_TEST(finish_all() == 2U);
  BOOST_TEST(counter("offers_refused") == 1U);
  BOOST_TEST(value("v/k") == large("good"));
}

std::string writes_of(const char* beginning) {
  return fmt::format(R"("writes":[{{"key":"v/k","value":"{}"}}])", large(beginning));
}

BOOST_FIXTURE_TEST_CASE(the_writes_of_a_task_are_validated_in_a_job, JobBench) {
  write("a", text("~task/t", R"({"title":"t"})"));
  ClaimRequest take;
  take.session = session("b");
  take.request = RequestId(1);
  take.pattern = "~task/t";
  take.ttl_millis = 9'000;
  receive("b", take);
  close();
  const FenceToken token = to<ClaimResult>("b")->token;
  for (const char* result : {"bad", "good"}) {
    Mutation done =
        mutation("b", {text("~task/t", R"({"state":"done",)" + writes_of(result) + "}")}, head());
    done.fence = token;
    send("b", {done});
    BOOST_TEST(finish_all() == 1U);
  }
  BOOST_TEST(answers() == "a1 committed, b1 rejected, b2 committed");
  BOOST_TEST(value("v/k").contains("good"));
}

BOOST_FIXTURE_TEST_CASE(the_writes_of_a_proposal_are_validated_in_a_job, JobBench) {
  for (const char* proposed : {"bad", "good"}) {
    write("a", text("~proposal/p", R"({"title":"t",)" + writes_of(proposed) + "}"));
    BOOST_TEST(finish_all() == 1U);
  }
  BOOST_TEST(answers() == "a1 rejected, a2 committed");
  for (const std::string voter : {"a", "b", "c"}) write(voter, text("~vote/p/" + voter, "for"));
  BOOST_TEST(jobs.empty());
  BOOST_TEST(value("v/k").contains("good"));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
