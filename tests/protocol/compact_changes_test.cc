#include "protocol/values/compact_changes.h"

#include <memory>

#include <boost/test/unit_test.hpp>

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(compact_changes)

BOOST_AUTO_TEST_CASE(merge_state_does_not_change_the_encoding) {
  auto record = std::make_shared<Record>();
  record->writer.agent = AgentId("ada");
  const std::vector<Change> changes{{Key("a"), record}};
  const std::string without = encode_compact(changes).value();
  MergeState state;
  state.clock["ada"] = 1;
  record->merge_state = share_state(state);
  BOOST_TEST(encode_compact(changes).value_or("none") == without);
  BOOST_TEST(!is_bare(*record));  // the store must keep it
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
