// Messages, long-running tasks, claims on files and richer values, as a user of the library sees
// them.

#include <chrono>
#include <string>

#include <boost/test/unit_test.hpp>
#include <waggle/elements.h>
#include <waggle/messages.h>
#include <waggle/tasks.h>

#include "tests/cpp/scratch.h"

using namespace waggle;
using namespace waggle::test;

BOOST_AUTO_TEST_CASE(a_message_is_answered_and_acknowledged) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  Mailbox asks(*ada);
  Mailbox answers(*bob);
  BOOST_TEST(take(bob->wait(take(answers.describe({.capabilities = {{"c"}}})), kPatience)).ok());
  const SentMessage sent = take(asks.send({.body_json = R"({"n": 1})", .capability = "c"}));
  BOOST_TEST(sent.recipients == 1U);
  const ReceivedMessage question = take(answers.receive({.wait = kPatience})).at(0);
  BOOST_TEST((question.from == "ada" && question.body_json == R"({"n":1})"));
  BOOST_TEST((question.deliveries == 1U && take(answers.receive()).at(0).deliveries == 2U));
  BOOST_TEST(take(bob->wait(take(answers.acknowledge({})), kPatience)).ok());
  (void)take(answers.acknowledge({question.id}));
  (void)take(answers.post({.body_json = "2", .reply_to = question.id}));
  BOOST_TEST(take(answers.receive()).empty());
  BOOST_TEST(take(asks.receive({.wait = kPatience, .reply_to = sent.id})).at(0).body_json == "2");
  BOOST_TEST((asks.send({.to = "eve", .body_json = "1"}).error().code == StatusCode::kRejected));
  BOOST_TEST(!asks.send({.body_json = "1", .all = true, .capability = ""}).has_value());

  BOOST_TEST(take(hive->get_topology_info()).agent_count == 2U);
  BOOST_TEST(take(hive->broadcast_message("coordinator", R"("sync")")) == 2U);
  BOOST_TEST(take(answers.receive()).at(0).from == "coordinator");
}

BOOST_AUTO_TEST_CASE(results_reach_dependent_tasks_and_those_who_wait) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  TaskBoard board(*ada);
  (void)take(board.add({.title = "fetch", .id = "z", .deadline = std::chrono::hours(1)}));
  (void)take(board.add({.title = "count", .after = {"z"}, .id = "a"}));
  BOOST_TEST((board.wait({"z"}, {}).error().code == StatusCode::kTimeout));
  BOOST_TEST(board.fail(take(board.claim()).id, "busy", std::chrono::milliseconds(1)).has_value());
  BOOST_TEST(
      board.done(take(board.claim({.wait = kPatience})).id, {.result_json = "7"}).has_value());
  BOOST_TEST(take(board.claim()).results_json.at("z") == "7");
  BOOST_TEST(board.done("a", {.result_json = "8"}).has_value());
  const auto ended = take(board.wait({"z", "a"}, kPatience));
  BOOST_TEST((ended.at(0).result_json == "7" && ended.at(1).result_json == "8"));
}

BOOST_AUTO_TEST_CASE(a_claim_on_a_directory_covers_its_files) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  BOOST_TEST(take(ada->claim("~path/./src/")).pattern == "~path/src");
  BOOST_TEST((bob->claim("~path/src/a.c").error().code == StatusCode::kConflict));
  BOOST_TEST(ada->release_claim("~path/src/**").has_value());
  BOOST_TEST(bob->claim("~path/src/a.c").has_value());
}

BOOST_AUTO_TEST_CASE(several_paths_are_one_claim) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const auto bob = join(member(*hive, "bob"));
  const HeldClaim held = take(ada->claim_paths({"a.c", "b.c"}));
  BOOST_TEST((bob->claim_paths({"b.c", "c.c"}).error().code == StatusCode::kConflict));
  BOOST_TEST(take(bob->claim_state("~path/b.c")).token == held.token);
  BOOST_TEST(ada->release_claim(held.pattern).has_value());
  BOOST_TEST(bob->claim_paths({"b.c", "c.c"}).has_value());
}

BOOST_AUTO_TEST_CASE(handles_take_long_strings_and_empty_chunks) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  const std::string text(5'000, 'x');
  for (const auto& write : {ada->list_of("l").append({text}), ada->list_of("l").insert(0, {text}),
                            ada->list_of("l").append({}), ada->write(WriteGroup().add("s", text))})
    BOOST_TEST(take(ada->wait(take(write), kPatience)).ok());
  BOOST_TEST((take(ada->list_of("l").elements()) == std::vector{text, text}));
  BOOST_TEST((take(ada->set("s").elements()) == std::vector{text}));
}

BOOST_AUTO_TEST_CASE(handles_take_decimals_and_objects) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  AgentCounter cost = ada->counter("cost");
  (void)take(cost.add(Decimal("0.03")));
  BOOST_TEST(take(cost.exact()).text == "0.03");
  BOOST_TEST((cost.value().error().code == StatusCode::kConflict));
  (void)take(cost.add(Decimal("0.97")));
  BOOST_TEST(take(cost.value()) == 1);
  BOOST_TEST((cost.add(Decimal("much")).error().code == StatusCode::kRejected));

  (void)take(ada->list_of("chat").append({take(json_element(R"({"b": 1, "a": 2})")), "text"}));
  const auto chat = take(ada->list_of("chat").elements());
  BOOST_TEST(json_of_element(chat.at(0)).value_or("") == R"({"a":2,"b":1})");
  BOOST_TEST(!json_of_element(chat.at(1)));
}
