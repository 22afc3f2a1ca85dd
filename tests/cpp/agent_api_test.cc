// SwarmAgent as its users see it, over loopback sockets.

#include <atomic>
#include <functional>
#include <future>
#include <mutex>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;

BOOST_AUTO_TEST_CASE(a_committed_put_is_read_by_another_agent_that_asks_for_its_revision) {
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  const auto two = join(member(*hive, "two"));

  const WriteResult put = committed(one->commit(WriteGroup().put("k", "v"), kPatience));
  BOOST_TEST(put.revision == 1u);
  BOOST_TEST((put.level == Durability::kMemory));
  const StateItem item = take(two->get("k", put.revision, kPatience));
  BOOST_TEST(item.exists);
  BOOST_TEST(item.bytes == "v");
  BOOST_TEST(item.version == 1u);
  BOOST_TEST(item.writer == "one");
  BOOST_TEST(!item.pending);
}

BOOST_AUTO_TEST_CASE(an_agent_reads_its_own_write_before_any_coordinator_has_it) {
  // Nobody serves there, and nobody will.
  TempDirectory scratch;
  const auto agent = take(SwarmAgent::open(
      {.coordinator = "ipc://" + scratch.file("nobody"), .swarm = "bees", .agent = "one"},
      printing_warnings()));
  take(agent->put("k", "v"));
  take(agent->counter("n").add(3));
  take(agent->set("s").add("x"));
  const StateItem item = take(agent->get("k"));
  BOOST_TEST(item.bytes == "v");
  BOOST_TEST(item.pending);
  BOOST_TEST(take(agent->counter("n").value()) == 3);
  BOOST_TEST(take(agent->set("s").elements()).size() == 1u);
  BOOST_TEST(take(agent->status()).unsent == 3u);
  const ItemList list = take(agent->list("?"));
  BOOST_TEST(list.items.size() == 3u);
  BOOST_TEST(list.pending);
  const ItemList page =
      take(agent->list("?", {.after = "s", .limit = 1, .reverse = true, .keys_only = true}));
  BOOST_REQUIRE(page.items.size() == 1u);
  BOOST_TEST((page.items[0].key == "n" && page.items[0].exists && page.items[0].number == 0));
  BOOST_TEST(take(agent->list(R"(\?)", {.escape = true})).items.empty());
  BOOST_TEST(!agent->list("\\", {.escape = true}).has_value());

  const auto late = agent->commit(WriteGroup().put("k", "w"), std::chrono::milliseconds(20));
  BOOST_REQUIRE(!late.has_value());
  BOOST_TEST((late.error().code == StatusCode::kTimeout));
}

BOOST_AUTO_TEST_CASE(compare_and_set_lets_exactly_one_writer_in) {
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  const auto two = join(member(*hive, "two"));
  committed(one->commit(WriteGroup().put("task", "free").if_absent(), kPatience));

  const WriteResult a = take(one->commit(WriteGroup().put("task", "one").if_version(1), kPatience));
  const WriteResult b =
      take(unchecked(two->commit(WriteGroup().put("task", "two").if_version(1), kPatience)));
  BOOST_TEST(a.ok());
  BOOST_TEST((b.code == StatusCode::kConflict));
  BOOST_TEST(b.conflict == "version_mismatch");
  BOOST_TEST(b.key == "task");
  BOOST_REQUIRE(b.standing.has_value());
  BOOST_TEST(b.standing->bytes == "one");
  BOOST_TEST(b.standing->version == 2u);
}

