// `waggle tail --every-change`. Broadcasts carry only a key's latest value, so this polls the head
// and reads the operation log.

#include <array>
#include <csignal>
#include <optional>
#include <utility>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "base/glob.h"
#include "cli/commands/feed.h"
#include "cli/commands/operation_command.h"
#include "cli/process/line_buffer.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "client/temporary_failure.h"
#include "ops/json/record_json.h"
#include "ops/queries/history.h"
#include "protocol/messages/session.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

constexpr int kLogPollMillis = 50;
constexpr int kLogFlushMillis = 2'000;

Json logged_change_json(const LogOperation& operation, const RecordPtr& record) {
  if (record) return change_json({operation.key, record});
  return Json::object({{"key", operation.key.value()},
                       {"version", operation.revision.value()},
                       {"deleted", true},
                       {"writer", operation.origin.agent.value()}});
}

class LogTail {
 public:
  LogTail(const CommandLine& line, ClientExecutor& executor, Signals& signals, Cursor from)
      : line_(line), executor_(executor), signals_(signals), cursor_(from) {}

  int run() {
    executor_.client().stop_when([this] { return interrupted(); });
    bool lost = false;
    while (!exit_) {
      const Status read = catch_up();
      if (exit_) break;
      const Code code = read ? Code::kCommitted : read.error().code;
      const bool passing = is_temporary(code);
      if (passing && !lost) say(read.error().text + "; trying again");
      lost = passing;
      // A swarm does not exist before its first write.
      if (!read && !passing && code != Code::kNotFound) exit_ = fail(read.error(), line_.json);
      if (!exit_) wait();
    }
    executor_.client().stop_when({});
    buffer_.add(Json::object({{"event", "cursor"}, {"cursor", to_text(cursor_)}}));
    if (exit_ != 128 + SIGPIPE && buffer_.flush(kLogFlushMillis))
      say(fmt::format("resume with: waggle tail --every-change --from {} --swarm {}",
                      to_text(cursor_), executor_.options().swarm));
    return *exit_;
  }

 private:
  Status catch_up() {
    const Result<QueryResult> now = executor_.query(GetQuery{});
    if (!now) return std::unexpected(now.error());
    // A later cursor would hide the older keys that have become readable.
    if (executor_.client().welcome().view != view_)
      return failed(Code::kStale, "your read permissions have changed; read the whole state again");
    if (now->at == cursor_ && std::exchange(log_was_read_, true)) return {};
    if (now->at.epoch != cursor_.epoch)
      if (Status known = executor_.client().check_known(cursor_); !known) return known;
    cursor_.epoch = now->at.epoch;
    const LogQuery query{.prefix = std::string(glob_prefix(line_.follow.prefix)),
                         .since = cursor_.revision};
    const auto extent =
        read_log(executor_, query, 0,
                 [this](const std::vector<LogOperation>& page) { return print_page(page); });
    if (!extent) return std::unexpected(extent.error());
    cursor_.revision = extent->until;
    return {};
  }

  Result<bool> print_page(std::vector<LogOperation> page) {
    std::erase_if(
        page, [&](const LogOperation& one) { return !feed_selects(line_.follow.prefix, one.key); });
    std::vector<KeyVersion> versions;
    for (const LogOperation& one : page)
      versions.push_back({one.key, one.deleted ? Revision() : one.revision});
    // Commits are printed whole, so that a retry repeats nothing.
    std::vector<Json> commit;
    const Status read =
        each_version(executor_, versions, [&](std::size_t i, const RecordPtr& record) -> Status {
          if (!record && !page[i].deleted) return std::unexpected(version_gone(versions[i]));
          commit.push_back(logged_change_json(page[i], record));
          if (i + 1 == page.size() || page[i + 1].revision != page[i].revision)
            print_commit(std::exchange(commit, {}), page[i].revision);
          return exit_ ? failed(Code::kUnavailable, "stopped") : Status();
        });
    if (!read) return std::unexpected(read.error());
    return true;
  }

  void print_commit(std::vector<Json> changes, Revision revision) {
    for (Json& change : changes) {
      if (&change == &changes.back()) cursor_.revision = revision;
      Json line;
      line.set("event", "change").add_all(std::move(change));
      buffer_.add(line.set("source", "log").set("cursor", to_text(cursor_)));
    }
    while (!buffer_.empty() && !exit_) wait();
    printed_ += changes.size();
    if (!exit_ && line_.follow.count != 0 && printed_ >= line_.follow.count) exit_ = kExitDone;
  }

  // Waits for a signal, for room on standard output, or for the next poll.
  void wait() {
    std::array<pollfd, 2> fds{
        {{signals_.fd(), POLLIN, 0},
         {STDOUT_FILENO, static_cast<short>(buffer_.empty() ? 0 : POLLOUT), 0}}};
    if (poll(fds.data(), fds.size(), kLogPollMillis) <= 0 || interrupted()) return;
    if (fds[1].revents != 0 && (buffer_.empty() || !buffer_.write_some())) exit_ = 128 + SIGPIPE;
  }

  bool interrupted() {
    if (const int number = signals_.take(); number != 0) exit_ = 128 + number;
    return exit_.has_value();
  }

  const CommandLine& line_;
  ClientExecutor& executor_;
  Signals& signals_;
  const std::uint64_t view_ = executor_.client().welcome().view;
  Cursor cursor_;  // everything up to here is printed or buffered
  LineBuffer buffer_;
  std::uint64_t printed_ = 0;
  bool log_was_read_ = false;  // the first read shows whether the coordinator has a log
  std::optional<int> exit_;
};

}  // namespace

int tail_every_change(const CommandLine& line, const Config& config) {
  if (line.follow.ephemeral)
    return fail_usage(
        "--every-change cannot be used with --ephemeral: ephemeral keys are not logged", line.json);
  Signals signals;  // before the first thread
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  Result<Cursor> from = Cursor{(*client)->welcome().epoch, (*client)->welcome().head};
  if (!line.follow.cursor.empty()) from = (*client)->parse_cursor(line.follow.cursor);
  if (!from) return fail_usage("--from: " + from.error().text, line.json);
  say(fmt::format("following swarm '{}' at {} from {}", config.swarm,
                  coordinator_or_default(config.coordinator), to_text(*from)));
  ClientExecutor executor(**client, client_options(config));
  return LogTail(line, executor, signals, *from).run();
}

}  // namespace waggle::cli
