// Passes libFuzzer's inputs to the one target that is linked with this file.

#include <cstddef>
#include <cstdint>

#include "tests/fuzz/target.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  waggle::testing::fuzz_targets().front().try_input(data, size);
  return 0;
}
