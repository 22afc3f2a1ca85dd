// Preloaded into a server, it makes writes to some files fail or hang. The file named by the
// variable DISK_FAULT holds "fail TEXT" or "hang TEXT", for the paths that contain the text.

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace {

// Returns the first letter of the fault that applies to the file, or 0.
char fault_of(int file) {
  const int control = open(std::getenv("DISK_FAULT"), O_RDONLY | O_CLOEXEC);
  if (control < 0) return 0;
  std::array<char, 256> fault{};
  const ssize_t length = read(control, fault.data(), fault.size() - 1);
  close(control);
  std::array<char, 64> link{};
  std::array<char, 4096> path{};
  (void)std::snprintf(link.data(), link.size(), "/proc/self/fd/%d", file);
  const bool applies = length > 5 && readlink(link.data(), path.data(), path.size() - 1) > 0 &&
                       std::strstr(path.data(), &fault[5]) != nullptr;
  return applies ? fault[0] : '\0';
}

bool fails(int file) {
  while (fault_of(file) == 'h') usleep(100'000);
  if (fault_of(file) != 'f') return false;
  errno = EIO;
  return true;
}

}  // namespace

extern "C" [[gnu::visibility("default")]] ssize_t write(int file, const void* bytes, size_t size) {
  return fails(file) ? -1 : syscall(SYS_write, file, bytes, size);
}

extern "C" [[gnu::visibility("default")]] ssize_t pwrite(int file, const void* bytes, size_t size,
                                                         off_t offset) {
  return fails(file) ? -1 : syscall(SYS_pwrite64, file, bytes, size, offset);
}
