#include "memory/database/origin_stamp.h"

#include <cerrno>
#include <cstdint>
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

// An empty file that tells a copy without its stamp from the store of an older release.
constexpr const char* kStampedMark = "db/STAMPED";

// All zero if the file is missing.
struct stat file_status(const fs::path& path) {
  struct stat status{};
  (void)stat(path.c_str(), &status);
  return status;
}

// Mount ids differ in each container and sandbox. A file system's entry in sysfs does not, and gets
// a new inode number whenever the device is mounted again. Empty if a rollback could go unnoticed.
std::string disk_identity(const fs::path& directory) {
  struct statfs info{};
  (void)statfs(directory.c_str(), &info);
  const auto type = static_cast<std::uint32_t>(info.f_type);
  if (type == TMPFS_MAGIC) return "/memory";
  // The device numbers of these name no disk, so every disk that may hold them counts.
  const bool any_disk = type == BTRFS_SUPER_MAGIC || type == OVERLAYFS_SUPER_MAGIC;
  if (!any_disk && type != EXT4_SUPER_MAGIC && type != XFS_SUPER_MAGIC && type != F2FS_SUPER_MAGIC)
    return {};
  const dev_t device = file_status(directory).st_dev;
  std::error_code ignored;
  const fs::path disk =
      fs::read_symlink(fmt::format("/sys/dev/block/{}:{}", major(device), minor(device)), ignored);
  std::string identity;
  for (const char* driver : {"/sys/fs/btrfs", "/sys/fs/ext4", "/sys/fs/xfs", "/sys/fs/f2fs"}) {
    for (const auto& entry : fs::directory_iterator(driver, ignored))
      if (any_disk || entry.path().filename() == disk.filename())
        identity += fmt::format("/{}", file_status(entry).st_ino);
    if (type == BTRFS_SUPER_MAGIC && !identity.empty())
      return fmt::format("{}/{}", identity, device);
  }
  // Without sysfs, Linux 6.8 and later still have a mount id that is never reused.
  constexpr unsigned kUniqueMountId = 0x4000;
  if (struct statx mount{}; identity.empty() &&
                            statx(AT_FDCWD, directory.c_str(), 0, kUniqueMountId, &mount) == 0 &&
                            (mount.stx_mask & kUniqueMountId) != 0)
    return fmt::format("/{}", mount.stx_mnt_id);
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

Status write_synced_file(const fs::path& path, const std::string& text) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  const bool written =
      file >= 0 && ::write(file, text.data(), text.size()) == std::ssize(text) && fsync(file) == 0;
  const int error = errno;
  if (file >= 0) ::close(file);
  if (!written) return failed(Code::kUnavailable, system_text(path, "cannot be written", error));
  return sync_directory(path.parent_path());
}

}  // namespace

std::string boot_identity() {
  std::string boot = "unknown";
  std::ifstream("/proc/sys/kernel/random/boot_id") >> boot;
  return boot;
}

StoreOrigin read_origin(const std::string& directory) {
  const fs::path root = directory;
  if (access((root / StoreDirectory::kOrigin).c_str(), F_OK) != 0)
    return {.copied = access((root / kStampedMark).c_str(), F_OK) == 0};
  std::string epoch;
  std::string mount;
  std::string files;
  bool never_restored = false;
  std::ifstream(root / StoreDirectory::kOrigin) >> epoch >> mount >> files >> never_restored;
  const std::string disk = disk_identity(root);
  return {.first_epoch = Epoch(parse_hex_id(epoch).value_or(0)),
          .remounted = mount != boot_identity() + disk,
          .copied = files != files_identity(root) || is_backdated(root / StoreDirectory::kMarker) ||
                    disk.empty(),
          .never_restored = never_restored};
}

// A torn stamp matches nothing, which only costs an epoch.
Status stamp_origin(const std::string& directory, Epoch first_epoch, bool never_restored) {
  const fs::path root = directory;
  const std::string line =
      fmt::format("{} {} {} {:d}\n", to_hex(first_epoch.value()),
                  boot_identity() + disk_identity(root), files_identity(root), never_restored);
  (void)utimensat(AT_FDCWD, (root / StoreDirectory::kMarker).c_str(), nullptr, 0);
  const Status stamped = write_synced_file(root / StoreDirectory::kOrigin, line);
  return stamped ? write_synced_file(root / kStampedMark, {}) : stamped;
}

}  // namespace waggle
