#pragma once

// A child made by fork() has its parent's objects, but none of their threads.
//
// Thread-safe.

#include <string>

#include "base/status.h"

namespace waggle {

// A part of an object that owns threads. A child must neither use nor destroy such an object.
class ForkCheck {
 public:
  ForkCheck();
  [[nodiscard]] bool inherited() const;

 private:
  unsigned forks_;
};

// Call it after RocksDB has started its threads. Its static destructors wait for them, so exit() in
// a later child then skips all handlers that were registered until now.
void note_store_threads();
// Fails in such a child, unless `directory` is empty.
[[nodiscard]] Status check_can_open_store(const std::string& directory);

void flush_standard_streams();
// Does that, and ends the process without further handlers or destructors.
[[noreturn]] void exit_now(int status);

}  // namespace waggle
