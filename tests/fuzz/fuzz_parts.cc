// Any bytes as the stored dates of a document's parts, and any two texts as its versions.

#include <cstdint>
#include <string>

#include "base/check.h"
#include "resolver/part_dating.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_parts {
namespace {

testing::Seeds seeds() {
  return {{"members", R"({"a":1,"b":{"c":[1,{"d":2}]}}|{"a":1,"b":{"c":[],"\"":"},"}})"},
          {"spaces", R"({ "b" : {} , "a" : 1 }|{"\u0061":1})"}};
}

Record document(std::string_view text, std::uint64_t version) {
  Record record;
  record.value = Register{ContentType::kJson, std::string(text)};
  record.version = Revision(version);
  record.writer.agent = AgentId("ada");
  return record;
}

void check_round_trip(const PartDates& dates, const PartDates* base) {
  ByteWriter out;
  write_part_dates(out, dates, base);
  ByteReader in("dates", out.view());
  WAGGLE_CHECK(*read_part_dates(in, base) == dates && in.finish());
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string text(testing::Input(data, size).rest());
  const std::size_t bar = std::min(text.find('|'), text.size());
  Record before = document(std::string_view(text).substr(0, bar), 1);
  const Record after = document(std::string_view(text).substr(std::min(bar + 1, text.size())), 2);
  const PartDatesPtr dates = date_parts(before, after);
  check_round_trip(*dates, nullptr);

  ByteReader in("dates", text);
  before.part_dates = read_part_dates(in, dates.get());
  if (in.failed()) return;
  check_round_trip(*date_parts(before, after), before.part_dates.get());
  (void)missed_writes(before, part_below({}, "a"), {});
}

const bool kAdded = testing::add_fuzz_target({"fuzz_parts", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_parts
