#include "protocol/writes/compact_outcomes.h"

#include <boost/test/unit_test.hpp>

#include "base/limits.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(compact_outcomes)

std::vector<Outcome> commits(std::size_t count) {
  std::vector<Outcome> outcomes(count);
  for (std::size_t i = 0; i < count; ++i) {
    outcomes[i].code = Code::kCommitted;
    outcomes[i].level = Level::kDurable;
    outcomes[i].changed = true;
    outcomes[i].revision = Revision(7 + 2 * i);
  }
  return outcomes;
}

BOOST_AUTO_TEST_CASE(plain_commits_take_a_byte_each) {
  BOOST_TEST(encode_compact_outcomes(commits(3)).value() == "\xff\x03\x07\x02\x02");
  const std::vector<Outcome> window = commits(limits::kWindow);
  BOOST_TEST((decode_compact_outcomes(encode_compact_outcomes(window).value()).value() == window));
}

BOOST_AUTO_TEST_CASE(outcomes_that_say_more_have_no_compact_form) {
  std::vector<std::vector<Outcome>> cases(6, commits(2));
  cases.push_back(commits(limits::kWindow + 1));
  cases[0].clear();
  cases[1][1].text = "merged";
  cases[2][1].changed = false;
  cases[3][1].level = Level::kWritten;
  cases[4][1].revision = Revision(1);
  cases[5][0].code = Code::kConflict;
  for (const auto& outcomes : cases) BOOST_TEST(!encode_compact_outcomes(outcomes));
}

BOOST_AUTO_TEST_CASE(damaged_bytes_are_corrupt) {
  for (const std::string& bytes :
       std::vector<std::string>{"", "\xff\x03", "\xfe\x03\x01", "\xff\x04\x01", "\xff\x03\x80",
                                "\xff\x03" + std::string(9, '\xff') + '\x01',
                                "\xff\x03" + std::string(limits::kWindow + 1, '\x01')}) {
    const auto decoded = decode_compact_outcomes(bytes);
    BOOST_TEST((!decoded && decoded.error().code == Code::kCorrupt));
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
