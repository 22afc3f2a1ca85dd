#pragma once

#include <cstdint>

namespace waggle {

// Whether a snapshot is converted for release 0.3.0; see memory/snapshot/rocksdb_downgrade.h.
enum class Downgrade : std::uint8_t {
  kNone,
  kWhole,
  kDropMarkers,  // leaves out the presence markers that are not keys, instead of failing
};

}  // namespace waggle
