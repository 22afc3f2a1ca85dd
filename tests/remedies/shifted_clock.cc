// Preloaded into a program, it moves the wall clock by the seconds in WAGGLE_CLOCK_SHIFT.

#include <cstdlib>
#include <ctime>

#include <sys/syscall.h>
#include <unistd.h>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's are reserved
extern "C" [[gnu::visibility("default")]] int clock_gettime(clockid_t clock,
                                                            timespec* time) noexcept {
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  if (const char* shift = std::getenv("WAGGLE_CLOCK_SHIFT");
      shift != nullptr && clock == CLOCK_REALTIME)
    time->tv_sec += std::strtol(shift, nullptr, 10);
  return result;
}
