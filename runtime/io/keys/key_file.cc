#include "runtime/io/keys/key_file.h"

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <memory>

#include <fcntl.h>
#include <fmt/format.h>
#include <sodium.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

namespace waggle {
namespace {

constexpr int kBase64 = sodium_base64_VARIANT_URLSAFE_NO_PADDING;
constexpr std::size_t kFileBytesMax = std::size_t{64} << 20;  // room for a key per session

std::unexpected<Error> no_file(const std::string& path, const char* what, int error) {
  return failed(error == ENOENT ? Code::kNotFound : Code::kRejected,
                fmt::format("the file '{}' cannot be {}: {}", path, what, std::strerror(error)));
}

// A text that held a secret is wiped by who asked for it.
using File = OpenFile;

std::string directory_of(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : path.substr(0, slash + 1);
}

Status sync_directory(const std::string& path) {
  const std::string directory = directory_of(path);
  const File file(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (file.fd() < 0 || fsync(file.fd()) != 0) return no_file(directory, "synced", errno);
  return {};
}

// `like`: whose owner, group and mode it gets, exactly; null: ours, and `mode` as far as umask
// lets.
Status write_file(const std::string& path, std::string_view text, int flags, mode_t mode,
                  const struct stat* like = nullptr) {
  const File file(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | flags, mode));
  if (file.fd() < 0) {
    if (errno == EEXIST)
      return failed(
          Code::kRejected,
          fmt::format("'{}' already exists and keys are never overwritten; choose another name",
                      path));
    return no_file(path, "created", errno);
  }
  if (like != nullptr) {
    struct stat now{};
    const bool ours =
        fstat(file.fd(), &now) == 0 && now.st_uid == like->st_uid && now.st_gid == like->st_gid;
    if ((!ours && fchown(file.fd(), like->st_uid, like->st_gid) != 0) ||
        fchmod(file.fd(), like->st_mode & 07777) != 0)
      return no_file(path, "given the original owner and mode", errno);
  }
  // A new one that is not whole would stand in the way of the next attempt.
  const auto given_up = [&](const char* what) {
    const int error = errno;
    if ((flags & O_EXCL) != 0) unlink(path.c_str());
    return no_file(path, what, error);
  };
  while (!text.empty()) {
    const ssize_t put = write(file.fd(), text.data(), text.size());
    if (put < 0 && errno == EINTR) continue;
    if (put < 0) return given_up("written");
    text.remove_prefix(static_cast<std::size_t>(put));
  }
  if (fsync(file.fd()) != 0) return given_up("synced");
  return sync_directory(path);
}

}  // namespace

std::string to_base64_word(std::span<const std::uint8_t> bytes) {
  std::string text(sodium_base64_encoded_len(bytes.size(), kBase64), '\0');
  sodium_bin2base64(text.data(), text.size(), bytes.data(), bytes.size(), kBase64);
  text.pop_back();  // the terminating zero
  return text;
}

bool from_base64_word(std::string_view text, std::span<std::uint8_t> bytes) {
  std::size_t length = 0;
  return sodium_base642bin(bytes.data(), bytes.size(), text.data(), text.size(), nullptr, &length,
                           nullptr, kBase64) == 0 &&
         length == bytes.size();
}

Result<KeyFileText> read_key_file(const std::string& path) {
  const File file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat about{};
  if (file.fd() < 0 || fstat(file.fd(), &about) != 0) return no_file(path, "read", errno);
  if (!S_ISREG(about.st_mode))
    return failed(Code::kRejected, fmt::format("'{}' is not a regular file", path));
  if (static_cast<std::size_t>(about.st_size) > kFileBytesMax)
    return failed(Code::kRejected, fmt::format("'{}' is too large to be a key file", path));
  KeyFileText out{std::string(static_cast<std::size_t>(about.st_size), '\0'), about.st_mode};
  std::size_t at = 0;
  while (at < out.text.size()) {
    const ssize_t got = read(file.fd(), out.text.data() + at, out.text.size() - at);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return no_file(path, "read", errno);
    if (got == 0) break;
    at += static_cast<std::size_t>(got);
  }
  out.text.resize(at);
  if (out.text.contains('\0')) {
    sodium_memzero(out.text.data(), out.text.size());
    return failed(Code::kRejected, fmt::format("'{}' is not UTF-8 text", path));
  }
  constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
  if (out.text.starts_with(kByteOrderMark)) {
    // Rotating first leaves no secret bytes beyond the new size, where they would not be wiped.
    std::ranges::rotate(out.text, out.text.begin() + kByteOrderMark.size());
    out.text.resize(at - kByteOrderMark.size());
  }
  return out;
}

Status check_own(mode_t mode, const std::string& path) {
  if ((mode & (S_IWGRP | S_IWOTH)) == 0) return {};
  return failed(
      Code::kDenied,
      fmt::format("'{0}' is writable by other users and cannot be trusted; run chmod go-w '{0}'",
                  path));
}

Status check_private(const KeyFileText& file, const std::string& path, std::string_view what) {
  if ((file.mode & (S_IRWXG | S_IRWXO)) == 0) return {};
  return failed(Code::kDenied,
                fmt::format("the {} '{}' is accessible to other users (mode {:04o}); run chmod 600 "
                            "'{}', and replace the key if it may have been read",
                            what, path, static_cast<unsigned>(file.mode & 0777), path));
}

Status write_new_key_file(const std::string& path, std::string_view text, mode_t mode) {
  return write_file(path, text, O_EXCL, mode);
}

Status replace_key_file(const std::string& path, std::string_view text, mode_t mode) {
  // Behind a link lies what is meant.
  const std::unique_ptr<char, decltype(&std::free)> real(realpath(path.c_str(), nullptr),
                                                         &std::free);
  const std::string target = real ? real.get() : path;
  struct stat before{};
  const bool there = stat(target.c_str(), &before) == 0;
  const std::string fresh = fmt::format("{}.{}.new", target, getpid());
  Status done = write_file(fresh, text, O_TRUNC, mode, there ? &before : nullptr);
  if (done && rename(fresh.c_str(), target.c_str()) != 0) done = no_file(path, "replaced", errno);
  if (!done) {
    unlink(fresh.c_str());
    return done;
  }
  return sync_directory(target);
}

Result<OpenFile> lock_key_file(const std::string& path) {
  const std::string directory = directory_of(path);
  OpenFile held(open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (held.fd() < 0) return no_file(directory, "opened", errno);
  while (flock(held.fd(), LOCK_EX) != 0)
    if (errno != EINTR) return no_file(directory, "locked", errno);
  return held;
}

std::string_view trimmed_text(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r";
  const std::size_t first = text.find_first_not_of(kSpace);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kSpace) - first + 1);
}

std::string_view next_line(std::string_view& rest) {
  const std::size_t end = std::min(rest.find_first_of("\r\n"), rest.size());
  const std::string_view line = rest.substr(0, end);
  const std::size_t terminator = rest.substr(end).starts_with("\r\n") ? 2 : 1;
  rest.remove_prefix(std::min(end + terminator, rest.size()));
  return line;
}

std::string_view next_word(std::string_view& rest) {
  rest = trimmed_text(rest);
  const std::size_t end = std::min(rest.find_first_of(" \t\r"), rest.size());
  const std::string_view word = rest.substr(0, end);
  rest.remove_prefix(end);
  return word;
}

Status add_lines(std::string_view text, const std::string& path,
                 const std::function<Status(std::string_view)>& add, Status* skipped) {
  Status first;
  for (int number = 1; !text.empty(); ++number)
    if (const Status added = add(next_line(text)); !added && first)
      first = failed(Code::kRejected, fmt::format("{}:{}: {}", path, number, added.error().text));
  if (skipped == nullptr) return first;
  *skipped = std::move(first);
  return {};
}

}  // namespace waggle
