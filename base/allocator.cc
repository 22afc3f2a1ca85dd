#include "base/allocator.h"

#include <cstddef>

// Null unless the program is linked with jemalloc.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);

namespace waggle {

void release_unused_memory() {
  // 4096 is MALLCTL_ARENAS_ALL.
  if (mallctl != nullptr) (void)mallctl("arena.4096.decay", nullptr, nullptr, nullptr, 0);
}

}  // namespace waggle
