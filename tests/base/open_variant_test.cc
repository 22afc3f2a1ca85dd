#include "base/open_variant.h"

#include <memory>
#include <string>
#include <utility>

#include <boost/test/unit_test.hpp>

#include "base/open_variant_list.h"

namespace waggle {
namespace open_variant_test {

struct Family {
  static constexpr std::size_t kBytes = 64;
};
struct Word {
  static constexpr VariantKind<Family> kKind{0, "word"};
  std::string text;
};
struct Owner {
  static constexpr VariantKind<Family> kKind{1, "owner"};
  std::shared_ptr<int> owned;
};
using Either = OpenVariant<Family>;

}  // namespace open_variant_test

template <>
struct Alternatives<open_variant_test::Either>
    : AlternativeList<open_variant_test::Word, open_variant_test::Owner> {};

BOOST_AUTO_TEST_SUITE(open_variant_test)

BOOST_AUTO_TEST_CASE(only_the_held_alternative_is_found) {
  const Either either = Word{"oak"};
  BOOST_CHECK_EQUAL(get_as<Word>(either).text, "oak");
  BOOST_CHECK(get_if<Word>(&either) == &get_as<Word>(either));
  BOOST_CHECK(get_if<Owner>(&either) == nullptr);
  BOOST_CHECK(get_if<Word>(static_cast<const Either*>(nullptr)) == nullptr);
  const auto name = []<typename T>(const T&) { return T::kKind.name; };
  BOOST_CHECK_EQUAL(visit_alternative(name, either), "word");
}

BOOST_AUTO_TEST_CASE(copies_moves_and_assignments_destroy_each_value_once) {
  const auto owned = std::make_shared<int>();
  {
    Either first = Owner{owned};
    Either second = first;
    BOOST_CHECK_EQUAL(owned.use_count(), 3);
    const Either third = std::move(first);
    BOOST_CHECK_EQUAL(owned.use_count(), 3);
    second = Word{"oak"};
    BOOST_CHECK_EQUAL(owned.use_count(), 2);
    second = third;
    second = std::as_const(second);
    BOOST_CHECK(holds_alternative<Owner>(second));
    BOOST_CHECK_EQUAL(owned.use_count(), 3);
  }
  BOOST_CHECK_EQUAL(owned.use_count(), 1);
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace waggle
