#include "tests/memory/faulty_files.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdarg>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <mutex>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/prng.h"

namespace waggle::test {
namespace {

namespace fs = std::filesystem;

using Bytes = std::shared_ptr<const std::string>;
using Inode = std::pair<dev_t, ino_t>;  // of a file or a directory, whatever its name is now
struct Entry {
  Inode inode;
  bool directory = false;
};
using Listing = std::map<std::string, Entry>;

// True while a call of a program is looked at: what that needs to read is not looked at again.
thread_local bool looking = false;
struct Looking {
  Looking() { looking = true; }
  ~Looking() { looking = false; }
  Looking(const Looking&) = delete;
  Looking& operator=(const Looking&) = delete;
};

std::string read_bytes(const std::string& path) {
  std::string bytes;
  const int fd =
      static_cast<int>(syscall(SYS_openat, AT_FDCWD, path.c_str(), O_RDONLY | O_CLOEXEC));
  if (fd < 0) return bytes;
  char part[65536];
  for (ssize_t got = 0; (got = read(fd, part, sizeof part)) > 0;)
    bytes.append(part, static_cast<std::size_t>(got));
  close(fd);
  return bytes;
}

// What kind of file it is, in the words of docs/internals/storage.md.
std::string kind_of(const std::string& path) {
  const std::string name = fs::path(path).filename();
  const auto ends = [&](std::string_view end) { return name.ends_with(end); };
  if (name.starts_with("HEAD")) return "marker";
  if (name.starts_with("LOCK")) return "lock";
  if (name.starts_with("MANIFEST")) return "manifest";
  if (name.starts_with("OPTIONS")) return "options";
  if (ends(".log")) return "log";
  if (ends(".sst") || ends(".blob")) return "table";
  if (ends(".dbtmp")) return "temporary";
  if (ends(".part") || ends(".wsnap")) return "snapshot";
  return name;  // CURRENT, IDENTITY, db, db.new, db.restore, store
}

// ---- what is on the disk, and what only seems to be --------------------------------------------

class Disk {
 public:
  explicit Disk(const std::string& root) : root_(inode_of(root)) { sync_all(root, root_); }
  ~Disk() {
    for (const auto& [inode, pin] : pins_) close(pin);
  }
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;

  void synced(int fd) {
    struct stat info{};
    if (fstat(fd, &info) != 0) return;
    const std::string path = "/proc/self/fd/" + std::to_string(fd);
    const Inode inode = inode_of(path);
    if (S_ISDIR(info.st_mode))
      names_[inode] = list(path);
    else
      files_[inode] = std::make_shared<const std::string>(read_bytes(path));
  }

  // `some`: some of what was not synced too, as it draws.
  [[nodiscard]] std::map<std::string, Bytes> left(Prng* some) {
    std::map<std::string, Bytes> out;
    leave(root_, "", some, out);
    return out;
  }

 private:
  // Held open: its number is not given to another file as long as we know it.
  Inode inode_of(const std::string& path) {
    struct stat info{};
    if (stat(path.c_str(), &info) != 0) return {};
    const Inode inode{info.st_dev, info.st_ino};
    if (pins_.count(inode) == 0)
      pins_[inode] =
          static_cast<int>(syscall(SYS_openat, AT_FDCWD, path.c_str(), O_PATH | O_CLOEXEC));
    return inode;
  }
  [[nodiscard]] std::string path_of(const Inode& inode) const {
    return "/proc/self/fd/" + std::to_string(pins_.at(inode));
  }
  Listing list(const std::string& path) {
    Listing names;
    std::error_code gone;
    for (fs::directory_iterator at(path, gone), end; !gone && at != end; at.increment(gone)) {
      struct stat info{};
      if (lstat(at->path().c_str(), &info) != 0 || S_ISSOCK(info.st_mode)) continue;
      names[at->path().filename()] = {inode_of(at->path()), S_ISDIR(info.st_mode)};
    }
    return names;
  }
  void sync_all(const std::string& path, const Inode& inode) {
    names_[inode] = list(path);
    for (const auto& [name, entry] : names_[inode]) {
      const std::string below = path + "/" + name;
      if (entry.directory)
        sync_all(below, entry.inode);
      else
        files_[entry.inode] = std::make_shared<const std::string>(read_bytes(below));
    }
  }

