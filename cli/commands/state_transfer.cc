// `waggle state export` and `waggle state import`.
//
// A large value is a series of lines {"piece":BASE64,"type":TYPE,"key":KEY}. Its record follows,
// with the "size" and "hash" of the pieces instead of a value.

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <deque>
#include <fstream>
#include <iostream>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/base64.h"
#include "cli/commands/operation_command.h"
#include "cli/process/line_reader.h"
#include "cli/process/output.h"
#include "cli/process/value_files.h"
#include "ops/history/transfer.h"
#include "ops/input/op_fields.h"
#include "ops/json/whole_values.h"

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

// Prints the pieces of a large value, and makes its record describe them.
Status export_pieces(const Invocation& call, const Stub& stub, Json& record, bool& printed) {
  const Key key(Arguments(record).text("key"));
  const auto read = [&](const ValueSink& sink, ByteRange range) {
    return call.client.read_value(key, stub, sink, call.options.timeout_millis, range);
  };
  // The type of a sealed value is known only once it is opened.
  const Result<ContentType> content =
      stub.content == ContentType::kSealed
          ? read([](std::string_view) { return Status(); }, {.length = 1})
          : stub.content;
  if (!content) return to_status(content);
  Stub pieces{*content};
  const auto print_piece = [&](std::string_view bytes) -> Status {
    pieces.extend(bytes);
    printed = print_json(Json::object(
        {{"key", key.value()}, {"type", to_text(*content)}, {"piece", to_base64(bytes)}}));
    return printed ? Status() : failed(Code::kInternal, {});
  };
  if (const Result<ContentType> done = read(print_piece, {}); !done) return to_status(done);
  for (const char* name : {"type", "size", "hash", "stub"}) record.erase(name);
  if (*content != ContentType::kSealed) record.erase("sealed_for");
  record.set("type", to_text(*content)).set("size", pieces.size).set("hash", to_hex(pieces.hash));
  return {};
}

// Reads the lines of an import. It commits large values at once, because uploads expire.
class ImportReader {
 public:
  ImportReader(const Invocation& call, std::istream& input) : call_(call), input_(input) {}

  Status read_all() {
    while (true) {
      if (Status read = next_record(); !read || !record_) return read;
      Status added = record_->has("piece") ? import_large_value()
                                           : add_import_entries(record_->json(), target_, entries);
      if (!added) return added;
    }
  }

  std::vector<Entry> entries;  // not committed yet
  std::size_t large_values = 0;
  std::size_t line_number = 0;
  bool commit_failed = false;  // so the input is not at fault

 private:
  // Leaves no record at the end of the input.
  Status next_record() {
    const auto take = [this](const std::optional<std::string>& line) { lines_.push_back(line); };
    for (record_.reset(); !record_;) {
      while (lines_.empty() && input_) {
        input_.read(block_.data(), std::ssize(block_));
        splitter_.feed({block_.data(), static_cast<std::size_t>(input_.gcount())}, take);
        if (splitter_.overflowed()) take(std::nullopt);
        if (input_.eof() && std::ferror(stdin) == 0) splitter_.finish(take);
      }
      if (lines_.empty()) {
        if (input_.eof() && std::ferror(stdin) == 0) return {};
        line_number = 0;
        return wrong(std::strerror(errno));
      }
      const std::optional<std::string> line = std::move(lines_.front());
      lines_.pop_front();
      ++line_number;
      if (!line) return wrong("the line is longer than 16 MiB");
      if (line->find_first_not_of(" \t\r") == std::string::npos) continue;
      Result<Json> record = parse_json(*line);
      if (!record || record->array() != nullptr)
        return wrong("expected one JSON object per line: " +
                     (record ? "found an array" : record.error().text));
      record_.emplace(*std::move(record));
    }
    return {};
  }

