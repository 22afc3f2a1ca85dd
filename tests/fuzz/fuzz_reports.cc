// Any bytes as the output of a state-request handler. How they are cut into pieces must not matter.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "ops/reports.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_reports {
namespace {

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  cli::ReportSplitter splitter;
  Json::Array items = splitter.split(input.substr(0, size / 2), false);
  for (Json& item : splitter.split(input.substr(size / 2), true)) items.push_back(std::move(item));
  WAGGLE_CHECK(items == cli::ReportSplitter().split(input, true));
}

testing::Seeds seeds() {
  return {{"seed_array", R"([{"key":"a","value":[1,"]"]}, {"key":"b","value":NaN}])"},
          {"seed_lines", "{\"key\":\"a\",\"value\":{\n{\"key\":\"b\",\"value\":2}\n"}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_reports", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_reports
