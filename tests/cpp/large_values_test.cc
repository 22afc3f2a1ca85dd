// Large and detached values, and tasks with large bodies and results, through the public API.

#include <atomic>
#include <fstream>
#include <functional>
#include <mutex>
#include <sstream>
#include <utility>

#include <boost/test/unit_test.hpp>
#include <waggle/tasks.h>

#include "runtime/io/keys/group_keys.h"
#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;

namespace {

std::string large_bytes() {
  std::string bytes;
  for (int i = 0; bytes.size() < 3'000'000; ++i) bytes += std::to_string(i);
  return bytes;
}

std::string streamed(SwarmAgent& agent, std::string_view key, std::uint64_t at_least = 0) {
  std::ostringstream out;
  take(agent.get_stream(key, out, at_least, kPatience));
  return std::move(out).str();
}

std::string json_string(char letter, std::size_t count) {
  return '"' + std::string(count, letter) + '"';
}

AgentConfig with_data(AgentConfig config, const TempDirectory& directory) {
  config.data = directory.file("data");
  return config;
}

std::unique_ptr<SwarmAgent> open_offline(const TempDirectory& directory) {
  AgentConfig config{"ipc://" + directory.file("nobody"), "bees", "ada"};
  config.drain_timeout = {};
  return take(SwarmAgent::open(with_data(config, directory)));
}

// Fails where its bytes end.
struct BrokenBuffer : std::stringbuf {
  using std::stringbuf::stringbuf;
  int_type underflow() override { throw std::runtime_error("the disk is gone"); }
};

// Calls a function where its bytes end, which is during their upload.
struct HookedBuffer : std::stringbuf {
  explicit HookedBuffer(std::function<void()> at_end)
      : std::stringbuf(large_bytes()), hook(std::move(at_end)) {}
  int_type underflow() override {
    if (hook) std::exchange(hook, nullptr)();
    return std::stringbuf::underflow();
  }
  std::function<void()> hook;
};

}  // namespace

BOOST_AUTO_TEST_CASE(streams_of_any_size_round_trip) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  for (const std::string& bytes : {std::string(), std::string("small"), large_bytes()}) {
    std::istringstream in(bytes);
    in.exceptions(std::ios::failbit | std::ios::badbit);
    const WriteResult put = committed(ada->wait(take(ada->put_stream("k", in)), kPatience));
    BOOST_TEST((streamed(*bob, "k", put.revision) == bytes));
    std::ostringstream out;
    BOOST_TEST((take(hive->get_stream("bees", "k", out)).content == ContentKind::kBytes));
    BOOST_TEST((out.str() == bytes));
  }
  const StateItem item = take(bob->get("k"));
  BOOST_TEST((item.content == ContentKind::kDetached && item.bytes == large_bytes()));
  BOOST_TEST(item.stub.value().size == large_bytes().size());
  BOOST_TEST(item.stub.value().hash.size() == 32U);
  BOOST_TEST((take(hive->memory("bees")->retrieve("synchronized_state", "k")) == large_bytes()));
}

BOOST_AUTO_TEST_CASE(a_read_modify_write_keeps_a_large_value) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const WriteResult first = committed(hive->put_state("bees", "k", large_bytes()));
  const StateItem read = take(ada->get("k", first.revision));
  committed(
      ada->commit(WriteGroup().put("k", read.bytes + "a").if_version(read.version), kPatience));
  committed(hive->put_state("bees", "k", take(hive->get_state("bees", "k")).bytes + "b"));
  BOOST_TEST((take(hive->get_state("bees", "k")).bytes == large_bytes() + "ab"));
  take(ada->catch_up(kPatience));
  BOOST_TEST((take(ada->list("*")).items.at(0).bytes == large_bytes() + "ab"));
  BOOST_TEST((take(hive->list_state("bees")).items.at(0).bytes == large_bytes() + "ab"));
}

