#include "base/append_buffer.h"

#include <string>

#include <boost/test/unit_test.hpp>

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(append_buffer)

BOOST_AUTO_TEST_CASE(its_bytes_survive_growing_and_it_is_reusable_after_take) {
  AppendBuffer buffer(600);
  for (std::size_t size = 0; size < 1'200; ++size) {
    const std::string filler(size, static_cast<char>('a' + size % 26));
    buffer.append('<');
    buffer.append(filler);
    buffer.append_little_endian(0x3837363534333231);
    const std::string expected = "<" + filler + "12345678";
    BOOST_REQUIRE_EQUAL(buffer.view(), expected);
    BOOST_REQUIRE_EQUAL(buffer.take(), expected);
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