BOOST_AUTO_TEST_CASE(a_group_commits_as_a_whole_or_not_at_all) {
  const auto hive = serve();
  const auto agent = join(member(*hive, "one"));
  const WriteResult first = committed(agent->commit(WriteGroup()
                                                        .put("task/1", "done")
                                                        .if_absent()
                                                        .metadata("by", "one")
                                                        .incr("done", 1)
                                                        .add("words", "b")
                                                        .add("words", "a"),
                                                    kPatience));
  const WriteResult second = take(unchecked(
      agent->commit(WriteGroup().put("task/1", "again").if_absent().incr("done", 1), kPatience)));
  BOOST_TEST((second.code == StatusCode::kConflict));
  BOOST_TEST(take(agent->counter("done").value()) == 1);
  const std::vector<std::string> words = take(agent->set("words").elements());
  BOOST_TEST(words == (std::vector<std::string>{"a", "b"}), boost::test_tools::per_element());
  const StateItem task = take(hive->get_state("bees", "task/1", first.revision));
  BOOST_TEST(task.metadata.at("by") == "one");
  BOOST_TEST(task.version == first.revision);
  BOOST_TEST(take(hive->get_state("bees", "done")).version == first.revision);
}

BOOST_AUTO_TEST_CASE(what_can_never_be_written_is_refused_at_once) {
  const auto hive = serve();
  const auto agent = join(member(*hive, "one"));
  const auto refused = [&](const WriteGroup& group) {
    const auto ticket = agent->write(group);
    return !ticket && ticket.error().code == StatusCode::kRejected && !ticket.error().text.empty();
  };
  BOOST_TEST(refused(WriteGroup()));
  BOOST_TEST(refused(WriteGroup().put("", "v")));
  BOOST_TEST(refused(WriteGroup().put(std::string(10'000, 'k'), "v")));
  BOOST_TEST(refused(WriteGroup().put("k", std::string((1 << 20) + 1, 'x')).beside()));
  BOOST_TEST(refused(WriteGroup().put("k", "v").put("k", "w")));
  BOOST_TEST(refused(WriteGroup().if_version(3)));
  BOOST_TEST(refused(WriteGroup().put("k\xff", "v")));

  take(agent->incr("n", 1));
  const WriteResult mismatch =
      take(unchecked(agent->commit(WriteGroup().add("n", "x"), kPatience)));
  BOOST_TEST((mismatch.code == StatusCode::kRejected));
  BOOST_TEST(mismatch.reason == "type_mismatch");
}

BOOST_AUTO_TEST_CASE(a_synchronisation_settles_offers_and_tells_both_sides) {
  const auto hive = serve();
  std::mutex mutex;
  std::vector<OfferSettlement> settled;
  AgentEvents events;
  events.on_offer = [&](const OfferSettlement& one) {
    const std::lock_guard lock(mutex);
    settled.push_back(one);
  };
  const auto host = std::make_shared<SwarmHost>();
  AgentConfig first = member(*hive, "one");
  AgentConfig second = member(*hive, "two");
  first.host = second.host = host;
  const auto one = join(first, events);
  const auto two = join(second, events);
  take(one->offer("nest", "oak"));
  take(two->offer("nest", "elm"));

  const SyncResult result = take(hive->synchronize_state("bees", "nest", std::chrono::seconds(30)));
  BOOST_TEST((result.outcome == SyncOutcome::kResolved));
  BOOST_TEST(result.expected == 2u);
  BOOST_TEST(result.answered.size() == 2u);
  BOOST_REQUIRE(result.keys.size() == 1u);
  BOOST_TEST(result.keys[0].offers == 2u);
  const std::string winner = result.keys[0].winner;
  BOOST_TEST(eventually([&] {
    const std::lock_guard lock(mutex);
    return settled.size() == 2;
  }));
  BOOST_TEST(settled[0].took != settled[1].took);
  const StateItem item = take(one->get("nest", result.head, kPatience));
  BOOST_TEST(item.bytes == (winner == "one" ? "oak" : "elm"));
  BOOST_TEST(item.writer == "~coordinator");

  // An agent may ask too, and a withdrawn offer is none.
  take(one->offer("nest", "ash"));
  take(one->withdraw("nest"));
  const SyncResult again = take(two->synchronize({"nest"}));
  BOOST_TEST((again.outcome == SyncOutcome::kUnchanged));
  BOOST_TEST((take(two->synchronize_all({.timeout = kPatience})).settled()));
}

BOOST_AUTO_TEST_CASE(changes_come_once_each_and_in_the_order_of_the_revisions) {
  const auto hive = serve();
  const auto writer = join(member(*hive, "writer"));
  std::mutex mutex;
  std::vector<StateVersion> path;
  AgentEvents events;
  events.on_change = [&](const StateChange& change) {
    const std::lock_guard lock(mutex);
    path.push_back(change.from);
    path.push_back(change.to);
  };
  AgentConfig config = member(*hive, "reader");
  config.observer = true;
  const auto reader = join(config, events);
  WriteTicket last;
  for (int i = 0; i < 200; ++i) last = take(writer->incr("n", 1));
  const std::uint64_t head = committed(writer->wait(last, kPatience)).revision;
  take(reader->get("n", head, kPatience));
  take(writer->flush(kPatience));
  const std::lock_guard lock(mutex);
  for (std::size_t i = 2; i < path.size(); i += 2) BOOST_TEST(path[i].text() == path[i - 1].text());
  BOOST_TEST(path.back().revision == 200u);
  const auto denied = unchecked(reader->commit(WriteGroup().put("k", "v"), kPatience));
  BOOST_REQUIRE(denied.has_value());
  BOOST_TEST((denied->code == StatusCode::kDenied));
}

BOOST_AUTO_TEST_CASE(a_blocking_call_within_a_callback_is_refused_and_a_write_is_not) {
  const auto hive = serve();
  std::atomic<SwarmAgent*> self = nullptr;
  std::promise<std::vector<StatusCode>> told;
  std::atomic<bool> once = false;
  AgentEvents events;
  events.on_change = [&](const StateChange& change) {
    if (self == nullptr || change.items.empty() || once.exchange(true)) return;
    SwarmAgent& agent = *self;
    std::vector<StatusCode> codes;
    const auto note = [&](const auto& result) {
      codes.push_back(result ? StatusCode::kCommitted : result.error().code);
    };
    note(agent.get("k"));
    note(agent.commit(WriteGroup().put("k", "w"), std::chrono::seconds(1)));
    note(agent.synchronize({"k"}));
    note(agent.status());
    note(agent.leave());
    note(hive->get_state("bees", "k"));
    note(SwarmAgent::open(member(*hive, "other")));
    note(agent.put("answer", "42"));
    note(agent.offer("nest", "oak"));
    told.set_value(codes);
  };
  const auto agent = join(member(*hive, "one"), events);
  self = agent.get();
  take(agent->put("k", "v"));
  auto future = told.get_future();
  BOOST_REQUIRE((future.wait_for(kPatience) == std::future_status::ready));
  const std::vector<StatusCode> codes = future.get();
  BOOST_REQUIRE(codes.size() == 9u);
  for (std::size_t i = 0; i < 7; ++i) BOOST_TEST((codes[i] == StatusCode::kRejected), "call " << i);
  BOOST_TEST((codes[7] == StatusCode::kCommitted));
  BOOST_TEST((codes[8] == StatusCode::kCommitted));
  BOOST_TEST(eventually([&] {
    const auto item = hive->get_state("bees", "answer");
    return item && item->exists;
  }));
}

BOOST_AUTO_TEST_CASE(an_agent_whose_writes_wait_is_attached_all_the_same) {
  TempDirectory scratch;
  SynchronizerConfig config;
  config.data = scratch.file("hive");
  config.disk_reserve_bytes = std::uint64_t{1} << 62;  // all writes wait for space
  const auto hive = serve(config);
  const auto agent = join(member(*hive, "one"));
  take(agent->put("k", "v"));
  BOOST_REQUIRE(eventually(
      [&] { return take(agent->status()).link.text.starts_with("writes are delayed"); }));
  take(agent->wait_attached(kPatience));
}

BOOST_AUTO_TEST_CASE(two_agents_of_one_id_are_told_apart_by_a_clear_text) {
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  std::promise<LinkStatus> told;
  std::atomic<bool> once = false;
  AgentEvents events;
  events.on_link = [&](const LinkStatus& link) {
    if (link.state == LinkState::kLost && !once.exchange(true)) told.set_value(link);
  };
  const auto two = take(SwarmAgent::open(member(*hive, "one"), events));
  auto future = told.get_future();
  BOOST_REQUIRE((future.wait_for(kPatience) == std::future_status::ready));
  const LinkStatus link = future.get();
  BOOST_TEST(link.text.contains("id_in_use"));
  BOOST_TEST(link.text.contains("choose another --id"));

  // The id is free once the first one left.
  take(one->leave(kPatience));
  take(two->wait_attached(kPatience));
  const auto gone = one->put("k", "v");
  BOOST_REQUIRE(!gone.has_value());
  BOOST_TEST((gone.error().code == StatusCode::kUnavailable));
}

BOOST_AUTO_TEST_CASE(who_leaves_hands_over_what_it_wrote) {
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  for (int i = 0; i < 3'000; ++i) take(one->incr("n"));
  take(one->leave(kPatience));
  BOOST_TEST(take(hive->get_state("bees", "n")).number == 3'000);
}

BOOST_AUTO_TEST_CASE(who_leaves_where_nobody_is_hears_that_its_writes_are_lost) {
  TempDirectory scratch;
  AgentConfig config{
      .coordinator = "ipc://" + scratch.file("nobody"), .swarm = "bees", .agent = "one"};
  const auto alone = take(SwarmAgent::open(config));
  const WriteTicket ticket = take(alone->put("k", "v"));
  const auto left = alone->leave(std::chrono::milliseconds(10));
  BOOST_REQUIRE(!left.has_value());
  BOOST_TEST((left.error().code == StatusCode::kUnknown));
  const auto open = alone->wait(ticket, kPatience);
  BOOST_REQUIRE(!open.has_value());
  BOOST_TEST((open.error().code == StatusCode::kUnknown));

  config.data = scratch.file("data");
  const auto keeps = take(SwarmAgent::open(config));
  take(keeps->put("k", "v"));
  take(keeps->leave(std::chrono::milliseconds(10)));
}

BOOST_AUTO_TEST_CASE(an_edit_larger_than_any_value_is_refused_and_holds_nothing_up) {
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  const std::string large(std::size_t{5} << 20, 'x');
  const auto inserted = one->text("log").insert(0, large);
  BOOST_REQUIRE(!inserted.has_value());
  BOOST_TEST((inserted.error().code == StatusCode::kRejected));
  const WriteResult appended =
      take(unchecked(one->wait(take(one->text("log").append(large)), kPatience)));
  BOOST_TEST((appended.code == StatusCode::kRejected), appended.text);
  committed(one->commit(WriteGroup().put("small", "v"), kPatience));
}

BOOST_AUTO_TEST_CASE(json_is_checked_and_stored_in_its_one_form) {
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  committed(one->commit(WriteGroup().put_json("k", R"( {"b": 1.0, "a": "\u00e9"} )"), kPatience));
  BOOST_TEST(take(hive->get_state("bees", "k")).bytes == R"({"a":"é","b":1})");
  for (const char* bad : {"", "{bad", "1 2"}) {
    const auto refused = one->put_json("k", bad);
    BOOST_REQUIRE(!refused.has_value());
    BOOST_TEST((refused.error().code == StatusCode::kRejected));
    BOOST_TEST(refused.error().text.contains("not JSON"));
  }
}

BOOST_AUTO_TEST_CASE(what_can_not_be_a_key_is_not_looked_for) {
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  for (const std::string& key : {std::string(), std::string(2'000, 'k'), std::string("\xff")}) {
    const auto item = one->get(key);
    BOOST_REQUIRE(!item.has_value());
    BOOST_TEST((item.error().code == StatusCode::kRejected));
  }
  const auto cleared = hive->clear_state("typo");
  BOOST_REQUIRE(!cleared.has_value());
  BOOST_TEST((cleared.error().code == StatusCode::kNotFound));
  BOOST_TEST(!hive->digest("typo").has_value());
}

// An agent joins, does `last` within the callback of its next change, and goes away there.
void go_away_within_a_callback(StateSynchronizer& hive, const AgentConfig& config,
                               const std::function<void(SwarmAgent&)>& last) {
  auto slot = std::make_shared<std::unique_ptr<SwarmAgent>>();
  std::promise<void> gone;
  std::atomic<bool> armed = false;
  AgentEvents events;
  events.on_change = [&, slot](const StateChange&) {
    if (!armed.exchange(false)) return;
    last(**slot);
    slot->reset();
    gone.set_value();
  };
  *slot = join(config, events);
  armed = true;
  take(hive.put_state("bees", "k", "v"));
  BOOST_REQUIRE((gone.get_future().wait_for(kPatience) == std::future_status::ready));
}

BOOST_AUTO_TEST_CASE(the_last_agent_of_a_host_may_go_away_within_its_own_callback) {
  const auto hive = serve();
  go_away_within_a_callback(*hive, member(*hive, "one"), [](SwarmAgent&) {});
}

BOOST_AUTO_TEST_CASE(what_was_written_before_it_went_away_within_a_callback_is_kept) {
  const auto hive = serve();
  TempDirectory scratch;
  AgentConfig config = member(*hive, "one");
  config.data = scratch.file("agent");
  go_away_within_a_callback(*hive, config, [](SwarmAgent& agent) {
    for (int i = 0; i < 100; ++i) (void)agent.incr("n");
  });
  // Its directory is free a moment later.
  std::unique_ptr<SwarmAgent> again;
  BOOST_REQUIRE(eventually([&] {
    auto opened = SwarmAgent::open(config);
    if (opened) again = std::move(*opened);
    return again != nullptr;
  }));
  BOOST_TEST(eventually([&] { return take(hive->get_state("bees", "n")).number == 100; }));
}

BOOST_AUTO_TEST_CASE(for_ever_is_a_time_too) {
  constexpr auto kForEver = std::chrono::milliseconds::max();
  const auto hive = serve();
  const auto one = join(member(*hive, "one"));
  const auto two = join(member(*hive, "two"));
  const HeldClaim held = take(one->claim("k"));
  std::thread later([&] {
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    take(hive->put_state("bees", "n", "v"));
    take(one->release_claim("k"));
  });
  const auto read = two->get("n", 2, kForEver);
  const auto claim = two->claim("k", {.wait = kForEver});
  later.join();
  BOOST_TEST(take(read).bytes == "v");
  BOOST_TEST(take(claim).token > held.token);
  BOOST_TEST(take(hive->synchronize_state("bees", "n", kForEver)).expected == 2u);
}

BOOST_AUTO_TEST_CASE(a_configuration_that_can_not_be_is_refused_with_a_text) {
  TempDirectory scratch;
  const auto code_of = [](AgentConfig config) {
    const auto opened = SwarmAgent::open(config);
    BOOST_REQUIRE(!opened.has_value());
    BOOST_TEST(!opened.error().text.empty());
    return opened.error().code;
  };
  BOOST_TEST((code_of({.swarm = "", .agent = "one"}) == StatusCode::kRejected));
  BOOST_TEST((code_of({.swarm = "bees", .agent = "~one"}) == StatusCode::kRejected));
  BOOST_TEST((code_of({.coordinator = "http://x", .swarm = "bees", .agent = "one"}) ==
              StatusCode::kRejected));
  const std::string data = scratch.file("agent");
  const auto agent = take(SwarmAgent::open({.swarm = "bees", .agent = "one", .data = data}));
  BOOST_TEST(
      (code_of({.swarm = "bees", .agent = "one", .data = data}) == StatusCode::kUnavailable));
}