  Status import_large_value() {
    const Key key(record_->text("key"));
    Stub pieces;
    for (const ContentType content : {ContentType::kText, ContentType::kJson, ContentType::kSealed})
      if (record_->text("type") == to_text(content)) pieces.content = content;
    Status readable;
    const auto next_piece = [&]() -> Result<std::string> {
      if (!record_ || !record_->has("piece")) return std::string();
      Result<std::string> piece = from_base64(record_->text("piece"));
      readable = piece ? next_record() : to_status(piece);
      if (!readable) return std::unexpected(readable.error());
      pieces.extend(*piece);
      return piece;
    };
    const Result<Register> stored =
        call_.client.store_value(key, {pieces.content, next_piece}, call_.options.timeout_millis);
    commit_failed = readable && !stored;
    if (!stored) return to_status(stored);
    if (!record_ || record_->text("key") != key.value() ||
        record_->text("hash") != to_hex(pieces.hash))
      return wrong(
          fmt::format("the pieces of '{}' are incomplete or damaged", printable(key.value(), 128)));

    // The rest of the record is validated as that of an empty value.
    for (const char* name : {"type", "size", "hash"}) record_->erase(name);
    record_->set("value", "");
    std::vector<Entry> own;
    if (Status added = add_import_entries(record_->json(), target_, own); !added) return added;
    own.front().op = PutOp{stored->content, stored->bytes};
    (void)call_.executor.query(GetQuery{});  // see run_import()
    const Result<Reply> reply = commit_overwrite(call_.executor, std::move(own.front()));
    commit_failed = !reply || !reply->ok();
    if (commit_failed) return reply ? failed(reply->code, reply->message) : to_status(reply);
    std::erase_if(entries, [&](const Entry& earlier) { return earlier.key == key; });
    ++large_values;
    return {};
  }

  const Invocation& call_;
  std::istream& input_;
  const ImportTarget target_{call_.options.swarm, call_.arguments.flag("if_version")};
  std::string block_ = std::string(std::size_t{64} << 10, '\0');
  LineReader splitter_{kMaxImportLineBytes};
  std::deque<std::optional<std::string>> lines_;
  std::optional<Arguments> record_;
};

int fail_import(const ImportReader& reader, const std::string& name, Error error, bool json) {
  error.text = reader.line_number == 0 ? fmt::format("cannot read {}: {}", name, error.text)
                                       : fmt::format("{}, line {}: {}; nothing was imported", name,
                                                     reader.line_number, error.text);
  if (reader.large_values > 0)
    error.text += ", except " + counted(reader.large_values, "large value");
  return reader.commit_failed ? fail(error, json) : fail_usage(error.text, json);
}

}  // namespace

int run_export(const Invocation& call) {
  TransferProgress progress;
  std::uint64_t count = 0;
  bool printed = true;
  Status streamed;
  const auto summary = export_records(call.executor, call.arguments, [&](Json::Array page) {
    std::string lines;
    for (Json& record : page) {
      if (const std::optional<Stub> stub = stub_in(record)) {
        printed = print(std::exchange(lines, {}));
        if (printed) streamed = export_pieces(call, *stub, record, printed);
        if (!printed || !streamed) return false;
      }
      lines += record.dump() + '\n';
    }
    printed = print(lines);
    count += page.size();
    progress.report(fmt::format("exported {} so far", counted(count, "key")));
    return printed;
  });
  if (!summary) return fail(summary.error(), call.line.json);
  if (!printed) return kExitFailure;
  if (!streamed) return fail(streamed.error(), call.line.json);
  say("exported " + counted(count, "key"));
  if (!summary->omitted.empty())
    say(fmt::format("left out: {}; `waggle snapshot save` keeps everything that is stored",
                    fmt::join(summary->omitted, ", ")));
  return kExitDone;
}

int run_import(const Invocation& call) {
  const std::string path = call.line.arguments.text("file");
  const bool from_file = !path.empty() && path != "-";
  std::ifstream file;
  if (from_file) file.open(path, std::ios::binary);
  call.client.write_under(FenceToken(call.arguments.natural("token")));
  ImportReader reader(call, from_file ? file : std::cin);
  if (const Status read = reader.read_all(); !read)
    return fail_import(reader, from_file ? path : "standard input", read.error(), call.line.json);
  TransferProgress progress;
  // Reading may have taken long; refresh the cursor so that the writes are not concurrent.
  (void)call.executor.query(GetQuery{});
  const Result<std::size_t> written = import_entries(
      call.executor, std::move(reader.entries), [&](std::size_t done, std::size_t total) {
        progress.report(fmt::format("imported {} of {} keys", done, total));
      });
  if (!written) return fail(written.error(), call.line.json);
  const std::uint64_t imported = *written + reader.large_values;
  return print_reply(Reply{Json::object({{"imported", imported}})}, call.line.json);
}

}  // namespace waggle::cli
