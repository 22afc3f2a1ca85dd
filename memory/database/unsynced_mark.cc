#include "memory/database/unsynced_mark.h"

#include <cerrno>
#include <fstream>

#include <unistd.h>

#include "memory/database/store_directory.h"

namespace waggle {
namespace {

std::string unsynced_mark_path(const std::string& directory) {
  return directory + "/" + std::string(StoreDirectory::kUnsynced);
}

std::string first_word_in(const std::string& path) {
  std::string word;
  std::ifstream(path) >> word;
  return word;
}

std::string boot_id() {
  return first_word_in("/proc/sys/kernel/random/boot_id");
}

}  // namespace

UnsyncedMark read_unsynced_mark(const std::string& directory) {
  const std::string path = unsynced_mark_path(directory);
  if (access(path.c_str(), F_OK) != 0) return UnsyncedMark::kAbsent;
  const std::string boot = first_word_in(path);
  return !boot.empty() && boot == boot_id() ? UnsyncedMark::kOfThisBoot
                                            : UnsyncedMark::kOfAnotherBoot;
}

// The content needs no sync: whatever a power failure leaves of it names no later boot.
Status set_unsynced_mark(const std::string& directory, bool present) {
  const std::string path = unsynced_mark_path(directory);
  if (present) std::ofstream(path) << boot_id() << '\n';
  const int result = present ? access(path.c_str(), F_OK) : unlink(path.c_str());
  if (result == 0) return sync_directory(directory);
  if (!present && errno == ENOENT) return {};
  return failed(Code::kUnavailable, system_text(path, "cannot be updated", errno));
}

}  // namespace waggle
