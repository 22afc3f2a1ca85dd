#pragma once

// Loads memory into the processor's cache ahead of its use, so that a batch's misses overlap.

#include <algorithm>
#include <cstddef>
#include <string_view>

namespace waggle {

// Covers the first few cache lines; the processor detects a longer copy by itself.
inline void prefetch_bytes(std::string_view bytes) {
  constexpr std::size_t kCacheLine = 64;
  constexpr std::size_t kMostBytes = 8 * kCacheLine;
  for (std::size_t at = 0; at < std::min(bytes.size(), kMostBytes); at += kCacheLine)
    __builtin_prefetch(bytes.data() + at);
}

}  // namespace waggle
