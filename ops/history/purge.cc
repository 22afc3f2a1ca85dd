#include "ops/history/purge.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/glob.h"
#include "ops/input/op_fields.h"
#include "ops/json/whole_values.h"
#include "ops/queries/counters.h"
#include "ops/queries/history.h"
#include "protocol/messages/admin.h"
#include "runtime/io/polling/fiber.h"

namespace waggle::cli {
namespace {

constexpr std::int64_t kDefaultPurgeWaitMillis = std::int64_t{10} * 60 * 1000;
constexpr std::chrono::milliseconds kPurgePoll{200};
// Long enough for a few retries.
constexpr std::chrono::seconds kFailingWait{20};

// False only if the key is known to have no value and no history apart from earlier purges.
bool may_have_values(ClientExecutor& executor, const Key& key) {
  const Result<QueryResult> current = executor.query(GetQuery{{key}, {}});
  if (!current) return current.error().code != Code::kNotFound;
  const auto is_live = [](const Change& change) { return change.record && change.record->live(); };
  if (std::ranges::any_of(current->changes, is_live)) return true;
  if (current->level == Level::kMemory) return false;
  bool found = false;
  const Result<LogExtent> read = read_log(
      executor, LogQuery{.key = key, .from_oldest = true}, 0,
      [&](const std::vector<LogOperation>& page) {
        found = std::ranges::any_of(page, [](const auto& one) { return one.verb != "purge"; });
        return !found;
      });
  return found || !read;
}

std::chrono::milliseconds purge_timeout(const Arguments& arguments) {
  return std::chrono::milliseconds(arguments.has("timeout") ? arguments.millis("timeout")
                                                            : kDefaultPurgeWaitMillis);
}

// Waits for the purges and compactions that were committed before the call, but not for later ones.
// Returns the status that shows them done.
Result<QueryResult> wait_until_erased(ClientExecutor& executor, const Arguments& arguments) {
  const std::chrono::milliseconds timeout = purge_timeout(arguments);
  const auto start = std::chrono::steady_clock::now();
  auto healthy_at = start;
  std::uint64_t target = 0;
  while (true) {
    Result<QueryResult> status = executor.query(StatusQuery{});
    if (!status || status->level == Level::kMemory ||
        status_counter(*status, "store_purge_pending") == 0U)
      return status;
    // The counts start again after a restart, but any rewrite since then covers all earlier purges.
    if (target == 0) target = status_counter(*status, "store_purges").value_or(0);
    if (target > 0 && status_counter(*status, "store_purges_erased") >= target) return status;
    const auto now = std::chrono::steady_clock::now();
    if (status_counter(*status, "store_errors").value_or(0) == 0) healthy_at = now;
    if (now >= start + timeout || (!arguments.has("timeout") && now >= healthy_at + kFailingWait))
      return failed(
          Code::kTimeout,
          now > healthy_at
              ? "the store's background work is failing; see the coordinator's log"
              : "the wait timed out; a running backup or a lack of disk space delays this");
    pause_for(kPurgePoll);
  }
}

// Waits until the directory of scheduled snapshots has every purge that preceded `status`.
Status wait_until_logged(ClientExecutor& executor, Result<QueryResult> status,
                         std::chrono::steady_clock::time_point deadline) {
  while (status_counter(*status, "store_purges_queued")) {
    if (std::chrono::steady_clock::now() >= deadline)
      return failed(
          Code::kTimeout,
          "the snapshot directory is slow or cannot be written; see the coordinator's log");
    pause_for(kPurgePoll);
    status = executor.query(StatusQuery{});
    if (!status) return to_status(status);
  }
  return {};
}

void mark_not_found(Reply& reply, const Key& key, const std::string& swarm) {
  reply.code = Code::kNotFound;
  reply.message =
      fmt::format("there is no key '{}' in swarm '{}', and no history of it{}", key.value(), swarm,
                  is_plain_key(key.value()) ? "" : "; a purge takes one key, not a pattern");
  for (const char* name : {"ok", "code", "text"}) reply.body.erase(name);
  reply.body.set("ok", false).set("code", to_text(reply.code)).set("text", reply.message);
}

}  // namespace

Result<Reply> call_purge(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const Key key(arguments.text("key"));
  const bool known = may_have_values(executor, key);
  // Purge even an unknown key: a proposal, or a file that predates the history, may hold its value.
  Entry entry{key, {}, DeleteOp{true}, {}};
  if (arguments.has("if_version"))
    entry.expect = ExpectVersion{Revision(arguments.natural("if_version"))};
  if (Status added = add_dependencies(arguments, entry.dependencies); !added)
    return std::unexpected(added.error());
  Result<Reply> reply = commit_overwrite(executor, std::move(entry));
  if (!reply || !reply->ok()) return reply;
  if (arguments.flag("wait")) {
    const auto deadline = std::chrono::steady_clock::now() + purge_timeout(arguments);
    const Result<QueryResult> erased = wait_until_erased(executor, arguments);
    if (!erased)
      return failed(
          erased.error().code,
          fmt::format("'{}' is purged, but its bytes may still be in the store's files: {}",
                      key.value(), erased.error().text));
    if (const Status logged = wait_until_logged(executor, *erased, deadline); !logged)
      return failed(logged.error().code,
                    fmt::format("'{}' is purged, but a restore may still bring it back: {}",
                                key.value(), logged.error().text));
  }
  // The outcome has a text if the coordinator found copies of the value.
  if (!known && reply->body.find("text") == nullptr)
    mark_not_found(*reply, key, executor.options().swarm);
  return reply;
}

Result<Reply> call_compact(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const bool waits = arguments.flag("wait");
  const Result<QueryResult> before = waits ? executor.query(StatusQuery{}) : QueryResult();
  if (!before) return std::unexpected(before.error());
  const auto done =
      executor.client().compact(Revision(arguments.natural("floor")),
                                executor.options().timeout_millis, arguments.flag("history"));
  if (!done) return std::unexpected(done.error());
  Json out;
  out.set("swarm", executor.options().swarm).set("floor", done->floor.value());
  out.set("forgotten", done->forgotten);
  if (!waits) return Reply{out};
  const Result<QueryResult> after = wait_until_erased(executor, arguments);
  if (!after)
    return failed(
        after.error().code,
        "the tombstones are discarded, but the space is not free yet: " + after.error().text);
  const auto was = status_counter(*before, "store_disk_bytes");
  if (const auto is = status_counter(*after, "store_disk_bytes"); was && is)
    out.set("freed_bytes", *was - std::min(*was, *is))
        .set("store_bytes", *is)
        .set("history_bytes", status_counter(*after, "store_log_bytes").value_or(0));
  return Reply{out};
}

}  // namespace waggle::cli
