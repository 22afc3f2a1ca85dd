#include "runtime/io/watched_files.h"

#include <utility>

#include <sys/stat.h>

namespace waggle {
namespace {

constexpr int kUnsettledPollsMax = 4;
constexpr int kPollsBetweenRetries = 40;

}  // namespace

WatchedFiles::WatchedFiles(std::vector<std::string> paths) : paths_(std::move(paths)) {}

bool WatchedFiles::poll() {
  const Versions before = std::exchange(polled_, versions());
  if (polled_ == loaded_) return failing_ && ++polls_failing_ >= kPollsBetweenRetries;
  return polled_ == before || ++polls_unsettled_ >= kUnsettledPollsMax;
}

Status WatchedFiles::load(const std::function<Status()>& read) {
  loaded_ = versions();
  polls_unsettled_ = polls_failing_ = 0;
  Status result = read();
  failing_ = !result;
  return result;
}

WatchedFiles::Versions WatchedFiles::versions() const {
  Versions all;
  for (const std::string& path : paths_) {
    struct stat file{};  // stays zero for a missing file
    static_cast<void>(stat(path.c_str(), &file));
    all.push_back({static_cast<std::int64_t>(file.st_ino), file.st_size, file.st_ctim.tv_sec,
                   file.st_ctim.tv_nsec});
  }
  return all;
}

}  // namespace waggle
