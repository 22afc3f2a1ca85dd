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

}  // namespace

bool has_unsynced_mark(const std::string& directory) {
  return access(unsynced_mark_path(directory).c_str(), F_OK) == 0;
}

Status set_unsynced_mark(const std::string& directory, bool present) {
  const std::string path = unsynced_mark_path(directory);
  if (present) std::ofstream(path).close();
  const int result = present ? access(path.c_str(), F_OK) : unlink(path.c_str());
  if (result == 0) return sync_directory(directory);
  if (!present && errno == ENOENT) return {};
  return failed(Code::kUnavailable, system_text(path, "cannot be updated", errno));
}

}  // namespace waggle
