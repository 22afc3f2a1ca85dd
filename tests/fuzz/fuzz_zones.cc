// Any bytes as a time zone file. The rules of one that is accepted are consistent at any time.

#include <cstdint>
#include <cstdlib>
#include <string>

#include "base/check.h"
#include "features/time_zones/zone_rules.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_zones {
namespace {

testing::Seeds seeds() {
  std::string header = "TZif2" + std::string(39, '\0');
  header[39] = 1;
  const std::string first = header + std::string(6, '\0');
  header[35] = 1;
  header[39] = 2;
  const std::string listed =
      first + header + std::string("\0\0\0\0\1\0\0\0\1\0\0\0\0\0\0\0\0\16\20\0\0", 21);
  return {{"weekdays", listed + "\nCET-1CEST,M3.5.0,M10.5.0/3\n"},
          {"days", first + first + "\n<-03>3<-04>4:30,0/-1,J365/23\n"}};
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const auto rules = ZoneRules::parse(testing::Input(data, size).rest());
  if (!rules) return;
  for (std::int64_t time : {INT64_MIN / 2'000, std::int64_t{0}, INT64_MAX / 2'000})
    for (int count = 0; count < 8; ++count) {
      WAGGLE_CHECK(std::abs(rules->offset_at(time)) <= ZoneRules::kLargestOffset);
      const auto next = rules->next_change(time);
      if (!next) break;
      WAGGLE_CHECK(*next > time);
      time = *next;
    }
}

const bool kAdded = testing::add_fuzz_target({"fuzz_zones", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_zones
