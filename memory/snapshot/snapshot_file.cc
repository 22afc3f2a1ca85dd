#include "memory/snapshot/snapshot_file.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "memory/database/rocksdb_database.h"
#include "memory/database/store_directory.h"
#include "memory/store_format.h"

namespace waggle {
namespace {

constexpr std::size_t kPipeCopyBytes = std::size_t{64} << 10;

// An errno as what the caller should do.
Code code_of(int error) {
  return error == ENOSPC || error == EDQUOT || error == EIO ? Code::kUnavailable : Code::kRejected;
}

Status file_error(const std::string& file, std::string_view text, int error) {
  return failed(code_of(error), system_text(file, text, error));
}

std::string directory_of(const std::string& file) {
  const std::string parent = std::filesystem::path(file).parent_path();
  return parent.empty() ? "." : parent;
}

bool same_file(int fd, const std::string& file) {
  struct stat open{};
  struct stat named{};
  return fstat(fd, &open) == 0 && stat(file.c_str(), &named) == 0 && open.st_dev == named.st_dev &&
         open.st_ino == named.st_ino;
}

Status write_snapshot_bytes(int fd, const std::string& file, std::string_view bytes) {
  const int error = write_fully(fd, bytes);
  return error == 0 ? Status() : file_error(file, "cannot be written", error);
}

}  // namespace

// ---- writing -----------------------------------------------------------------------------------

SnapshotFile::~SnapshotFile() {
  if (fd_ < 0) return;
  (void)unlink(part_.c_str());
  ::close(fd_);
}

Status SnapshotFile::open(const std::string& file, bool replace) {
  WAGGLE_CHECK(fd_ < 0, file);
  file_ = file;
  part_ = file + ".part";
  replace_ = replace;
  struct stat info{};
  if (stat(file.c_str(), &info) == 0) {
    if (!S_ISREG(info.st_mode)) return failed(Code::kRejected, file + ": is not a regular file");
    if (!replace)
      return failed(Code::kRejected,
                    file + ": already exists; choose another file, or replace it with --force");
  }
  return take_part();
}

// One process writes it at a time, by a lock. The one before may have renamed it between our
// opening and locking it: then the open file is its finished snapshot and not to be touched.
// A leftover is deleted instead of reused, because other users may be able to read it.
Status SnapshotFile::take_part() {
  while (true) {
    int fd = ::open(part_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    const bool existed = fd < 0 && errno == EEXIST;
    if (existed) fd = ::open(part_.c_str(), O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (fd < 0) return file_error(part_, "cannot be written", errno);
    if (flock(fd, LOCK_EX | LOCK_NB) != 0) {
      ::close(fd);
      return failed(Code::kUnavailable, part_ + ": another process is writing this snapshot");
    }
    const bool in_place = same_file(fd, part_);
    if (in_place && !existed) {
      fd_ = fd;
      return {};
    }
    const int error = in_place && unlink(part_.c_str()) != 0 ? errno : 0;
    ::close(fd);
    if (error != 0) return file_error(part_, "cannot be replaced", error);
  }
}

Status SnapshotFile::write(std::string_view bytes) {
  return write_snapshot_bytes(fd_, part_, bytes);
}

Status SnapshotFile::finish() {
  if (fsync(fd_) != 0) return file_error(part_, "cannot be synced", errno);
  int error = 0;
  if (replace_) {
    error = rename(part_.c_str(), file_.c_str()) == 0 ? 0 : errno;
  } else {
    error = renameat2(AT_FDCWD, part_.c_str(), AT_FDCWD, file_.c_str(), RENAME_NOREPLACE) == 0
                ? 0
                : errno;
    // Not every file system can; then the look at the beginning has to do.
    if (error == EINVAL || error == ENOSYS)
      error = rename(part_.c_str(), file_.c_str()) == 0 ? 0 : errno;
  }
  if (error != 0) return file_error(file_, "cannot rename the snapshot into place", error);
  ::close(fd_);
  fd_ = -1;
  return sync_directory(directory_of(file_));
}

// ---- reading -----------------------------------------------------------------------------------

SnapshotInput::~SnapshotInput() {
  if (fd_ >= 0) ::close(fd_);
}

Status SnapshotInput::open(const std::string& file, const StoreKeyPtr& key) {
  WAGGLE_CHECK(fd_ < 0, file);
  file_ = file;
  key_ = key;
  fd_ = ::open(file.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd_ < 0 && errno == ENOENT) return failed(Code::kNotFound, file + ": no such file");
  if (fd_ < 0) return file_error(file, "cannot be read", errno);
  struct stat info{};
  if (fstat(fd_, &info) == 0 && S_ISDIR(info.st_mode))
    return failed(Code::kRejected, file + ": is a directory, expected a snapshot file");
  return {};
}

SnapshotSource SnapshotInput::source(std::stop_token stop) {
  if (!bytes_)
    bytes_ = std::make_unique<SnapshotDecryption>(
        file_, key_, [this](char* bytes, std::size_t size) { return read_file(bytes, size); });
  return [this, stop = std::move(stop)](char* bytes, std::size_t size) -> Result<std::size_t> {
    if (stop.stop_requested()) return failed(Code::kUnavailable, file_ + ": reading was stopped");
    return bytes_->read(bytes, size);
  };
}

Result<std::size_t> SnapshotInput::read_file(char* bytes, std::size_t size) {
  if (const std::size_t count = peeked_.copy(bytes, size); count > 0) {
    peeked_.erase(0, count);
    return count;
  }
  while (true) {
    const ssize_t count = ::read(fd_, bytes, std::min<std::uint64_t>(size, unread_));
    if (count >= 0) {
      unread_ -= count;
      return static_cast<std::size_t>(count);
    }
    if (errno != EINTR)
      return failed(Code::kCorrupt, system_text(file_, "cannot be read", errno) + "; " +
                                        std::string(kSnapshotRemedy));
  }
}

std::string SnapshotInput::peek(std::size_t size) {
  std::string bytes(size, '\0');
  std::size_t have = 0;
  for (std::size_t count = 1; count > 0 && have < size; have += count)
    count = read_file(bytes.data() + have, size - have).value_or(0);
  bytes.resize(have);
  peeked_.insert(0, bytes);
  return bytes;
}

Result<std::uint64_t> SnapshotInput::make_seekable() {
  if (struct stat info{}; fstat(fd_, &info) == 0 && S_ISREG(info.st_mode)) return info.st_size;
  std::error_code ignored;
  std::string path = std::filesystem::temp_directory_path(ignored) / "waggle-snapshot-XXXXXX";
  const int copy = mkostemp(path.data(), O_CLOEXEC);
  if (copy < 0) return std::unexpected(file_error(path, "cannot be written", errno).error());
  (void)unlink(path.c_str());
  std::uint64_t size = 0;
  Status written;
  while (written && !peek(kPipeCopyBytes).empty()) {
    size += peeked_.size();
    written = write_snapshot_bytes(copy, path, std::exchange(peeked_, {}));
  }
  ::close(std::exchange(fd_, copy));
  if (!written) return std::unexpected(written.error());
  return size;
}

Status SnapshotInput::select(FileRange range) {
  bytes_.reset();
  peeked_.clear();
  unread_ = range.size;
  if (lseek(fd_, static_cast<off_t>(range.offset), SEEK_SET) >= 0) return {};
  return file_error(file_, "is not seekable; copy it into a file", errno);
}

// ---- checking ----------------------------------------------------------------------------------

std::size_t CheckedSnapshot::live_swarms() const {
  return std::ranges::count_if(audit.swarms(),
                               [](const auto& one) { return !one.second.row.deleted; });
}

Status check_store_format(const std::string& name, std::uint64_t format) {
  if (format >= kOldestStoreFormat && format <= kStoreFormat) return {};
  return failed(
      Code::kUnsupported,
      fmt::format(
          "{}: contains store format {}, but this version supports format {}; upgrade Waggle", name,
          format, kStoreFormat));
}

namespace {

// The head was written from the same rows, so it says the same.
Status check_head(const SnapshotHead& head, const RowAudit& audit) {
  if (head.epoch != audit.store().epoch) return failed(Code::kCorrupt, "the epoch");
  std::size_t known = 0;
  for (const SnapshotSwarm& swarm : head.swarms) {
    const auto found = audit.swarms().find(swarm.swarm);
    if (found == audit.swarms().end() ||
        swarm != SnapshotSwarm{swarm.swarm, found->second.row.head, found->second.row.floor,
                               found->second.row.digest})
      return failed(Code::kCorrupt, "swarm '" + swarm.swarm.value() + "'");
    ++known;
  }
  if (known != audit.swarms().size()) return failed(Code::kCorrupt, "the number of swarms");
  return {};
}

}  // namespace

Result<CheckedSnapshot> check_snapshot(const std::string& name, const SnapshotSource& source) {
  SnapshotReader reader(name, source);
  const Result<SnapshotHead> head = reader.begin();
  if (!head) return std::unexpected(head.error());
  if (Status known = check_store_format(name, head->store_format); !known)
    return std::unexpected(known.error());
  CheckedSnapshot checked;
  const auto visit = [&](auto family, auto key, auto value) -> Status {
    if (Status whole = checked.audit.add(family, key, value); !whole) return whole;
    // The audit knows the rows of agents and providers too.
    const std::vector<std::string>& known = coordinator_database().families;
    if (family == "meta" || std::ranges::find(known, family) != known.end()) return {};
    return failed(Code::kCorrupt, "unknown column family for a coordinator's store");
  };
  Result<bool> more = true;
  while (more && *more) more = reader.next(visit);
  if (!more) return std::unexpected(more.error());
  if (const std::vector<Error> wrong = checked.audit.finish(); !wrong.empty())
    return failed(Code::kCorrupt,
                  fmt::format("{}: {}; {}", name, wrong.front().text, kSnapshotRemedy));
  if (Status same = check_head(*head, checked.audit); !same)
    return failed(Code::kCorrupt, fmt::format("{}: the header and the rows disagree on {}; {}",
                                              name, same.error().text, kSnapshotRemedy));
  checked.summary = reader.summary();
  return checked;
}

Result<CheckedSnapshot> check_snapshot(const std::string& file, const StoreKeyPtr& key,
                                       const std::stop_token& stop) {
  SnapshotInput input;
  if (Status opened = input.open(file, key); !opened) return std::unexpected(opened.error());
  return check_snapshot(file, input.source(stop));
}

}  // namespace waggle
