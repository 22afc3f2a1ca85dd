// Whatever the application throws ends as a failure or a warning.

#include <istream>

#include <waggle/tasks.h>

#include "tests/cpp/warning_log.h"

namespace waggle::test::exceptions {

template <typename Returned = void>
constexpr auto kThrows = [](const auto&...) -> Returned { throw 7; };

struct ThrowingBuffer : std::streambuf {
  int_type underflow() override { throw 7; }
  int_type overflow(int_type /*byte*/) override { throw 7; }
  pos_type seekoff(off_type /*offset*/, std::ios::seekdir /*from*/,
                   std::ios::openmode /*mode*/) override {
    throw 7;
  }
};

BOOST_AUTO_TEST_CASE(a_stream_that_throws_fails_its_call) {
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  ThrowingBuffer buffer;
  std::iostream stream(&buffer);
  stream.exceptions(std::ios::badbit);
  for (const std::size_t size : {1U, 2U << 20}) {
    committed(ada->commit(WriteGroup().put("k", std::string(size, 'x')), kPatience));
    BOOST_TEST(!ada->get_stream("k", stream).has_value());
    stream.clear();
    BOOST_TEST(!hive->get_stream("bees", "k", stream).has_value());
    stream.clear();
  }
  BOOST_TEST(!ada->put_stream("k", stream).has_value());
}

BOOST_AUTO_TEST_CASE(callbacks_and_handlers_that_throw_become_warnings) {
  const auto hive = serve();
  WarningLog log;
  const auto ada = join(member(*hive, "ada"),
                        log.events({.on_change = kThrows<>,
                                    .on_settled = kThrows<>,
                                    .on_proposal = kThrows<Vote>,
                                    .on_state_request = kThrows<std::vector<StateOffer>>}));
  const ScopedWatch watch = take(ada->watch("~proposal/*", kThrows<>));
  committed(ada->commit(WriteGroup().put_json("~proposal/a", R"({"title":"go"})"), kPatience));
  (void)hive->synchronize_state("bees", "n", kPatience);
  for (const char* text : {"on_change threw", "a callback threw", "on_proposal threw",
                           "watch's callback threw", "handler failed"})
    BOOST_TEST(log.gets(text), text);
}

BOOST_AUTO_TEST_CASE(functions_that_throw_fail_their_operation) {
  const auto hive = serve({.rules = {{.prefix = "checked", .validate = kThrows<Expected<void>>}}});
  const auto ada = join(member(*hive, "ada"), {.on_link = kThrows<>, .on_warning = kThrows<>});
  BOOST_TEST(!take(unchecked(hive->put_state("bees", "checked", "x"))).ok());
  BOOST_TEST(
      !take(unchecked(ada->wait(take(ada->update("k", kThrows<WriteGroup>)), kPatience))).ok());
  take(TaskBoard(*ada).add({.title = "throws"}));
  BOOST_TEST((take(TaskBoard(*ada).run_next(kThrows<TaskEnd>)) == TaskOutcome::kFailed));
  BOOST_TEST(
      !StateSynchronizer::open({.algorithms = {{"odd", kThrows<ProposalState>}}}).has_value());
  BOOST_TEST(!StateSynchronizer::open({.mergers = {{"odd", kThrows<std::string>, {"a", "b"}}}})
                  .has_value());
}

}  // namespace waggle::test::exceptions
