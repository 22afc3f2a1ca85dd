// What an agent can read of detached values, with and without a connection.

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "features/tasks/task.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/reads.h"
#include "protocol/calls/writes.h"
#include "protocol/messages/values.h"
#include "protocol/values/detached.h"
#include "tests/sim/small_world.h"

namespace waggle::sim::value_cache_test {
namespace {

constexpr std::size_t kReader = 0;
constexpr std::size_t kWriter = 1;

struct DetachingWorld : SmallWorld {
  DetachingWorld()
      : SmallWorld(kPlan, {.power_failures = false,
                           .intercept = [this](std::size_t, const MessagePtr& message) {
                             fetches += holds_alternative<ValueRequest>(*message);
                             return loses_fetches && holds_alternative<ValueRequest>(*message)
                                        ? nullptr
                                        : message;
                           }}) {
    on_delivery = [this](std::size_t, const Delivery& delivery) {
      if (const auto* done = get_if<ReadDone>(&delivery))
        answer = register_of(done->changes.at(0).record.get()).value().bytes;
      if (const auto* failure = get_if<CommandFailed>(&delivery)) answer = failure->error.text;
      if (const auto* done = get_if<ClaimDone>(&delivery)) grant = done->result;
    };
    run_for(500);
  }

  void write(std::size_t n, Entry entry) {
    post(n, WriteCommand{RequestId(++requests), {std::move(entry)}});
    run_for(50);
  }
  void put(std::size_t n, const std::string& key, std::string value) {
    write(n, {Key(key),
              {},
              PutOp{ContentType::kText, std::move(value)},
              {{kDetachMetadata, kDetachWanted}}});
  }
  void put_task(std::size_t n, const std::string& id, std::string json) {
    write(n, {task_key(id), {}, PutOp{ContentType::kJson, std::move(json)}, {}});
  }
  void take_task(std::size_t n, const std::string& id) {
    ClaimCommand take;
    take.request = RequestId(++requests);
    take.pattern = task_key(id).value();
    take.ttl_millis = 600'000;
    post(n, std::move(take));
    run_for(50);
  }
  // The value, or the text of the error.
  std::string read(std::size_t n, const std::string& key) {
    answer.reset();
    ReadCommand command;
    command.request = RequestId(++requests);
    command.keys = {Key(key)};
    post(n, std::move(command));
    for (int step = 0; step < 1'000 && !answer; ++step) run_for(20);
    return answer.value();
  }
  bool is_uncached(std::size_t n, const std::string& key) {
    return read(n, key).contains("not in this agent's cache");
  }
  void restart_offline(std::size_t n) {
    set_offline(n, true);
    restart(n);
  }

  static inline const Plan kPlan = Plan::calm(kDevices);
  std::optional<std::string> answer;
  ClaimResult grant;
  std::uint64_t requests = 0;
  std::size_t fetches = 0;
  bool loses_fetches = false;
};

}  // namespace

BOOST_FIXTURE_TEST_SUITE(value_cache_test, DetachingWorld)

BOOST_AUTO_TEST_CASE(a_value_is_fetched_by_its_first_read_only) {
  put(kWriter, "k", "value");
  BOOST_TEST(stub_of(register_in(agent(kReader).replica().find(Key("k")).get())).has_value());
  BOOST_TEST(read(kWriter, "k") == "value");
  BOOST_TEST(fetches == 0U);
  for (int i = 0; i < 2; ++i) BOOST_TEST(read(kReader, "k") == "value");
  BOOST_TEST(fetches == 1U);
}

BOOST_AUTO_TEST_CASE(offline_an_agent_reads_what_it_has_read_or_written_also_after_a_restart) {
  put(kWriter, "read", "one");
  put(kWriter, "unread", "two");
  put(kReader, "written", "three");
  BOOST_TEST(read(kReader, "read") == "one");
  restart_offline(kReader);
  BOOST_TEST(read(kReader, "read") == "one");
  BOOST_TEST(read(kReader, "written") == "three");
  BOOST_TEST(is_uncached(kReader, "unread"));
  set_offline(kReader, false);
  run_for(20'000);
  BOOST_TEST(read(kReader, "unread") == "two");
}

BOOST_AUTO_TEST_CASE(a_failed_read_does_not_count_as_received) {
  put(kWriter, "k", "first");
  BOOST_TEST(read(kReader, "k") == "first");
  put(kWriter, "k", "second");
  loses_fetches = true;
  BOOST_TEST(read(kReader, "k").contains("in time"));
  loses_fetches = false;
  write(kReader, {Key("k"), ExpectUnchanged{}, PutOp{ContentType::kText, "from first"}, {}});
  BOOST_TEST(read(kWriter, "k") == "second");
}

BOOST_AUTO_TEST_CASE(a_replaced_or_deleted_value_leaves_the_agents_disk) {
  const auto cached = [&] {
    restart(kReader);
    run_for(500);
    return std::ranges::count(store_of(kReader).durable().load_agent().aux, AuxTable::kCachedValues,
                              &AuxRow::table);
  };
  for (const char* key : {"replaced", "deleted", "cleared"}) {
    put(kWriter, key, "value");
    BOOST_TEST(read(kReader, key) == "value");
  }
  BOOST_TEST(cached() == 3);
  put(kWriter, "replaced", "other");
  write(kWriter, {Key("deleted"), {}, DeleteOp{}, {}});
  BOOST_TEST(cached() == 1);
  write(kWriter, {{}, {}, ClearOp{}, {}});
  BOOST_TEST(cached() == 0);
}

BOOST_AUTO_TEST_CASE(a_full_cache_drops_the_least_recently_used_values) {
  const std::string value(limits::kValueBytes, 'x');
  for (int i = 0; i < 33; ++i) {
    put(kReader, std::to_string(i), value);
    if (i == 20) BOOST_TEST((read(kReader, "0") == value));
  }
  restart_offline(kReader);
  BOOST_TEST((read(kReader, "0") == value));
  BOOST_TEST(is_uncached(kReader, "1"));
  BOOST_TEST((read(kReader, "32") == value));
}

BOOST_AUTO_TEST_CASE(offline_an_agent_reads_the_tasks_that_it_added_or_holds) {
  const std::string body(5'000, 'b');
  put_task(kWriter, "t", fmt::format(R"({{"title":"t","body":"{}"}})", body));
  take_task(kReader, "t");
  for (std::size_t n = 0; n < kDevices; ++n) restart_offline(n);
  BOOST_TEST(read(kWriter, task_key("t").value()).contains(body));
  BOOST_TEST(read(kReader, task_key("t").value()).contains(body));
  BOOST_TEST(is_uncached(2, task_key("t").value()));
}

BOOST_AUTO_TEST_CASE(a_worker_gets_all_results_of_its_dependencies_though_they_fit_no_message) {
  const auto result_of = [](const std::string& id) {
    return '"' + std::string(250'000, id[0]) + '"';
  };
  std::vector<std::string> ids;
  for (char letter = 'a'; letter <= 'l'; ++letter) {
    const std::string& id = ids.emplace_back(1, letter);
    put_task(kWriter, id, R"({"title":"t"})");
    take_task(kWriter, id);
    put_task(kWriter, id, fmt::format(R"({{"state":"done","result":{}}})", result_of(id)));
  }
  put_task(kWriter, "last",
           fmt::format(R"({{"title":"t","after":["{}"]}})", fmt::join(ids, R"(",")")));
  take_task(kReader, "last");
  BOOST_TEST(fetches > 0U);
  BOOST_TEST(grant.results_omitted.empty());
  BOOST_TEST(grant.results.size() == ids.size());
  for (const auto& [id, result] : grant.results) BOOST_TEST((result == result_of(id)));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle::sim::value_cache_test