  void leave(const Inode& directory, const std::string& prefix, Prng* some,
             std::map<std::string, Bytes>& out) {
    const bool seen = some != nullptr && some->chance(1, 2);
    const Listing names = seen ? list(path_of(directory)) : names_[directory];
    for (const auto& [name, entry] : names) {
      const std::string path = prefix + name;
      if (entry.directory) {
        out[path] = nullptr;
        leave(entry.inode, path + "/", some, out);
        continue;
      }
      const auto known = files_.find(entry.inode);
      const Bytes synced =
          known == files_.end() ? std::make_shared<const std::string>() : known->second;
      out[path] =
          some == nullptr ? synced : mixed(*synced, read_bytes(path_of(entry.inode)), *some);
    }
  }
  // Of what was appended the beginning, of what was written in its place any part.
  static Bytes mixed(const std::string& synced, const std::string& seen, Prng& some) {
    constexpr std::size_t kPart = 64;
    std::string bytes = synced;
    if (seen.size() < synced.size()) {  // was cut
      if (some.chance(1, 2)) bytes = seen;
      return std::make_shared<const std::string>(std::move(bytes));
    }
    for (std::size_t at = 0; at < synced.size(); at += kPart) {
      const std::size_t size = std::min(kPart, synced.size() - at);
      if (some.chance(1, 2)) bytes.replace(at, size, seen, at, size);
    }
    const std::size_t more = seen.size() - synced.size();
    bytes += seen.substr(synced.size(), some.chance(1, 3) ? more : some.below(more + 1));
    return std::make_shared<const std::string>(std::move(bytes));
  }

  std::map<Inode, int> pins_;
  std::map<Inode, Bytes> files_;    // as synced; missing: never
  std::map<Inode, Listing> names_;  // as synced
  Inode root_;
};

// ---- the watched run ---------------------------------------------------------------------------

struct Watch {
  std::string root;
  Notes* notes = nullptr;
  Fault fault;
  std::uint64_t matched = 0;
  Seen seen;
  std::unique_ptr<Disk> disk;  // with pictures
  Prng prng{0};
  std::map<Hash128, std::size_t> known;  // pictures by what is on them

  [[nodiscard]] Fault::Kind meet(const std::string& call, const std::string& path, bool changes);
  void take_pictures(const std::string& place);
};

std::mutex mutex;
std::unique_ptr<Watch> present;  // guarded by mutex
std::atomic<bool> watching = false;

void Watch::take_pictures(const std::string& place) {
  for (Prng* some : {static_cast<Prng*>(nullptr), &prng}) {
    Picture picture{notes->calls, place, notes->asked, notes->acknowledged, disk->left(some)};
    std::string all;
    for (const auto& [path, bytes] : picture.files)
      all += path + '\n' + (bytes ? to_hex(hash128(*bytes)) : "/") + '\n';
    const auto [at, fresh] = known.emplace(hash128(all), seen.pictures.size());
    if (fresh)
      seen.pictures.push_back(std::move(picture));
    else  // more was acknowledged since, and has to be on it
      seen.pictures[at->second].acknowledged = picture.acknowledged;
  }
}

// REQUIRES: the mutex is held.
Fault::Kind Watch::meet(const std::string& call, const std::string& path, bool changes) {
  const std::string place = call + " " + kind_of(path);
  ++notes->calls;
  ++seen.places[place];
  if (disk && changes) take_pictures(place);
  if (fault.kind == Fault::Kind::kNone || (!fault.place.empty() && fault.place != place))
    return Fault::Kind::kNone;
  ++matched;
  const bool now = matched == fault.at || (fault.from_then_on && changes && matched > fault.at);
  if (!now) return Fault::Kind::kNone;
  if (matched == fault.at) std::snprintf(notes->place, sizeof notes->place, "%s", place.c_str());
  if (fault.kind == Fault::Kind::kKill) kill(getpid(), SIGKILL);
  return fault.kind;
}

std::string path_of_fd(int fd) {
  char path[4096];
  const std::string link = "/proc/self/fd/" + std::to_string(fd);
  const ssize_t size = readlink(link.c_str(), path, sizeof path);
  return size < 0 ? std::string() : std::string(path, static_cast<std::size_t>(size));
}

// One call: `act` does it. -1 and errno as the system's.
template <typename Act>
long watched(const char* call, const std::string& path, bool changes, const Act& act) {
  const std::lock_guard lock(mutex);
  const Looking guard;
  if (!present || !path.starts_with(present->root)) return act();
  if (present->meet(call, path, changes) == Fault::Kind::kNone) return act();
  errno = present->fault.error;
  return -1;
}

bool idle() {
  return !watching || looking;
}

long write_at(int fd, const void* bytes, std::size_t size, off_t offset) {
  return offset < 0 ? syscall(SYS_write, fd, bytes, size)
                    : syscall(SYS_pwrite64, fd, bytes, size, offset);
}

ssize_t watched_write(int fd, const void* bytes, std::size_t size, off_t offset) {
  if (idle()) return write_at(fd, bytes, size, offset);
  const std::lock_guard lock(mutex);
  const Looking guard;
  const std::string path = path_of_fd(fd);
  if (!present || !path.starts_with(present->root)) return write_at(fd, bytes, size, offset);
  const Fault::Kind kind = present->meet("write", path, true);
  if (kind == Fault::Kind::kNone) return write_at(fd, bytes, size, offset);
  if (kind == Fault::Kind::kError || size < 2) {
    errno = present->fault.error;
    return -1;
  }
  const long half = write_at(fd, bytes, size / 2, offset);
  if (kind == Fault::Kind::kHalf) return half;
  if (kind == Fault::Kind::kKillHalf) kill(getpid(), SIGKILL);
  errno = present->fault.error;
  return -1;
}

int watched_sync(int fd, long number) {
  if (idle()) return static_cast<int>(syscall(number, fd));
  return static_cast<int>(watched("sync", path_of_fd(fd), true, [&] {
    const long done = syscall(number, fd);
    if (done == 0 && present && present->disk) present->disk->synced(fd);
    return done;
  }));
}

void start(const std::string& directory, Notes& notes) {
  const std::lock_guard lock(mutex);
  notes.calls = 0;
  notes.place[0] = '\0';
  present = std::make_unique<Watch>();
  present->root = directory;
  present->notes = &notes;
}

}  // namespace

void Picture::restore(const std::string& directory) const {
  fs::remove_all(directory);
  fs::create_directory(directory);
  for (const auto& [path, bytes] : files)
    if (bytes)
      std::ofstream(directory + "/" + path, std::ios::binary) << *bytes;
    else
      fs::create_directory(directory + "/" + path);
}

void watch(const std::string& directory, Notes& notes, const Fault& fault) {
  start(directory, notes);
  present->fault = fault;
  watching = true;
}

void watch(const std::string& directory, Notes& notes, std::uint64_t seed) {
  start(directory, notes);
  present->disk = std::make_unique<Disk>(directory);
  present->prng = Prng(seed);
  watching = true;
}

Seen unwatch() {
  watching = false;
  const std::lock_guard lock(mutex);
  const Looking guard;
  const std::unique_ptr<Watch> over = std::move(present);
  if (over && over->disk) over->take_pictures("the end");
  return over ? std::move(over->seen) : Seen();
}

}  // namespace waggle::test

