#include "cli/process/value_files.h"

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <tuple>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <poll.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "cli/process/output.h"
#include "ops/input/op_fields.h"
#include "protocol/calls/writes.h"
#include "protocol/values/content_check.h"

namespace waggle::cli {
namespace {

using FileHandle = std::unique_ptr<std::FILE, int (*)(std::FILE*)>;

std::string input_name(const std::string& file) {
  return file == "-" ? "standard input" : fmt::format("the file '{}'", file);
}

// Returns fewer than kValueChunkBytes only at the end of the file.
Result<std::string> read_chunk(int fd, const std::string& file) {
  std::string bytes(kValueChunkBytes, '\0');
  std::size_t size = 0;
  while (size < bytes.size()) {
    const ssize_t got = read(fd, bytes.data() + size, bytes.size() - size);
    if (got < 0 && errno == EINTR) continue;
    if (got < 0 && errno == EAGAIN) {
      pollfd in{fd, POLLIN, 0};
      (void)poll(&in, 1, -1);
      continue;
    }
    if (got < 0 && errno == EBADF)
      return wrong(input_name(file) +
                   " is closed and no value was given; an empty value is written as ''");
    if (got < 0)
      return wrong(fmt::format("{} can't be read: {}", input_name(file), std::strerror(errno)));
    if (got == 0) break;
    size += static_cast<std::size_t>(got);
  }
  bytes.resize(size);
  return bytes;
}

struct InputFile {
  FileHandle owned{nullptr, std::fclose};
  int fd = STDIN_FILENO;
  struct stat opened_as{};
  std::string head;  // all of a small value, or more than 1 MiB of a large one

