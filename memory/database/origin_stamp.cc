#include "memory/database/origin_stamp.h"

#include <cerrno>
#include <filesystem>
#include <fstream>

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "memory/database/store_directory.h"

namespace waggle {
namespace {

namespace fs = std::filesystem;

// All zero if the file is missing.
struct stat file_status(const fs::path& path) {
  struct stat status{};
  (void)stat(path.c_str(), &status);
  return status;
}

// Mount ids differ in each container and sandbox. A file system's entry in sysfs does not, and gets
// a new inode number whenever the device is mounted again.
std::string mount_identity(const fs::path& directory) {
  std::string identity;
  std::ifstream("/proc/sys/kernel/random/boot_id") >> identity;
  const dev_t device = file_status(directory).st_dev;
  std::error_code ignored;
  const fs::path disk =
      fs::read_symlink(fmt::format("/sys/dev/block/{}:{}", major(device), minor(device)), ignored);
  for (const char* driver : {"/sys/fs/ext4", "/sys/fs/xfs", "/sys/fs/f2fs"})
    identity += fmt::format("/{}", disk.empty() ? 0 : file_status(driver / disk.filename()).st_ino);
  // The device numbers of Btrfs name no disk.
  if (struct statfs type{};
      statfs(directory.c_str(), &type) == 0 && type.f_type == BTRFS_SUPER_MAGIC) {
    identity += fmt::format("/{}", device);
    for (const auto& entry : fs::directory_iterator("/sys/fs/btrfs", ignored))
      identity += fmt::format("/{}", file_status(entry).st_ino);
  }
  return identity;
}

// RocksDB writes this file only once.
std::string files_identity(const fs::path& directory) {
  const struct stat file = file_status(directory / StoreDirectory::kDatabase / "IDENTITY");
  return fmt::format("{}/{}.{}", file.st_ino, file.st_ctim.tv_sec, file.st_ctim.tv_nsec);
}

// A tool such as rsync skips unchanged files, but sets the modification time of the others.
bool is_backdated(const fs::path& path) {
  const struct stat file = file_status(path);
  return file.st_mtim.tv_sec != file.st_ctim.tv_sec || file.st_mtim.tv_nsec != file.st_ctim.tv_nsec;
}

bool can_roll_back_while_mounted(const fs::path& directory) {
  constexpr int kZfsMagic = 0x2fc12fc1;
  struct statfs type{};
  (void)statfs(directory.c_str(), &type);
  return type.f_type == kZfsMagic || type.f_type == NFS_SUPER_MAGIC;
}

}  // namespace

StoreOrigin read_origin(const std::string& directory) {
  const fs::path root = directory;
  if (access((root / StoreDirectory::kOrigin).c_str(), F_OK) != 0) return {};
  std::string epoch;
  std::string mount;
  std::string files;
  std::ifstream(root / StoreDirectory::kOrigin) >> epoch >> mount >> files;
  return {.first_epoch = Epoch(parse_hex_id(epoch).value_or(0)),
          .remounted = mount != mount_identity(root),
          .copied = files != files_identity(root) || is_backdated(root / StoreDirectory::kMarker) ||
                    can_roll_back_while_mounted(root)};
}

// A torn stamp matches nothing, which only costs an epoch.
Status stamp_origin(const std::string& directory, Epoch first_epoch) {
  const fs::path root = directory;
  const fs::path path = root / StoreDirectory::kOrigin;
  const std::string line = fmt::format("{} {} {}\n", to_hex(first_epoch.value()),
                                       mount_identity(root), files_identity(root));
  (void)utimensat(AT_FDCWD, (root / StoreDirectory::kMarker).c_str(), nullptr, 0);
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
  const bool written =
      file >= 0 && ::write(file, line.data(), line.size()) == std::ssize(line) && fsync(file) == 0;
  const int error = errno;
  if (file >= 0) ::close(file);
  if (!written) return failed(Code::kUnavailable, system_text(path, "cannot be written", error));
  return sync_directory(directory);
}

}  // namespace waggle
