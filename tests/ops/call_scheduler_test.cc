#include "ops/ordering/call_scheduler.h"

#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "ops/operation.h"
#include "protocol/calls/realtime.h"
#include "protocol/calls/rounds.h"
#include "tests/cpp/scratch.h"

namespace waggle::cli {
namespace {

// Makes calls of the operation table, and notes their fate. Calls are numbered from 1.
struct Scheduled {
  static constexpr std::uint64_t kFirstId = 100;

  int call(std::string_view json, bool from_handler = false) {
    const Request request = test::take(make_request(test::take(parse_json(json)), AgentId("ada")));
    Footprint touched = request.operation->touches(request);
    if (!request.command) touched.route = Footprint::Route::kDirect;
    const int number = static_cast<int>(++last);
    if (scheduler.admit(id(number), std::move(touched), from_handler)) {
      started.push_back(number);
    } else {
      scheduler.hold(id(number), 1, [this, number](const Status& turn) {
        if (turn) return started.push_back(number);
        errors[number] = turn.error().code;
      });
    }
    scheduler.advance(kHeldCallsMax);
    return number;
  }
  void finish(int number) {
    scheduler.finish(id(number));
    scheduler.advance(kHeldCallsMax);
  }
  // The calls that have started since the last time.
  std::string news() {
    std::string text;
    for (const int number : std::exchange(started, {}))
      text += (text.empty() ? "" : " ") + std::to_string(number);
    return text;
  }
  static RequestId id(int number) { return RequestId(kFirstId + static_cast<unsigned>(number)); }

