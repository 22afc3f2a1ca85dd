// Files of group keys, and which of several seals and opens.

#include "runtime/io/keys/group_keys.h"

#include <fstream>
#include <sstream>

#include <boost/test/unit_test.hpp>
#include <sys/stat.h>

#include "tests/error_text.h"
#include "tests/runtime/io/scratch.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(group_keys_test)

using test::TempDirectory;

const SwarmId kSwarm("s");
const Register kPlain{ContentType::kText, "plain"};

std::string content_of(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

struct Files {
  TempDirectory directory;
  std::string make(const char* name, std::vector<std::string> patterns) const {
    std::string path = directory.file(name);
    const Result<GroupKeyPtr> key = new_group_key_file(path, std::move(patterns));
    BOOST_REQUIRE_MESSAGE(key, error_text(key));
    return path;
  }
  std::string refused(const std::string& text, mode_t mode = 0600) const {
    const std::string path = directory.file("given");
    std::ofstream(path) << text;
    chmod(path.c_str(), mode);
    const Result<GroupKeyPtr> key = read_group_key(path);
    return key ? "" : key.error().text;
  }
};
GroupKeysPtr keys(const std::vector<std::string>& paths) {
  Result<GroupKeysPtr> read = read_group_keys(paths);
  BOOST_REQUIRE_MESSAGE(read, error_text(read));
  return *read;
}
bool says(std::string_view text, std::string_view what) {
  return text.find(what) != std::string_view::npos;
}
Unopened why(const Register& value) {
  BOOST_REQUIRE((value.content == ContentType::kSealed));
  return note_of(value).why;
}

BOOST_AUTO_TEST_CASE(a_file_says_what_it_is_for_and_is_read_as_it_was_made) {
  const Files files;
  const std::string path = files.make("team", {"secret/*", "plan/a goal"});
  struct stat about{};
  BOOST_REQUIRE(stat(path.c_str(), &about) == 0);
  BOOST_TEST((about.st_mode & 0777) == 0600u);
  const GroupKeyPtr read = read_group_key(path).value();
  BOOST_TEST(read->patterns == (std::vector<std::string>{"secret/*", "plan/a goal"}),
             boost::test_tools::per_element());
  BOOST_TEST(read->is_for("secret/a/b"));
  BOOST_TEST(read->is_for("plan/a goal"));
  BOOST_TEST(!read->is_for("plan/b"));
  BOOST_TEST(says(content_of(path), to_hex(read->sealing.fingerprint())));
  BOOST_TEST(!new_group_key_file(path, {"x"}));  // never overwritten
}

BOOST_AUTO_TEST_CASE(a_pattern_of_everything_is_not_for_the_coordinators_own_keys) {
  const Files files;
  const GroupKeyPtr key = read_group_key(files.make("all", {"*"})).value();
  BOOST_TEST(key->is_for("x"));
  BOOST_TEST(!key->is_for("~proposal/x"));
  BOOST_TEST(!new_group_key_file(files.directory.file("other"), {"~task/*"}));
}

BOOST_AUTO_TEST_CASE(what_is_no_group_key_is_refused_with_the_reason) {
  const Files files;
  const std::string good = content_of(files.make("team", {"secret/*"}));
  BOOST_TEST(files.refused(good) == "");
  BOOST_TEST(says(files.refused(good, 0640), "accessible to other users"));
  BOOST_TEST(says(files.refused(""), "contains no key"));
  BOOST_TEST(says(files.refused(good + good), "two keys"));
  BOOST_TEST(says(files.refused("waggle-group-key-1 abc\nfor x\n"), "damaged"));
  BOOST_TEST(says(files.refused(good.substr(0, good.find("\nfor "))), "for PATTERN"));
  BOOST_TEST(says(files.refused(good + "until tomorrow\n"), "for PATTERN"));
  BOOST_TEST(says(files.refused(good + "for ~claim/*\n"), "cannot be sealed"));
  const std::string path = files.make("twice", {"a"});
  BOOST_TEST(says(read_group_keys({path, path}).error().text, "twice"));
  BOOST_TEST((read_group_keys({}).value() == nullptr));
}

BOOST_AUTO_TEST_CASE(the_first_key_seals_and_each_opens_what_it_sealed) {
  const Files files;
  const std::string old_file = files.make("old", {"secret/*"});
  const std::string new_file = files.make("new", {"secret/*"});
  const Key key("secret/x");
  const GroupKeysPtr before = keys({old_file});
  const GroupKeysPtr learns = keys({old_file, new_file});
  const GroupKeysPtr after = keys({new_file, old_file});
  const Register by_old = learns->seal(kSwarm, key, kPlain).value();
  const Register by_new = after->seal(kSwarm, key, kPlain).value();
  BOOST_TEST((before->seal(kSwarm, key, kPlain).value() == by_old));
  BOOST_TEST((by_new != by_old));
  for (const GroupKeysPtr& both : {learns, after}) {
    BOOST_TEST((both->open(kSwarm, key, by_old) == kPlain));
    BOOST_TEST((both->open(kSwarm, key, by_new) == kPlain));
  }
  BOOST_TEST((why(before->open(kSwarm, key, by_new)) == Unopened::kNoKey));
}

BOOST_AUTO_TEST_CASE(what_nobody_vouches_for_is_not_shown) {
  const Files files;
  const GroupKeysPtr both =
      keys({files.make("secret", {"secret/*"}), files.make("team", {"team/*"})});
  const Key key("secret/x");
  const Register sealed = both->seal(kSwarm, key, kPlain).value();
  Register changed = sealed;
  changed.bytes.back() = static_cast<char>(changed.bytes.back() ^ 1);
  BOOST_TEST((why(both->open(kSwarm, key, changed)) == Unopened::kForged));
  BOOST_TEST((why(both->open(kSwarm, Key("secret/y"), sealed)) == Unopened::kForged));
  BOOST_TEST((why(both->open(kSwarm, key, kPlain)) == Unopened::kNotSealed));
  // Who has the key of `team/*` alone can't speak under `secret/*`.
  const GroupKeyPtr team = read_group_key(files.directory.file("team")).value();
  const Register smuggled = team->sealing.seal(kSwarm, key, kPlain).value();
  BOOST_TEST((why(both->open(kSwarm, key, smuggled)) == Unopened::kForged));
  BOOST_TEST((both->open(kSwarm, Key("other"), kPlain) == kPlain));

  auto counter = std::make_shared<Record>();
  counter->value = Counter{3};
  BOOST_TEST((both->open(kSwarm, Key("other"), RecordPtr(counter)) == counter));
  const RecordPtr opened = both->open(kSwarm, key, RecordPtr(counter));
  BOOST_TEST((why(*register_of(opened.get())) == Unopened::kNotSealed));
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
