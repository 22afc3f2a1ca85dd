// `waggle state export` and `waggle state import`.

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <iostream>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/commands/operation_command.h"
#include "cli/process/line_reader.h"
#include "cli/process/output.h"
#include "ops/transfer.h"
#include "ops/whole_values.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kMaxImportLineBytes = std::size_t{16} << 20;

// Reports on standard error, at most once a second.
class TransferProgress {
 public:
  void report(const std::string& text) {
    const auto now = std::chrono::steady_clock::now();
    if (now - last_ < std::chrono::seconds(1)) return;
    last_ = now;
    say(text);
  }

 private:
  std::chrono::steady_clock::time_point last_ = std::chrono::steady_clock::now();
};

Status add_import_line(const std::optional<std::string>& line, std::vector<Entry>& entries) {
  if (!line) return failed(Code::kRejected, "the line is longer than 16 MiB");
  const Result<Json> record = parse_json(*line);
  if (!record || record->array() != nullptr)
    return failed(Code::kRejected, "expected one JSON object per line: " +
                                       (record ? "found an array" : record.error().text));
  return add_import_entries(*record, entries);
}

Result<std::vector<Entry>> read_import(std::istream& input, const std::string& name) {
  Result<std::vector<Entry>> entries;
  std::size_t number = 0;
  const auto take = [&](const std::optional<std::string>& line) {
    ++number;
    if (!entries || (line && line->find_first_not_of(" \t\r") == std::string::npos)) return;
    if (const Status added = add_import_line(line, *entries); !added)
      entries = failed(Code::kRejected, fmt::format("{}, line {}: {}; nothing was imported", name,
                                                    number, added.error().text));
  };
  LineReader lines(kMaxImportLineBytes);
  std::string block(std::size_t{64} << 10, '\0');
  while (entries && input) {
    input.read(block.data(), std::ssize(block));
    lines.feed({block.data(), static_cast<std::size_t>(input.gcount())}, take);
    if (lines.overflowed()) take(std::nullopt);
  }
  if (entries && (!input.eof() || std::ferror(stdin) != 0))
    return failed(Code::kRejected, fmt::format("cannot read {}: {}", name, std::strerror(errno)));
  lines.finish(take);
  return entries;
}

Result<std::vector<Entry>> read_import(const std::string& path) {
  if (path.empty() || path == "-") return read_import(std::cin, "standard input");
  std::ifstream file(path, std::ios::binary);
  return read_import(file, path);
}

}  // namespace

int run_export(const Invocation& call) {
  TransferProgress progress;
  std::uint64_t count = 0;
  bool printed = true;
  const auto omitted = export_records(call.executor, call.arguments, [&](const Json::Array& page) {
    std::string lines;
    for (const Json& record : page) lines += record.dump() + '\n';
    printed = print(lines);
    count += page.size();
    progress.report(fmt::format("exported {} so far", counted(count, "key")));
    return printed;
  });
  if (!omitted) return fail(omitted.error(), call.line.json);
  if (!printed) return kExitFailure;
  say("exported " + counted(count, "key"));
  if (!omitted->empty())
    say(fmt::format("left out: {}; `waggle snapshot save` keeps everything that is stored",
                    fmt::join(*omitted, ", ")));
  return kExitDone;
}

int run_import(const Invocation& call) {
  auto entries = read_import(call.line.arguments.text("file"));
  if (!entries) return fail_usage(entries.error().text, call.line.json);
  TransferProgress progress;
  // Reading may have taken long; refresh the cursor so that the writes are not concurrent.
  (void)call.executor.query(GetQuery{});
  call.client.write_under(FenceToken(call.arguments.natural("token")));
  const Result<std::size_t> written =
      import_entries(call.executor, *std::move(entries), [&](std::size_t done, std::size_t total) {
        progress.report(fmt::format("imported {} of {} keys", done, total));
      });
  if (!written) return fail(written.error(), call.line.json);
  return print_reply(Reply{Json::object({{"imported", std::uint64_t{*written}}})}, call.line.json);
}

}  // namespace waggle::cli
