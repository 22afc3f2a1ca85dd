#include "cli/snapshots/snapshot_directory.h"

#include <algorithm>
#include <cerrno>
#include <ctime>
#include <filesystem>
#include <optional>

#include <absl/time/time.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <fnmatch.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "memory/database/store_directory.h"
#include "memory/snapshot/erasures.h"

namespace waggle::cli {
namespace {

constexpr const char* kSnapshotNameStart = "waggle-%Y%m%dT%H%M%SZ-";
constexpr const char* kUnfinishedSnapshots = "waggle-????????T??????Z-????????.wsnap.part*";
constexpr std::int64_t kErasureLogSeconds = std::int64_t{24} * 3600;

// The time in a name that begins as the format says.
std::optional<std::int64_t> time_in_name(const std::string& name, const std::string& format) {
  std::tm utc{};
  if (strptime(name.c_str(), format.c_str(), &utc) == nullptr) return std::nullopt;
  return timegm(&utc);
}

std::string erasure_log_name_start() {
  return std::string(kErasureLogPrefix) + "%Y%m%d-";
}

Status try_under_file_lock(const std::string& file, const std::function<Status()>& work) {
  const int lock = open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0660);
  if (lock < 0) return failed(Code::kUnavailable, system_text(file, "cannot be written", errno));
  Status done;
  if (flock(lock, LOCK_EX | LOCK_NB) == 0)
    done = work();
  else if (errno != EWOULDBLOCK)
    done = failed(Code::kUnavailable, system_text(file, "cannot be locked", errno));
  close(lock);
  return done;
}

}  // namespace

std::string SnapshotDirectory::path_for(std::int64_t seconds) const {
  const std::string start =
      absl::FormatTime(kSnapshotNameStart, absl::FromUnixSeconds(seconds), absl::UTCTimeZone());
  return fmt::format("{}/{}{}.wsnap", path_, start, series_);
}

Status SnapshotDirectory::for_each_name(
    const std::function<void(const std::string&)>& visit) const {
  std::error_code error;
  for (std::filesystem::directory_iterator entry(path_, error), end; !error && entry != end;
       entry.increment(error))
    visit(entry->path().filename());
  if (!error) return {};
  return failed(Code::kUnavailable, system_text(path_, "cannot be read", error.value()));
}

Result<SnapshotDirectory::Files> SnapshotDirectory::list() const {
  // A missing parent may be a disk that is not mounted.
  if (mkdir(path_.c_str(), 0700) != 0 && errno != EEXIST)
    return failed(Code::kUnavailable, system_text(path_, "cannot create the directory", errno));
  Files files;
  const Status listed = for_each_name([&](const std::string& name) {
    const std::optional<std::int64_t> seconds = time_in_name(name, kSnapshotNameStart);
    if (seconds && path_for(*seconds).ends_with('/' + name))
      files.emplace(*seconds, path_for(*seconds));
  });
  if (!listed) return std::unexpected(listed.error());
  return files;
}

std::string SnapshotDirectory::erasure_log(std::int64_t seconds) const {
  const std::string start = absl::FormatTime(erasure_log_name_start(),
                                             absl::FromUnixSeconds(seconds), absl::UTCTimeZone());
  return fmt::format("{}/{}{}.log", path_, start, series_);
}

Status SnapshotDirectory::delete_old_erasure_logs() const {
  std::int64_t oldest = INT64_MAX;
  Status listed = for_each_name([&](const std::string& name) {
    // A snapshot that was saved or renamed by hand may be of any age.
    if (name.ends_with(".wsnap"))
      oldest = std::min(oldest, time_in_name(name, kSnapshotNameStart).value_or(0));
  });
  if (!listed || oldest == INT64_MAX) return listed;
  return for_each_name([&](const std::string& name) {
    // The second day allows for the clocks of other nodes.
    if (const auto day = time_in_name(name, erasure_log_name_start());
        day && *day + 2 * kErasureLogSeconds < oldest && name.ends_with(".log"))
      (void)unlink((path_ + '/' + name).c_str());
  });
}

Status SnapshotDirectory::try_exclusively(const std::function<Status()>& work) const {
  return try_under_file_lock(path_ + "/.waggle.lock", [&] {
    const Status cleaned = try_as_substitute([this] {  // a running substitute keeps its files
      return for_each_name([this](const std::string& name) {
        if (std::error_code ignored; fnmatch(kUnfinishedSnapshots, name.c_str(), 0) == 0)
          std::filesystem::remove_all(path_ + '/' + name, ignored);
      });
    });
    return cleaned ? work() : cleaned;
  });
}

Status SnapshotDirectory::try_as_substitute(const std::function<Status()>& work) const {
  return try_under_file_lock(path_ + "/.waggle.substitute.lock", work);
}

}  // namespace waggle::cli
