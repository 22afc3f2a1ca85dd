#include "base/check.h"

#include <cstdio>
#include <cstdlib>
#include <stacktrace>

namespace waggle {

void check_failed(const char* condition, const char* file, int line, std::string_view text) {
  std::fprintf(
      stderr, "waggle: internal check failed (please report this bug): %s at %s:%d%s%.*s\n",
      condition, file, line, text.empty() ? "" : ": ", static_cast<int>(text.size()), text.data());
  std::fputs(std::to_string(std::stacktrace::current()).c_str(), stderr);
  std::fflush(stderr);
  std::abort();
}

// The linker sends our calls of std::__glibcxx_assert_fail() here; see base/CMakeLists.txt.
[[noreturn, gnu::visibility("hidden")]] void library_check_failed(
    const char* file, int line, const char* function,
    const char* condition) asm("__wrap__ZSt21__glibcxx_assert_failPKciS0_S0_");
void library_check_failed(const char* file, int line, const char* function, const char* condition) {
  check_failed(condition, file, line, function);
}

}  // namespace waggle
