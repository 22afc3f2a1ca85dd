#include "base/check.h"

#include <array>
#include <csignal>
#include <deque>
#include <string>

#include <boost/test/unit_test.hpp>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

namespace waggle::check_test {

// Runs `failing` in a child that must abort, and returns its standard error.
[[gnu::noinline]] std::string message_of_abort(void (*failing)()) {
  std::array<int, 2> ends{};
  BOOST_REQUIRE(pipe(ends.data()) == 0);
  const pid_t child = fork();
  if (child == 0) {
    const rlimit no_core_file{};
    setrlimit(RLIMIT_CORE, &no_core_file);
    std::signal(SIGABRT, SIG_DFL);
    dup2(ends[1], STDERR_FILENO);
    failing();
    _exit(0);
  }
  close(ends[1]);
  std::string message;
  for (char next = 0; read(ends[0], &next, 1) == 1;) message += next;
  close(ends[0]);
  int status = 0;
  waitpid(child, &status, 0);
  BOOST_TEST((WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT));
  return message;
}

BOOST_AUTO_TEST_CASE(a_failed_check_prints_its_condition_and_its_stack) {
  const std::string message = message_of_abort([] { WAGGLE_CHECK(getpid() == 0, "the reason"); });
  for (const char* part : {"getpid() == 0", "check_test.cc", "the reason", "message_of_abort"})
    BOOST_TEST(message.contains(part), message);
}

BOOST_AUTO_TEST_CASE(a_bad_access_to_a_container_is_a_failed_check) {
  const std::string message = message_of_abort([] { std::deque<int>().pop_front(); });
  for (const char* part : {"internal check failed", "pop_front", "message_of_abort"})
    BOOST_TEST(message.contains(part), message);
}

}  // namespace waggle::check_test