BOOST_AUTO_TEST_CASE(a_put_is_refused_after_a_callback_or_a_conflict_gave_only_the_stub) {
  const auto hive = serve();
  std::atomic<int> stubs = 0;
  const auto count = [&](const StateChange& change) {
    stubs += static_cast<int>(change.items.size());
  };
  const auto watcher = join(member(*hive, "watcher"));
  const ScopedWatch watch = take(watcher->watch("k", count));
  const auto listener = join(member(*hive, "listener"), {.on_change = count});
  const auto loser = join(member(*hive, "loser"));
  const WriteResult put = committed(hive->put_state("bees", "k", large_bytes()));
  BOOST_REQUIRE(eventually([&] { return stubs == 2; }));
  take(loser->list("k", {.keys_only = true, .at_least = put.revision}));
  const auto append = [](const StateItem& item) { return WriteGroup().put("k", item.bytes + "a"); };
  BOOST_TEST(!loser->wait(take(loser->update("k", append)), kPatience));
  BOOST_TEST(!loser->commit(WriteGroup().put("k", "mine").if_absent(), kPatience));
  for (SwarmAgent* agent : {watcher.get(), listener.get(), loser.get()})
    BOOST_TEST(!agent->put("k", "a"));
  committed(watcher->commit(append(take(watcher->get("k"))), kPatience));
  BOOST_TEST((take(hive->get_state("bees", "k")).bytes == large_bytes() + "a"));
}

BOOST_AUTO_TEST_CASE(a_large_value_that_a_read_could_not_load_is_not_replaced_by_mistake) {
  const TempDirectory directory;
  auto hive = serve();
  const auto ada = join(with_data(member(*hive, "ada"), directory));
  const WriteResult put = committed(hive->put_state("bees", "k", large_bytes()));
  take(ada->list("k", {.keys_only = true, .at_least = put.revision}));
  hive.reset();
  BOOST_TEST(!ada->get("k", 0, std::chrono::milliseconds(200)));
  BOOST_TEST(ada->list("k", 0, std::chrono::milliseconds(200)).error().text.contains("stubs_only"));
  const StateItem offline = take(ada->list("k", {.stubs_only = true})).items.at(0);
  BOOST_TEST((offline.bytes.empty() && offline.stub.value().size == large_bytes().size()));
  std::ifstream absent("/nonexistent/value");
  BOOST_TEST(!ada->put_stream("k", absent).has_value());
  BOOST_TEST(ada->put("k", offline.bytes + "more").error().text.contains("get_stream()"));
  BOOST_TEST(!ada->put("k", offline.bytes + large_bytes()).has_value());
  std::istringstream on_purpose("small");
  take(ada->put_stream("k", on_purpose));
  take(ada->put("k", "smaller"));
}

BOOST_AUTO_TEST_CASE(a_group_takes_streams_and_large_values_with_conditions) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  std::istringstream large(large_bytes());
  std::istringstream json(R"({"b": 1, "a": 2})");
  WriteGroup group;
  group.put_stream("a", large).if_absent().put("b", large_bytes());
  group.put_stream("c", json, ContentKind::kJson);
  const WriteResult put = committed(hive->write("bees", group));
  BOOST_TEST((streamed(*ada, "a", put.revision) == streamed(*ada, "b", put.revision)));
  BOOST_TEST(take(ada->get("c")).bytes == R"({"a":2,"b":1})");
  const WriteResult refused =
      take(unchecked(ada->commit(WriteGroup().put("a", large_bytes()).if_absent(), kPatience)));
  BOOST_TEST(refused.standing.value().bytes.empty());
  BOOST_TEST(refused.standing.value().stub.value().size == large_bytes().size());
}

BOOST_AUTO_TEST_CASE(a_stream_that_fails_is_an_error_and_not_a_shorter_value) {
  const TempDirectory directory;
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  std::ifstream absent(directory.file("absent"));
  BOOST_TEST(!ada->put_stream("k", absent).has_value());
  BrokenBuffer buffer(large_bytes());
  std::istream broken(&buffer);
  BOOST_TEST(!ada->put_stream("k", broken).has_value());
  std::ofstream unwritable(directory.file("absent/file"));
  BOOST_TEST((ada->get_stream("k", unwritable).error().code == StatusCode::kNotFound));

  // It begins like the interrupted upload and then differs, so the stream is rewound.
  const std::string changed = large_bytes().replace(1'000'000, 7, "changed");
  std::istringstream in(changed);
  committed(ada->commit(WriteGroup().put_stream("k", in), kPatience));
  BOOST_TEST((streamed(*ada, "k") == changed));
  BOOST_TEST(!ada->put_stream("k", in).has_value());
  BOOST_TEST(!ada->get_stream("k", unwritable).has_value());
}

