#include "runtime/io/shared_library.h"

#include <dlfcn.h>
#include <fmt/format.h>

namespace waggle {

SharedLibrary::SharedLibrary(const char* file) : handle_(dlopen(file, RTLD_NOW | RTLD_LOCAL)) {
  if (handle_ == nullptr) note_failure();
}

void* SharedLibrary::find(const char* function) {
  if (!status_) return nullptr;
  void* const address = dlsym(handle_, function);
  if (address == nullptr) note_failure();
  return address;
}

void SharedLibrary::note_failure() {
  const char* const cause = dlerror();
  status_ =
      failed(Code::kUnsupported, fmt::format("cannot load a library that this feature needs: {}",
                                             cause != nullptr ? cause : "unknown cause"));
}

}  // namespace waggle
