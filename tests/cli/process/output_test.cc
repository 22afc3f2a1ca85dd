#include "cli/process/output.h"

#include <sstream>
#include <string>

#include <boost/test/unit_test.hpp>
#include <fcntl.h>
#include <unistd.h>

namespace waggle::cli {
namespace {

BOOST_AUTO_TEST_CASE(nobodys_value_moves_the_cursor_of_a_terminal) {
  BOOST_TEST(printable("plain grüße") == "plain grüße");
  BOOST_TEST(printable(std::string("a\xe2\x80") + "\xaez") == "a\\u202ez");
  BOOST_TEST(printable("a\nb\tc") == "a\\nb\\tc");
  BOOST_TEST(printable("\x1b[31mred") == "\\x1b[31mred");
  BOOST_TEST(printable("\xc2\x9b"
                       "31m") == "\\u009b31m");
  BOOST_TEST(printable("\xff") == "\\xff");
  BOOST_TEST(printable(std::string_view("\0", 1)) == "\\x00");
}

BOOST_AUTO_TEST_CASE(text_is_cut_between_characters) {
  BOOST_TEST(printable("abcdef", 3) == "abc...");
  BOOST_TEST(printable("aä", 2) == "a...");
  BOOST_TEST(printable("abc", 3) == "abc");
}

BOOST_AUTO_TEST_CASE(columns_are_aligned_by_characters) {
  BOOST_TEST(table({{"KEY", "V"}, {"ä", "1"}, {"long", "2"}}) == "KEY   V\nä     1\nlong  2\n");
}

// Those that stand in whole lines of the log, and those that it says were left out: a thread that
// begins late says so more than once.
int messages_in(const std::string& log) {
  const std::string warning = "waggle: WARNING: ";
  int messages = 0;
  std::istringstream lines(log);
  for (std::string line; std::getline(lines, line).good();)
    messages += line.starts_with(warning) ? std::stoi(line.substr(warning.size())) : 1;
  return messages;
}

BOOST_AUTO_TEST_CASE(who_says_something_waits_for_no_reader_and_what_was_left_out_is_told) {
  int ends[2];
  BOOST_REQUIRE_EQUAL(pipe2(ends, O_CLOEXEC), 0);
  const int before = dup(STDERR_FILENO);
  dup2(ends[1], STDERR_FILENO);
  close(ends[1]);
  std::string read_later;
  {
    const MessageThread messages;
    // More than the pipe and what may wait. Without the thread this never ends.
    for (int i = 0; i < 2'000; ++i) say(std::string(1'000, 'x'));
    char some[4'096];
    while (messages_in(read_later) < 2'000)
      read_later.append(some, static_cast<std::size_t>(read(ends[0], some, sizeof some)));
    say("the last");
  }
  dup2(before, STDERR_FILENO);
  close(before);
  char rest[4'096];
  for (ssize_t size = 0; (size = read(ends[0], rest, sizeof rest)) > 0;)
    read_later.append(rest, static_cast<std::size_t>(size));
  close(ends[0]);
  BOOST_TEST(read_later.starts_with("waggle: xxx"));
  BOOST_TEST(messages_in(read_later) == 2'001);
  BOOST_TEST(read_later.contains("messages dropped because the output was not being read\n"));
  BOOST_TEST(read_later.ends_with("\nwaggle: the last\n"));
}

}  // namespace
}  // namespace waggle::cli
