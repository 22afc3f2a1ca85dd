#pragma once

// How files that hold keys are read and written: what runtime/io/keys/keys.h and
// runtime/io/keys/group_keys.h share.
//
// They are lines of words; empty ones, and those that begin with '#', say nothing. BASE64 is the
// URL-safe alphabet without padding (RFC 4648 section 5), so that a key is one word in a shell.

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include <sys/types.h>
#include <unistd.h>

#include "base/status.h"

namespace waggle {

[[nodiscard]] std::string to_base64_word(std::span<const std::uint8_t> bytes);
// False: it is not exactly so many bytes.
[[nodiscard]] bool from_base64_word(std::string_view text, std::span<std::uint8_t> bytes);

// Closes it in the end.
class OpenFile {
 public:
  explicit OpenFile(int fd) : fd_(fd) {}
  ~OpenFile() {
    if (fd_ >= 0) ::close(fd_);
  }
  OpenFile(OpenFile&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  OpenFile& operator=(OpenFile&&) = delete;
  [[nodiscard]] int fd() const { return fd_; }

 private:
  int fd_;
};

struct KeyFileText {
  std::string text;  // who reads secrets wipes it
  mode_t mode = 0;
};
// Errors: kNotFound; kRejected, the text says which file and why.
[[nodiscard]] Result<KeyFileText> read_key_file(const std::string& path);
// Of a file that says who may do what. Errors: kDenied when others than its owner can write it.
[[nodiscard]] Status check_own(mode_t mode, const std::string& path);
// Errors: kDenied when others than its owner can read it; `what` it holds, for the text.
[[nodiscard]] Status check_private(const KeyFileText& file, const std::string& path,
                                   std::string_view what);
// Makes a file, which must not exist; it is on disk when this returns. Errors: kRejected.
[[nodiscard]] Status write_new_key_file(const std::string& path, std::string_view text,
                                        mode_t mode);
// Whole or not at all. Owner, group and mode stay those of the file that was there, so that who
// could read it still can; `mode` is of a new one. Errors: kRejected.
[[nodiscard]] Status replace_key_file(const std::string& path, std::string_view text, mode_t mode);
// Nobody else changes key files of that directory as long as the result lives. Hold it from reading
// to replace_key_file(). Errors: kRejected, kNotFound.
[[nodiscard]] Result<OpenFile> lock_key_file(const std::string& path);

[[nodiscard]] std::string_view trimmed_text(std::string_view text);
// Each takes off the front what it gives.
[[nodiscard]] std::string_view next_line(std::string_view& rest);
[[nodiscard]] std::string_view next_word(std::string_view& rest);
// Passes each line to `add`, and fails with the path and number of the first that it refuses. With
// `skipped` it goes on instead, and stores that error there.
[[nodiscard]] Status add_lines(std::string_view text, const std::string& path,
                               const std::function<Status(std::string_view)>& add, Status* skipped);

}  // namespace waggle
