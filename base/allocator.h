#pragma once

#include <cstdint>

namespace waggle {

// Lets the allocator return long-unused pages to the system. jemalloc otherwise does so only while
// it is busy, so an idle process would keep its peak size. Does nothing with other allocators.
void release_unused_memory();
// Returns every unused page now. The result is the free memory that remains in partly used pages.
std::uint64_t release_all_unused_memory();

}  // namespace waggle
