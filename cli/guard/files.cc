#include "cli/guard/files.h"

#include <cerrno>
#include <fstream>

#include <fmt/format.h>
#include <unistd.h>

namespace waggle::cli::guard {
namespace {

namespace fs = std::filesystem;

std::unexpected<Error> file_failure(const fs::path& file, const std::error_code& error) {
  return failed(Code::kRejected,
                fmt::format("cannot change '{}': {}", file.string(), error.message()));
}

}  // namespace

Status replace_file(const fs::path& file, const std::string& text) {
  const fs::path draft = fmt::format("{}.{}", file.string(), getpid());
  std::error_code error;
  fs::create_directories(file.parent_path(), error);
  if (!error && !(std::ofstream(draft, std::ios::binary) << text << std::flush))
    error.assign(errno, std::generic_category());
  std::error_code absent;
  const fs::perms earlier = fs::status(file, absent).permissions();
  if (!error) fs::permissions(draft, absent ? fs::perms{0755} : earlier, error);
  if (!error) fs::rename(draft, file, error);
  if (!error) return {};
  fs::remove(draft, absent);
  return file_failure(file, error);
}

Status rename_file(const fs::path& from, const fs::path& to) {
  std::error_code error;
  fs::rename(from, to, error);
  return error ? file_failure(to, error) : Status();
}

Status remove_file(const fs::path& file) {
  std::error_code error;
  fs::remove(file, error);
  return error ? file_failure(file, error) : Status();
}

}  // namespace waggle::cli::guard
