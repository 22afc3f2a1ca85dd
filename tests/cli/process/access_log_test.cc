#include "cli/process/access_log.h"

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <boost/test/unit_test.hpp>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

namespace waggle::cli {
namespace {

struct Scratch {
  std::filesystem::path directory;
  Scratch() {
    std::string path = (std::filesystem::temp_directory_path() / "waggle-log-XXXXXX").string();
    BOOST_REQUIRE(mkdtemp(path.data()) != nullptr);
    directory = path;
  }
  ~Scratch() { std::filesystem::remove_all(directory); }
  [[nodiscard]] std::string file(const char* name) const { return directory / name; }
  [[nodiscard]] std::string text(const char* name) const {
    std::ostringstream text;
    text << std::ifstream(file(name)).rdbuf();
    return text.str();
  }
};

AccessNote note(std::int64_t at, const std::string& why) {
  AccessNote note;
  note.wall_millis = at;
  note.agent = "a\"b";
  note.what = "write";
  note.on = "plan/a";
  note.why = why;
  return note;
}

BOOST_AUTO_TEST_CASE(a_file_that_was_moved_away_is_begun_anew) {
  const Scratch scratch;
  auto log = AccessLog::open(scratch.file("log"));
  BOOST_REQUIRE(log);
  (*log)->add(note(0, "first"));
  std::filesystem::rename(scratch.file("log"), scratch.file("old"));
  BOOST_REQUIRE((*log)->reopen());
  (*log)->add(note(1, "second"));
  BOOST_TEST(scratch.text("old").find("first") != std::string::npos);
  BOOST_TEST(scratch.text("old").find("second") == std::string::npos);
  BOOST_TEST(scratch.text("log").find("second") != std::string::npos);
  // Where it can't be: on in the old one.
  std::filesystem::rename(scratch.file("log"), scratch.file("kept"));
  std::filesystem::create_directory(scratch.file("log"));
  BOOST_TEST(!(*log)->reopen());
  (*log)->add(note(2, "third"));
  BOOST_TEST(scratch.text("kept").find("third") != std::string::npos);
}

BOOST_AUTO_TEST_CASE(a_note_is_one_line_and_what_is_not_known_is_absent) {
  const Scratch scratch;
  {
    auto log = AccessLog::open(scratch.file("log"));
    BOOST_REQUIRE(log);
    (*log)->add(note(0, "line\nbreak"));
  }
  BOOST_TEST(scratch.text("log") ==
             "{\"at\":\"1970-01-01T00:00:00.000Z\",\"refused\":true,\"agent\":\"a\\\"b\","
             "\"what\":\"write\",\"on\":\"plan/a\",\"why\":\"line\\nbreak\"}\n");
  // Added to, after a restart too; for its owner only.
  {
    auto log = AccessLog::open(scratch.file("log"));
    (*log)->add(note(1, "second"));
  }
  BOOST_TEST(scratch.text("log").find("line\\nbreak") != std::string::npos);
  BOOST_TEST(scratch.text("log").find("second") != std::string::npos);
  BOOST_TEST((std::filesystem::status(scratch.file("log")).permissions() ==
              (std::filesystem::perms::owner_read | std::filesystem::perms::owner_write)));
}

BOOST_AUTO_TEST_CASE(a_full_file_moves_on_and_the_oldest_goes) {
  const Scratch scratch;
  auto log = AccessLog::open(scratch.file("log"), {.file_bytes = 100, .files = 3});
  for (int i = 0; i < 5; ++i) (*log)->add(note(i * 1'000, "number " + std::to_string(i)));
  BOOST_TEST(scratch.text("log").find("number 4") != std::string::npos);
  BOOST_TEST(scratch.text("log.1").find("number 3") != std::string::npos);
  BOOST_TEST(scratch.text("log.2").find("number 2") != std::string::npos);
  BOOST_TEST(!std::filesystem::exists(scratch.file("log.3")));
}

BOOST_AUTO_TEST_CASE(a_flood_is_counted_and_not_written) {
  const Scratch scratch;
  auto log = AccessLog::open(scratch.file("log"), {.lines_a_second = 3});
  for (int i = 0; i < 10; ++i) (*log)->add(note(5'000 + i, "flood"));
  (*log)->add(note(6'000, "after"));
  const std::string text = scratch.text("log");
  BOOST_TEST(std::count(text.begin(), text.end(), '\n') == 5);
  BOOST_TEST(text.find("\"left_out\":7") != std::string::npos);
  BOOST_TEST(text.find("after") != std::string::npos);
}

// The file may grow by so much, while this lives.
struct RoomFor {
  rlimit before{};
  explicit RoomFor(std::uint64_t bytes) {
    std::signal(SIGXFSZ, SIG_IGN);
    BOOST_REQUIRE(getrlimit(RLIMIT_FSIZE, &before) == 0);
    rlimit small = before;
    small.rlim_cur = bytes;
    BOOST_REQUIRE(setrlimit(RLIMIT_FSIZE, &small) == 0);
  }
  ~RoomFor() { (void)setrlimit(RLIMIT_FSIZE, &before); }
};

BOOST_AUTO_TEST_CASE(a_line_cut_short_by_a_full_disk_spoils_no_other_and_is_counted) {
  const Scratch scratch;
  auto log = AccessLog::open(scratch.file("log"));
  (*log)->add(note(1'000, "first"));
  const std::string first = scratch.text("log");
  {
    const RoomFor room(first.size() + 5);
    (*log)->add(note(2'000, "cut"));
    (*log)->add(note(2'001, "missed"));
  }
  (*log)->add(note(3'000, "after"));
  log->reset();
  const std::string after = scratch.text("log");
  BOOST_TEST(after.starts_with(first +
                               "{\"at\"\n{\"at\":\"1970-01-01T00:00:03.000Z\",\"left_out\":2}\n{"));
  // A line that a crash cut short, too.
  std::ofstream(scratch.file("log"), std::ios::app) << "{\"at\":";
  log = AccessLog::open(scratch.file("log"));
  (*log)->add(note(4'000, "again"));
  BOOST_TEST(scratch.text("log").starts_with(after + "{\"at\":\n{\"at\":\"1970-01-01T00:00:04"));
}

BOOST_AUTO_TEST_CASE(a_pipe_that_nobody_reads_holds_nobody_up) {
  const Scratch scratch;
  const std::string path = scratch.file("pipe");
  BOOST_REQUIRE(mkfifo(path.c_str(), 0600) == 0);
  BOOST_TEST(!AccessLog::open(path));  // instead of waiting for a reader
  const int reader = ::open(path.c_str(), O_RDONLY | O_NONBLOCK);
  const auto log = AccessLog::open(path, {.lines_a_second = UINT64_MAX});
  BOOST_REQUIRE(log);
  for (int i = 0; i < 5'000; ++i) (*log)->add(note(1'000, "more than a pipe holds"));
  close(reader);
}

BOOST_AUTO_TEST_CASE(what_can_not_be_opened_is_said) {
  const auto log = AccessLog::open("/nowhere/at/all");
  BOOST_REQUIRE(!log);
  BOOST_TEST(log.error().text.find("/nowhere/at/all") != std::string::npos);
}

}  // namespace
}  // namespace waggle::cli