BOOST_AUTO_TEST_CASE(a_put_is_based_on_what_its_agent_knew_at_the_call) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  for (const bool amends : {false, true}) {
    committed(ada->commit(WriteGroup().put("k", "draft"), kPatience));
    HookedBuffer buffer([&] {
      take(ada->get("k", committed(hive->put_state("bees", "k", "theirs")).revision, kPatience));
      if (amends) committed(ada->commit(WriteGroup().put("k", "amended"), kPatience));
    });
    std::istream in(&buffer);
    const WriteResult put =
        take(unchecked(ada->commit(WriteGroup().put_stream("k", in).if_unchanged(), kPatience)));
    BOOST_TEST((put.code == StatusCode::kConflict));
    BOOST_TEST(take(hive->get_state("bees", "k")).bytes == (amends ? "amended" : "theirs"));
  }
}

BOOST_AUTO_TEST_CASE(text_and_json_are_checked_at_any_size) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  for (const std::size_t size : {10U, 2'000'000U}) {
    committed(ada->commit(WriteGroup().put_json("k", json_string('a', size)), kPatience));
    BOOST_TEST(!ada->put_json("k", json_string('b', size) + ',').has_value());
    std::istringstream cut(std::string(size, 'c') + '\xc3');
    BOOST_TEST(!ada->put_stream("k", cut, ContentKind::kText).has_value());
    BOOST_TEST((streamed(*ada, "k") == json_string('a', size)));
  }
}

BOOST_AUTO_TEST_CASE(a_callback_cannot_write_a_large_value) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto make = [](const StateItem&) { return WriteGroup().put("k", large_bytes()); };
  const WriteResult result = take(unchecked(ada->wait(take(ada->update("k", make)), kPatience)));
  BOOST_TEST(result.text.contains("blocking call within a callback"));
}

BOOST_AUTO_TEST_CASE(a_change_carries_the_stub_of_a_detached_value_and_a_read_its_bytes) {
  const auto hive = serve({.rules = {{.prefix = "doc/", .detach = true}}});
  std::mutex mutex;
  std::vector<StateItem> changed;
  const auto bob = join(member(*hive, "bob"), {.on_change = [&](const StateChange& change) {
                          const std::lock_guard lock(mutex);
                          changed.insert(changed.end(), change.items.begin(), change.items.end());
                        }});
  committed(hive->write("bees", WriteGroup().put("doc/a", "text").put("b", "text").detach()));
  BOOST_REQUIRE(eventually([&] {
    const std::lock_guard lock(mutex);
    return changed.size() == 2;
  }));
  for (const StateItem& item : changed) {
    BOOST_TEST((item.content == ContentKind::kDetached && item.bytes.empty()));
    BOOST_TEST((item.stub.value().content == ContentKind::kText && item.stub.value().size == 4));
    BOOST_TEST(take(bob->get(item.key)).bytes == "text");
    BOOST_TEST(take(hive->get_state("bees", item.key)).bytes == "text");
  }
}

BOOST_AUTO_TEST_CASE(a_parked_conflict_shows_the_stub_of_a_large_side) {
  const TempDirectory directory;
  const auto hive =
      serve({.rules = {{.prefix = "k", .resolve = {.strategy = ResolveBy::kManual}}}});
  committed(hive->put_state("bees", "k", "base"));
  take(join(with_data(member(*hive, "ada"), directory))->get("k"));
  take(open_offline(directory)->put("k", large_bytes()));
  committed(hive->put_state("bees", "k", "first"));
  const auto ada = join(with_data(member(*hive, "ada"), directory));
  (void)ada->flush(kPatience);
  const WaitingConflict conflict = take(hive->conflicts("bees")).at(0);
  const RegisterValue side = conflict.sides.at(1).value.value();
  BOOST_TEST((side.bytes.empty() && side.stub.value().size == large_bytes().size()));
  BOOST_TEST(!merged(conflict).has_value());
  const WriteResult settled = committed(hive->settle("bees", conflict, {.side = 1}));
  BOOST_TEST((streamed(*ada, "k", settled.revision) == large_bytes()));
}

