#include "memory/database/rocksdb_manifest_check.h"

#include <cstddef>
#include <sstream>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <rocksdb/env.h>
#include <unistd.h>

#include "base/hash.h"
#include "memory/database/store_directory.h"

namespace waggle {
namespace {

// Sorts before MANIFEST: who copies in the order of names has an older one of it, never a newer.
constexpr std::string_view kFile = "CHECK";

// DO NOT CHANGE: the layout on disk.
std::string line_of(const std::string& name, std::string_view manifest) {
  const std::string said =
      name + " " + std::to_string(manifest.size()) + " " + to_hex(hash128(manifest)) + " ";
  return said + to_hex(hash128(said)) + "\n";
}

bool sync_file(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  const bool synced = fdatasync(file) == 0;
  ::close(file);
  return synced;
}

}  // namespace

ManifestCheck::ManifestCheck(std::string path, rocksdb::Env* env)
    : path_(std::move(path)), env_(env != nullptr ? env : rocksdb::Env::Default()) {}

bool ManifestCheck::read(const std::string& name, std::string& bytes) const {
  return rocksdb::ReadFileToString(env_, path_ + "/" + name, &bytes).ok();
}

bool ManifestCheck::read_manifest(std::string& name, std::string& bytes) const {
  if (!read("CURRENT", name) || !name.ends_with('\n')) return false;
  name.pop_back();
  return read(name, bytes);
}

std::string ManifestCheck::damage() const {
  std::string noted;
  std::string name;
  std::string manifest;
  // What can't be read RocksDB reports better.
  if (!read(std::string(kFile), noted) || !read_manifest(name, manifest)) return {};
  std::istringstream words(noted);
  std::string known;
  std::size_t length = 0;
  if (!(words >> known >> length) || known != name) return {};
  if (length <= manifest.size() &&
      line_of(name, std::string_view(manifest).substr(0, length)) == noted)
    return {};
  // One that is damaged itself accuses nobody.
  const std::size_t own = noted.rfind(' ') + 1;
  if (noted.substr(own) != to_hex(hash128(std::string_view(noted).substr(0, own))) + "\n")
    return {};
  const std::string file = path_ + "/" + name + ": is damaged: ";
  if (length > manifest.size())
    return file + "it has " + std::to_string(manifest.size()) + " bytes, " +
           std::to_string(length) + " were written";
  return file + "its first " + std::to_string(length) + " bytes do not match their checksum";
}

Status ManifestCheck::note() {
  const std::lock_guard lock(mutex_);
  std::string name;
  std::string manifest;
  if (failed_) return {};
  if (!read_manifest(name, manifest))
    return failed(Code::kUnavailable, path_ + ": cannot read the manifest");
  const std::string line = line_of(name, manifest);
  if (line == noted_) return {};
  // Another thread of RocksDB may be about to sync its record, or the new name in CURRENT.
  if (!sync_file(path_ + "/" + name) || !sync_directory(path_))
    return failed(Code::kUnavailable, path_ + ": cannot sync the manifest");
  if (failed_) return {};
  const std::string file = path_ + "/" + std::string(kFile);
  rocksdb::Status written = rocksdb::WriteStringToFile(env_, line, file + ".new", true);
  if (written.ok()) written = env_->RenameFile(file + ".new", file);
  if (!written.ok()) return failed(Code::kUnavailable, written.ToString());
  noted_ = line;
  return {};
}

}  // namespace waggle
