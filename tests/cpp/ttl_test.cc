#include <chrono>

#include <boost/test/unit_test.hpp>

#include "tests/cpp/scratch.h"

namespace waggle::test {

BOOST_AUTO_TEST_CASE(a_ttl_expires_only_the_key_before_it) {
  using std::chrono::milliseconds;
  const auto hive = serve();
  const auto ada = join(member(*hive, "ada"));
  committed(ada->commit(WriteGroup().put("kept", "v").put("brief", "v").ttl(milliseconds(50)),
                        kPatience));
  BOOST_TEST(eventually([&] { return !take(ada->get("brief")).exists; }));
  BOOST_TEST(take(ada->get("kept")).exists);
  BOOST_TEST(!ada->commit(WriteGroup().put("k", "v").ttl(milliseconds(0)), kPatience));
}

}  // namespace waggle::test
