#pragma once

namespace waggle {

// Lets the allocator return long-unused pages to the system. jemalloc otherwise does so only while
// it is busy, so an idle process would keep its peak size. Does nothing with other allocators.
void release_unused_memory();

}  // namespace waggle