  std::uint64_t last = 0;
  std::vector<int> started;
  std::map<int, Code> errors;
  std::vector<Command> posted;
  CallScheduler scheduler{
      {.next_request = [this] { return RequestId(kFirstId + ++last); },
       .post = [this](Command command) { posted.push_back(std::move(command)); },
       .flush = [] {},
       .interrupt =
           [this](RequestId request, const Error& error) {
             errors[static_cast<int>(request.value() - kFirstId)] = error.code;
           }}};
};

constexpr std::string_view kPutK = R"({"op":"put","key":"k","value":1})";
constexpr std::string_view kGetK = R"({"op":"get","key":"k"})";
constexpr std::string_view kOfferK = R"({"op":"offer","key":"k","value":1})";
constexpr std::string_view kSyncK = R"({"op":"sync","keys":["k"]})";
constexpr std::string_view kPutOther = R"({"op":"put","key":"other","value":1})";

}  // namespace

BOOST_AUTO_TEST_SUITE(call_order)

BOOST_AUTO_TEST_CASE(every_row_declares_what_it_touches) {
  for (const Operation& row : operations()) {
    BOOST_TEST_CONTEXT(row.name) {
      BOOST_REQUIRE(row.touches != nullptr);
      const Request request =
          test::take(make_request(row, test::take(parse_json(row.example)), AgentId("ada")));
      const Footprint touched = row.touches(request);
      // Real-time state is not kept in keys.
      if (request.command && holds_alternative<RealtimeCommand>(*request.command)) continue;
      const bool writes = row.effect != Effect::kRead && !request.arguments.flag("dry_run");
      if (touched.kind != Footprint::Kind::kLocal) BOOST_TEST(touched.changes == writes);
      if (writes) BOOST_TEST(!touched.empty());
    }
  }
}

BOOST_FIXTURE_TEST_CASE(calls_of_the_agent_core_stay_pipelined, Scheduled) {
  for (const std::string_view json : {kPutK, kGetK, kOfferK, kPutK}) call(json);
  call(R"({"op":"claim","pattern":"k"})");
  BOOST_TEST(news() == "1 2 3 4 5");
}

BOOST_AUTO_TEST_CASE(rounds_and_direct_calls_neither_overtake_nor_are_overtaken) {
  for (const std::string_view json :
       {kSyncK, std::string_view(R"({"op":"sync","keys":["k*"]})"),
        std::string_view(R"({"op":"restore","key":"k","at":1})"),
        std::string_view(R"({"op":"import","records":[{"key":"k","value":1}]})"),
        std::string_view(R"({"op":"delete_prefix","prefix":"k"})"),
        std::string_view(R"({"op":"purge","key":"k"})")})
    for (const std::string_view neighbour :
         {kPutK, kGetK, json, std::string_view(R"({"op":"claim","pattern":"k*"})"),
          std::string_view(R"({"op":"log","key":"k"})"),
          std::string_view(R"({"op":"put","key":"j","value":1,"depends_on":{"k":1}})"),
          std::string_view(R"({"op":"task_done","task_id":"t","writes":[{"key":"k","value":1}]})")})
      BOOST_TEST_CONTEXT(json << " between " << neighbour) {
        Scheduled calls;
        for (const std::string_view next : {neighbour, json, neighbour, kPutOther})
          calls.call(next);
        BOOST_TEST(calls.news() == "1 4");
        calls.finish(1);
        BOOST_TEST(calls.news() == "2");
        calls.finish(2);
        BOOST_TEST(calls.news() == "3");
      }
}

BOOST_FIXTURE_TEST_CASE(a_held_call_holds_up_the_calls_that_overlap_it, Scheduled) {
  call(kSyncK);
  call(R"({"op":"group","entries":[{"op":"incr","key":"k"},{"op":"incr","key":"other"}]})");
  call(kPutOther);
  call(R"({"op":"list","glob":"o*"})");
  BOOST_TEST(news() == "1");
  finish(1);
  BOOST_TEST(news() == "2 3 4");
}

BOOST_FIXTURE_TEST_CASE(a_round_of_all_keys_does_not_hold_up_tasks_or_messages, Scheduled) {
  call(R"({"op":"sync","all":true})");
  call(R"({"op":"task_add","title":"t"})");
  call(R"({"op":"message_send","to":"bob","body":1})");
  call(R"({"op":"claim_renew","pattern":"k"})");
  call(kPutOther);
  BOOST_TEST(news() == "1 2 3 4");
}

BOOST_FIXTURE_TEST_CASE(a_held_report_holds_up_requests_for_other_tasks, Scheduled) {
  call(kSyncK);
  call(R"({"op":"task_done","task_id":"t","writes":[{"key":"k","value":1}]})");
  call(R"({"op":"task_claim","of":"next-*"})");
  call(R"({"op":"task_claim","task_id":"other"})");
  BOOST_TEST(news() == "1");
  finish(1);
  BOOST_TEST(news() == "2 3 4");
}

BOOST_FIXTURE_TEST_CASE(offers_pass_a_waiting_round_and_the_calls_behind_it, Scheduled) {
  call(R"({"op":"sync","keys":["k"],"min_offers":2})");
  call(kGetK);
  call(kPutK);
  call(kSyncK);
  call(kOfferK);
  call(R"({"op":"withdraw","key":"k"})");
  BOOST_TEST(news() == "1 2 5 6");
  finish(1);
  BOOST_TEST(news() == "3");
}

BOOST_FIXTURE_TEST_CASE(a_read_that_waits_for_a_revision_holds_up_nothing, Scheduled) {
  call(R"({"op":"get","key":"k","at_least":9})");
  call(R"({"op":"restore","key":"k","at":1})");
  BOOST_TEST(news() == "1 2");
}

BOOST_FIXTURE_TEST_CASE(a_handler_never_waits_for_a_round, Scheduled) {
  call(kSyncK);
  call(kGetK, true);
  call(kPutK);
  BOOST_TEST(news() == "1 2");
  call(kPutK, true);
  BOOST_TEST(news() == "3 4");
}

BOOST_FIXTURE_TEST_CASE(offline_a_write_ends_the_calls_that_hold_it_up, Scheduled) {
  call(kSyncK);
  call(R"({"op":"sync","keys":["j"]})");
  call(kGetK);
  scheduler.set_offline("gone");
  scheduler.advance(kHeldCallsMax);
  BOOST_TEST(news() == "1 2 3");
  finish(3);
  call(R"({"op":"restore","key":"k","at":1})");
  call(kPutK);
  BOOST_TEST(news() == "5");
  BOOST_TEST((errors == std::map<int, Code>{{1, Code::kUnavailable}, {4, Code::kUnavailable}}));
  BOOST_REQUIRE(posted.size() == 1U);
  BOOST_TEST((get_as<SyncCommand>(posted.front()).request == id(1)));
}

BOOST_FIXTURE_TEST_CASE(offline_a_round_waits_for_earlier_writes_until_its_timeout, Scheduled) {
  scheduler.set_offline("gone");
  call(kPutK);
  call(R"({"op":"sync","keys":["k"],"timeout":"9m"})");
  BOOST_TEST(errors.empty());
  scheduler.advance(1, scheduler.next_expiry().value_or(CallScheduler::Clock::time_point()));
  BOOST_TEST((errors == std::map<int, Code>{{2, Code::kTimeout}}));
}

BOOST_FIXTURE_TEST_CASE(a_round_waits_for_the_writes_of_an_earlier_process, Scheduled) {
  scheduler.set_recovered_writes(1);
  call(kPutOther);
  call(kSyncK);
  BOOST_TEST(news() == "1");
  scheduler.on_recovered_write_settled();
  scheduler.advance(1);
  BOOST_TEST(news() == "2");
}

BOOST_FIXTURE_TEST_CASE(a_change_is_not_received_ahead_of_a_held_write, Scheduled) {
  call(kSyncK);
  call(kPutK);
  scheduler.note_received({{{Key("k"), {{}, Revision(5)}}, {Key("j"), {{}, Revision(5)}}}});
  BOOST_REQUIRE(posted.size() == 1U);
  BOOST_TEST(get_as<ReceivedCommand>(posted.back()).items.at(0).key.value() == "j");
  finish(1);
  BOOST_REQUIRE(posted.size() == 2U);
  BOOST_TEST(get_as<ReceivedCommand>(posted.back()).items.at(0).key.value() == "k");
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::cli
