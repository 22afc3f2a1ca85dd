// The formats that a policy can have checked. schema_suite.cc checks conformance.

#include "resolver/schema/formats.h"

#include <initializer_list>
#include <string_view>

#include <boost/test/unit_test.hpp>

namespace waggle::schema {
namespace {

BOOST_AUTO_TEST_SUITE(formats_test)

using Texts = std::initializer_list<std::string_view>;

void expect_format(std::string_view name, Texts valid, Texts invalid) {
  const StringFormat* const format = find_format(name);
  BOOST_REQUIRE(format != nullptr);
  for (const std::string_view text : valid) BOOST_TEST(format->accepts(text), text);
  for (const std::string_view text : invalid) BOOST_TEST(!format->accepts(text), text);
  BOOST_TEST(!format->accepts(""));
}

BOOST_AUTO_TEST_CASE(dates_and_times_follow_the_calendar) {
  expect_format("date", {"2028-02-29", "2030-08-09"}, {"2100-02-29", "2030-13-01", "2030-1-01"});
  expect_format(
      "date-time", {"2030-01-31T09:00:08.5Z", "2017-01-01T00:59:60+01:00"},
      {"2030-01-31", "2030-01-31T09:00:00", "2030-04-31T09:00:00Z", "2016-12-31T23:59:60+01:00"});
}

BOOST_AUTO_TEST_CASE(identifiers_and_addresses_follow_their_grammars) {
  for (const char* name : {"uuid", "uuid4"})
    expect_format(name, {"0000000a-000B-4000-8000-000000000001"},
                  {"0000000a000b40008000000000000001"});
  expect_format("email", {"ada+bees@hive.example", R"("a [b"@[192.0.2.1])", "a@[IPv6:2001:db8::1]"},
                {"ada", "a..b@hive.example", "a@-hive.example", "a@[192.0.2]", "a@b\n"});
  expect_format("uri", {"https://a:b@[2001:db8::1]:80/a%20b?c=/#d", "urn:bee:1", "file:///a"},
                {"hive.example/a", "https://hive.example/a b", "https://[1:2]/", "a://b:c"});
  BOOST_TEST(find_format("password") == nullptr);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle::schema
