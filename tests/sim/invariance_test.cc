// Restarts of the coordinator and the kind of replica change nothing that an application sees.

#include <map>
#include <string>
#include <vector>

#include <boost/test/unit_test.hpp>

#include "tests/sim/round_script.h"
#include "tests/tier.h"

namespace waggle::sim::invariance {

using round_script::Script;
using round_script::Variation;

BOOST_AUTO_TEST_CASE(restarts_and_replicas_change_no_result) {
  const std::map<std::string, Variation> variations = {
      {"restarts", {.expiry = false, .restarts = true}},
      {"interval", {.expiry = false, .interval = IntervalOptions{.flush_after = Millis{1}}}},
      {"partial", {.expiry = false, .partial = PartialReplicaOptions{{{"all", {"*"}}}}}}};
  for (std::uint64_t seed = 1; seed <= round_script::seeds_or(tier::pick(10, 40)); ++seed) {
    Script plain(seed, {.expiry = false});
    std::vector<std::string> expected(40);
    for (std::string& step : expected) step = plain.step();
    for (const auto& [name, variation] : variations) {
      Script varied(seed, variation);
      for (std::size_t step = 0; step < expected.size(); ++step) {
        const std::string found = varied.step();
        BOOST_REQUIRE_MESSAGE(found == expected[step], name << ", seed " << seed << ", step "
                                                            << step << ":\n"
                                                            << found << "\nexpected:\n"
                                                            << expected[step]);
      }
      varied.verify_receipts();
    }
  }
}

}  // namespace waggle::sim::invariance
