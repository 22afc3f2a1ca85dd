#include "base/allocator.h"

#include <cstddef>

#include <malloc.h>

// Null unless the program is linked with jemalloc.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);

namespace waggle {
namespace {

std::size_t jemalloc_statistic(const char* name) {
  std::size_t value = 0;
  std::size_t size = sizeof value;
  return mallctl(name, &value, &size, nullptr, 0) == 0 ? value : 0;
}

}  // namespace

// 4096 is MALLCTL_ARENAS_ALL.
void release_unused_memory() {
  if (mallctl != nullptr) (void)mallctl("arena.4096.decay", nullptr, nullptr, nullptr, 0);
}

std::uint64_t release_all_unused_memory() {
  if (mallctl == nullptr) {
    (void)malloc_trim(0);
    return 0;  // glibc's count includes the pages that it has returned
  }
  (void)mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
  std::uint64_t refresh = 1;
  (void)mallctl("epoch", nullptr, nullptr, &refresh, sizeof refresh);
  return jemalloc_statistic("stats.active") - jemalloc_statistic("stats.allocated");
}

}  // namespace waggle
