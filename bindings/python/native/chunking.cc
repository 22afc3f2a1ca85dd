// Content-defined chunking with a gear hash. An edit of the data moves only the boundaries near it.
// bindings/typescript/src/langgraph/chunks.ts finds the same boundaries.

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "bindings/python/native/support.h"

namespace waggle::python {
namespace {

constexpr std::size_t kChunkBytesMin = 1'024;
constexpr std::size_t kChunkBytesMax = 16'384;
constexpr unsigned kBoundaryBits = 11;  // a boundary every 2 KiB after the minimum, on average

constexpr std::array<std::uint32_t, 256> kGear = [] {
  std::array<std::uint32_t, 256> gear{};
  std::uint32_t state = 1;
  for (std::uint32_t& entry : gear) {  // xorshift32
    state ^= state << 13;
    state ^= state >> 17;
    state ^= state << 5;
    entry = state;
  }
  return gear;
}();

std::vector<std::size_t> chunk_ends(std::string_view data) {
  std::vector<std::size_t> ends;
  for (std::size_t at = 0; at < data.size(); ends.push_back(at)) {
    const std::size_t limit = std::min(at + kChunkBytesMax, data.size());
    std::uint32_t hash = 0;
    for (at = std::min(at + kChunkBytesMin, limit); at < limit;) {
      hash = (hash << 1) + kGear[static_cast<unsigned char>(data[at++])];
      if (hash >> (32 - kBoundaryBits) == 0) break;
    }
  }
  return ends;
}

}  // namespace

void bind_chunking(py::module_& module) {
  module.def("chunk_ends", &chunk_ends);
}

}  // namespace waggle::python