// ---- the calls ---------------------------------------------------------------------------------

using waggle::test::idle;
using waggle::test::watched;

extern "C" {

int open(const char* path, int flags, ...) {
  mode_t mode = 0;
  if ((flags & (O_CREAT | O_TMPFILE)) != 0) {
    va_list arguments;
    va_start(arguments, flags);
    mode = static_cast<mode_t>(va_arg(arguments, int));
    va_end(arguments);
  }
  const auto act = [&] { return syscall(SYS_openat, AT_FDCWD, path, flags, mode); };
  if (idle()) return static_cast<int>(act());
  const bool makes = (flags & O_CREAT) != 0 && access(path, F_OK) != 0;
  return static_cast<int>(watched(makes ? "make" : "open", path, makes, act));
}
ssize_t write(int fd, const void* bytes, size_t size) {
  return waggle::test::watched_write(fd, bytes, size, -1);
}
ssize_t pwrite(int fd, const void* bytes, size_t size, off_t offset) {
  return waggle::test::watched_write(fd, bytes, size, offset);
}
int fsync(int fd) {
  return waggle::test::watched_sync(fd, SYS_fsync);
}
int fdatasync(int fd) {
  return waggle::test::watched_sync(fd, SYS_fdatasync);
}
int ftruncate(int fd, off_t size) noexcept {
  const auto act = [&] { return syscall(SYS_ftruncate, fd, size); };
  if (idle()) return static_cast<int>(act());
  return static_cast<int>(watched("cut", waggle::test::path_of_fd(fd), true, act));
}
int rename(const char* from, const char* to) noexcept {
  const auto act = [&] { return syscall(SYS_renameat2, AT_FDCWD, from, AT_FDCWD, to, 0); };
  return static_cast<int>(idle() ? act() : watched("rename", to, true, act));
}
int renameat2(int from_at, const char* from, int to_at, const char* to,
              unsigned int flags) noexcept {
  const auto act = [&] { return syscall(SYS_renameat2, from_at, from, to_at, to, flags); };
  return static_cast<int>(idle() ? act() : watched("rename", to, true, act));
}
int link(const char* from, const char* to) noexcept {
  const auto act = [&] { return syscall(SYS_linkat, AT_FDCWD, from, AT_FDCWD, to, 0); };
  return static_cast<int>(idle() ? act() : watched("link", to, true, act));
}
int unlink(const char* path) noexcept {
  const auto act = [&] { return syscall(SYS_unlinkat, AT_FDCWD, path, 0); };
  return static_cast<int>(idle() ? act() : watched("remove", path, true, act));
}
int mkdir(const char* path, mode_t mode) noexcept {
  const auto act = [&] { return syscall(SYS_mkdirat, AT_FDCWD, path, mode); };
  return static_cast<int>(idle() ? act() : watched("make", path, true, act));
}

}  // extern "C"
