#pragma once

// A C library that is loaded on first use. Linking libpq and CZMQ would double the start-up time of
// every command, and few commands need them.

#include "base/status.h"

namespace waggle {

class SharedLibrary {
 public:
  // The library is never unloaded.
  explicit SharedLibrary(const char* file);

  // Null if the library or the function is missing.
  [[nodiscard]] void* find(const char* function);
  // Fails with kUnsupported unless the library and every function were found.
  [[nodiscard]] const Status& status() const { return status_; }

 private:
  void note_failure();

  void* handle_;
  Status status_;
};

// Declares a pointer to a function, in a struct that has a SharedLibrary member named `library`.
#define WAGGLE_LIBRARY_FUNCTION(name) \
  decltype(&::name) const name = reinterpret_cast<decltype(&::name)>(library.find(#name))

}  // namespace waggle