BOOST_AUTO_TEST_CASE(a_large_value_that_was_queued_offline_is_sent_after_a_restart) {
  const TempDirectory directory;
  std::istringstream in(large_bytes());
  take(open_offline(directory)->put_stream("k", in));
  BOOST_TEST((streamed(*open_offline(directory), "k") == large_bytes()));
  const auto hive = serve();
  take(join(with_data(member(*hive, "ada"), directory))->flush(kPatience));
  BOOST_TEST((streamed(*join(member(*hive, "bob")), "k") == large_bytes()));
}

BOOST_AUTO_TEST_CASE(only_the_group_reads_a_large_sealed_value) {
  const TempDirectory directory;
  const auto hive = serve({.rules = {{.prefix = "secret/", .sealed = true}}});
  AgentConfig insider = member(*hive, "ada");
  insider.group_keys = {directory.file("team.group")};
  take(new_group_key_file(insider.group_keys.front(), {"secret/*"}));
  const auto ada = join(insider);
  committed(ada->commit(WriteGroup().put("secret/k", large_bytes()), kPatience));
  std::ostringstream out;
  BOOST_TEST((take(ada->get_stream("secret/k", out)).content == ContentKind::kText));
  BOOST_TEST((out.str() == large_bytes()));
  const auto eve = join(member(*hive, "eve"));
  BOOST_TEST((take(eve->list("*")).items.at(0).content == ContentKind::kSealed));
  BOOST_TEST((eve->get_stream("secret/k", out).error().code == StatusCode::kDenied));
  BOOST_TEST((hive->get_stream("bees", "secret/k", out).error().code == StatusCode::kDenied));
}

BOOST_AUTO_TEST_CASE(a_task_gets_the_results_of_twenty_large_dependencies) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  TaskBoard planner(*ada);
  TaskBoard worker(*bob);
  std::vector<std::string> ids;
  for (char letter = 'a'; letter < 'a' + 20; ++letter) {
    ids.push_back(take(
        planner.add({.title = "echo", .body_json = json_string(letter, 200'000), .id = {letter}})));
    const HeldTask task = take(worker.claim({}));
    take(worker.done(task.id, {.result_json = task.body_json}));
  }
  take(planner.add({.title = "sum", .after = ids}));
  const HeldTask sum = take(worker.claim({}));
  BOOST_TEST(sum.results_omitted.empty());
  for (const TaskView& view : take(planner.wait(ids, kPatience))) {
    const std::string expected = json_string(view.id.front(), 200'000);
    BOOST_TEST((sum.results_json.at(view.id) == expected && view.result_json == expected));
    BOOST_TEST((take(planner.task(view.id)).result_json == expected));
  }
}

BOOST_AUTO_TEST_CASE(an_offline_agent_reads_the_tasks_that_it_added_or_holds_but_no_others) {
  const TempDirectory directory;
  const std::string body = json_string('x', 50'000);
  {
    const auto hive = serve();
    const auto bob = join(member(*hive, "bob"));
    for (const char* id : {"held", "other"})
      take(TaskBoard(*bob).add({.title = id, .body_json = body, .id = id}));
    const auto ada = join(with_data(member(*hive, "ada"), directory));
    take(TaskBoard(*ada).claim({.ids = "held"}));
    take(TaskBoard(*ada).add({.title = "added", .body_json = body, .id = "added"}));
    take(ada->catch_up(kPatience));
  }
  const auto ada = open_offline(directory);
  for (const char* key : {"~task/held", "~task/added"})
    BOOST_TEST(take(ada->get(key)).bytes.contains(body));
  const Failure failure = ada->get("~task/other", 0, std::chrono::seconds(1)).error();
  BOOST_TEST((failure.code == StatusCode::kUnavailable && failure.text.contains("detached")));
}