  [[nodiscard]] bool is_large() const { return head.size() > limits::kValueBytes; }
  [[nodiscard]] bool has_changed() const {
    struct stat now{};
    return S_ISREG(opened_as.st_mode) && fstat(fd, &now) == 0 &&
           (now.st_size != opened_as.st_size || now.st_mtim.tv_sec != opened_as.st_mtim.tv_sec ||
            now.st_mtim.tv_nsec != opened_as.st_mtim.tv_nsec);
  }
};

Result<InputFile> open_input(const std::string& file) {
  InputFile input;
  if (file != "-") {
    input.owned.reset(std::fopen(file.c_str(), "rbe"));
    if (!input.owned) return wrong(fmt::format("cannot open '{}': {}", file, std::strerror(errno)));
    input.fd = fileno(input.owned.get());
  }
  (void)fstat(input.fd, &input.opened_as);  // the read reports a failure
  while (!input.is_large()) {
    const Result<std::string> chunk = read_chunk(input.fd, file);
    if (!chunk) return std::unexpected(chunk.error());
    input.head += *chunk;
    if (chunk->size() < kValueChunkBytes) break;
  }
  return input;
}

ValueSource stream_of(InputFile opened, const std::string& file) {
  const auto input = std::make_shared<InputFile>(std::move(opened));
  ValueSource source;
  source.next = [=]() -> Result<std::string> {
    if (!input->head.empty()) return std::exchange(input->head, {});
    Result<std::string> chunk = read_chunk(input->fd, file);
    if (input->has_changed()) return wrong(input_name(file) + " changed while it was being read");
    return chunk;
  };
  const struct stat& info = input->opened_as;
  if (!S_ISREG(info.st_mode)) return source;
  // Standard input need not start at the beginning of its file.
  const off_t start = lseek(input->fd, 0, SEEK_CUR) - std::ssize(input->head);
  if (info.st_size > start) source.size = info.st_size - start;
  source.rewind = [=]() -> Status {
    input->head.clear();
    if (lseek(input->fd, start, SEEK_SET) == start) return {};
    return wrong(input_name(file) + " can't be read again");
  };
  return source;
}

std::unexpected<Error> cannot_write(const std::string& file) {
  return failed(Code::kInternal, fmt::format("cannot write '{}': {}", file, std::strerror(errno)));
}

// Reads the source while it is valid UTF-8. Returns true if all of it is.
Result<bool> scan_text(const ValueSource& source, const ValueSink& keep) {
  ContentCheck check(ContentType::kText);
  for (std::uint64_t size = 0; std::max(size, source.size.value_or(0)) <= kLargeValueBytes;) {
    const Result<std::string> piece = source.next();
    if (Status kept = piece ? keep(*piece) : to_status(piece); !kept)
      return std::unexpected(kept.error());
    if (piece->empty()) return check.finish().has_value();
    if (!check.add(*piece)) return false;
    size += piece->size();
  }
  return wrong("the value is larger than the limit of 1 GiB");
}

// Makes the source text if it is valid UTF-8. What it reads of a pipe waits in a temporary file.
Status detect_text(ValueSource& source, const std::string& file) {
  if (source.rewind) {
    const Result<bool> is_text = scan_text(source, [](std::string_view) { return Status(); });
    if (is_text == true) source.content = ContentType::kText;
    return is_text ? source.rewind() : to_status(is_text);
  }
  const auto no_spool = [&] {
    return wrong(
        fmt::format("cannot buffer {} in a temporary file to find its type: {}; give --type",
                    input_name(file), std::strerror(errno)));
  };
  std::error_code ignored;
  std::string name = std::filesystem::temp_directory_path(ignored) / "waggle-XXXXXX";
  const int fd = mkostemp(name.data(), O_CLOEXEC);
  if (fd < 0) return no_spool();
  unlink(name.c_str());
  const auto spool = std::make_shared<FileHandle>(fdopen(fd, "rb"), std::fclose);
  const Result<bool> is_text = scan_text(source, [&](std::string_view piece) {
    return write_all(fd, piece, true) ? Status() : no_spool();
  });
  if (!is_text) return to_status(is_text);
  if (*is_text) source.content = ContentType::kText;
  if (*is_text) source.size = lseek(fd, 0, SEEK_CUR);
  if (lseek(fd, 0, SEEK_SET) != 0) return no_spool();
  source.next = [spool, fd, file, ended = *is_text, rest = source.next] {
    Result<std::string> piece = read_chunk(fd, file);
    return piece && piece->empty() && !ended ? rest() : piece;
  };
  return {};
}

// Shortens a name that leaves no room for the suffix.
std::string partial_name(const std::string& file, std::string_view tag) {
  constexpr std::size_t kNameBytesMax = 230;
  return fmt::format("{}.{:.8}.partial", file.substr(0, file.rfind('/') + 1 + kNameBytesMax), tag);
}

// Lets `fill` write the file `partial`, which then replaces `file`.
Status replace_file(const std::string& file, const std::string& partial,
                    const std::function<Status(int fd)>& fill) {
  struct stat info{};
  const bool exists = lstat(file.c_str(), &info) == 0;
  if (exists && !S_ISREG(info.st_mode))
    return wrong(fmt::format("'{}' is not a regular file, so it cannot be replaced", file));
  const int fd = open(partial.c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC,
                      exists ? (info.st_mode & 0777) | S_IRUSR | S_IWUSR : 0666);
  if (fd < 0) return cannot_write(file);
  if (flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    close(fd);
    return wrong(fmt::format("another process is saving this value in '{}'", file));
  }
  Status filled = fill(fd);
  const off_t size = lseek(fd, 0, SEEK_CUR);
  if (filled && ftruncate(fd, size) != 0) filled = cannot_write(file);
  if (filled && exists) {
    // Only root can keep another owner, and some file systems have no modes.
    if (fchown(fd, info.st_uid, info.st_gid) != 0) std::ignore = fchown(fd, geteuid(), info.st_gid);
    (void)fchmod(fd, info.st_mode & 0777);
  }
  if (close(fd) != 0 && filled) filled = cannot_write(file);
  if (filled && rename(partial.c_str(), file.c_str()) != 0) return cannot_write(file);
  const bool resumable = !filled && size > 0 && filled.error().code != Code::kStale;
  if (!filled && !resumable) unlink(partial.c_str());
  if (resumable) filled.error().text += fmt::format("; the first part is in '{}'", partial);
  return filled;
}

Status append_to(int fd, const std::string& file, std::string_view bytes) {
  return write_all(fd, bytes, true) ? Status() : cannot_write(file);
}

// Returns false if the file has nothing to continue, or its bytes turn out not to be the value's.
Result<bool> continue_download(int fd, const std::string& file, const Stub& stub,
                               const ReadValue& read) {
  Stub saved{stub.content};
  while (saved.size + kValueChunkBytes < stub.size) {
    const Result<std::string> chunk = read_chunk(fd, file);
    if (!chunk || chunk->size() < kValueChunkBytes) break;
    saved.extend(*chunk);
  }
  if (saved.size == 0 || lseek(fd, static_cast<off_t>(saved.size), SEEK_SET) < 0) return false;
  const auto append = [&](std::string_view chunk) {
    saved.extend(chunk);
    return append_to(fd, file, chunk);
  };
  if (const Status rest = read(append, {saved.size}); !rest) return std::unexpected(rest.error());
  return saved.same_value(stub);
}

}  // namespace

Result<std::string> read_input(const std::string& file) {
  Result<InputFile> input = open_input(file);
  if (!input) return std::unexpected(input.error());
  if (!input->is_large()) return std::move(input->head);
  return wrong(
      fmt::format("{} holds more than {} bytes, which is the limit here; only `state put` of a "
                  "whole, durable register takes more",
                  input_name(file), limits::kValueBytes));
}

Status set_value(Arguments& arguments, const std::string& bytes) {
  const std::string type = arguments.text("type");
  if (type == "json") {
    Result<Json> parsed = parse_json(bytes);
    if (!parsed) return wrong("the value is not JSON: " + parsed.error().text);
    arguments.set("value", *std::move(parsed));
  } else if (type != "bytes" && is_utf8(bytes)) {
    arguments.set("value", bytes);
  } else if (type == "text") {
    return wrong("the value is not UTF-8 text; use --type bytes");
  } else {
    arguments.erase("value");
    arguments.set("base64", to_base64(bytes));
  }
  return {};
}

Result<std::optional<ValueSource>> load_file_value(Arguments& arguments, const std::string& file) {
  Result<InputFile> input = open_input(file);
  if (!input) return std::unexpected(input.error());
  if (!input->is_large()) {
    if (const Status set = set_value(arguments, input->head); !set)
      return std::unexpected(set.error());
    return std::nullopt;
  }
  if (arguments.has("field") || arguments.flag("beside") || arguments.flag("ephemeral"))
    return wrong(
        fmt::format("{} holds more than {} bytes, which is the limit for a field, a "
                    "multi-register or an ephemeral key",
                    input_name(file), limits::kValueBytes));
  const bool may_be_text =
      !arguments.has("type") && ContentCheck(ContentType::kText).add(input->head);
  ValueSource source = stream_of(*std::move(input), file);
  if (Status scanned = may_be_text ? detect_text(source, file) : Status(); !scanned)
    return std::unexpected(std::move(scanned.error()));
  for (const ContentType content : {ContentType::kText, ContentType::kJson})
    if (arguments.text("type") == to_text(content)) source.content = content;
  arguments.erase("value");
  arguments.set("stub", to_base64(to_register({source.content, kLargeValueBytes}).bytes));
  return source;
}

Status upload_value(Request& put, ValueSource source, const StoreValue& store) {
  Entry& entry = get_as<WriteCommand>(*put.command).entries.front();
  Result<Register> stored = store(entry.key, std::move(source));
  if (stored) entry.op = PutOp{stored->content, std::move(stored->bytes)};
  return to_status(stored);
}

std::optional<Stub> stub_in(const Json& fields) {
  const Json* const text = fields.find("stub");
  if (text == nullptr || text->text() == nullptr) return std::nullopt;
  return parse_stub(*text->text());
}

Status check_readable(const Key& key, const Stub& stub, bool has_group_keys) {
  if (stub.content != ContentType::kSealed || has_group_keys) return {};
  return failed(Code::kDenied, fmt::format("'{}' can't be read: it is sealed with a group key; "
                                           "give its file with --group-key",
                                           printable(key.value(), 128)));
}

Status save_value(const std::string& file, std::string_view bytes) {
  return replace_file(file, partial_name(file, std::to_string(getpid())),
                      [&](int fd) { return append_to(fd, file, bytes); });
}

Status download_value(const std::string& file, const Stub& stub, const ReadValue& read) {
  const std::string partial = partial_name(file, to_hex(stub.hash));
  return replace_file(file, partial, [&](int fd) -> Status {
    // The hash of a sealed value covers its ciphertext, so it cannot verify what was saved.
    const Result<bool> continued =
        stub.content == ContentType::kSealed ? false : continue_download(fd, file, stub, read);
    if (!continued || *continued) return to_status(continued);
    if (lseek(fd, 0, SEEK_SET) != 0) return cannot_write(file);
    return read([&](std::string_view bytes) { return append_to(fd, file, bytes); }, {});
  });
}

}  // namespace waggle::cli
