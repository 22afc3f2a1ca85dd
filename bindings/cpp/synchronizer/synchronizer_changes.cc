// A StateSynchronizer's deltas, and its log of past writes.

#include <thread>
#include <utility>

#include <waggle/state_synchronizer.h>

#include "bindings/cpp/conversion/application_code.h"
#include "bindings/cpp/synchronizer/synchronizer_parts.h"
#include "client/temporary_failure.h"
#include "ops/queries/history.h"
#include "protocol/sessions/actor.h"
#include "protocol/sessions/bound_cursor.h"

namespace waggle {
namespace {

// Also bounds how late a change of the access rules is noticed.
constexpr std::int64_t kCommitWaitMillis = 5'000;
constexpr std::chrono::milliseconds kFollowRetryPause{200};

Result<DeltaResult> read_delta(RequestClient& client, const StateVersion& since) {
  const Result<Cursor> from =
      since.epoch != 0 ? client.parse_cursor(since.text(), /*resumes=*/true) : to_cursor(since);
  if (!from) return std::unexpected(from.error());
  return client.delta(*from, {}, true, kAnswerMillis).transform([&](const auto& delta) {
    return DeltaResult{since,
                       to_version(bind_to_rules(delta.to, client.welcome())),
                       delta.snapshot,
                       delta.text,
                       to_items(delta.changes),
                       delta.bytes};
  });
}

}  // namespace

Expected<DeltaResult> StateSynchronizer::delta_sync(const std::string& swarm,
                                                    const StateVersion& since) {
  Expected<DeltaResult> delta = parts_->with_client<DeltaResult>(
      swarm, "delta_sync()", [&](RequestClient& client) { return read_delta(client, since); });
  if (delta) parts_->unloaded.note(swarm, delta->changes);
  return delta;
}

Expected<StateVersion> StateSynchronizer::follow(
    const std::string& swarm, StateVersion since,
    const std::function<void(const DeltaResult&)>& on_delta, const std::stop_token& stop) {
  const auto must_stop = [&] { return stop.stop_requested() || !parts_->check_running(); };
  for (bool is_current = false; !stop.stop_requested();) {
    const Expected<DeltaResult> delta = parts_->with_client<DeltaResult>(
        swarm, "follow()", [&](RequestClient& client) -> Result<DeltaResult> {
          client.stop_when(must_stop);
          const AwaitQuery commit{.subject = AwaitSubject::kCommit,
                                  .wait_millis = kCommitWaitMillis,
                                  .after = Revision(since.revision)};
          // The delta reports the cause of a failure.
          if (is_current) std::ignore = client.await(commit, kAnswerMillis);
          return read_delta(client, since);
        });
    is_current = delta.has_value();
    if (delta && (delta->to != since || (delta->snapshot && since.revision > 0))) {
      parts_->unloaded.note(swarm, delta->changes);
      if (const auto taken = call_application([&] { on_delta(*delta); }); !taken)
        return failure(StatusCode::kRejected, "the callback threw: " + taken.error().text);
      since = delta->to;
    }
    if (delta || stop.stop_requested()) continue;
    const auto code = static_cast<Code>(delta.error().code);
    const bool may_begin = code == Code::kNotFound && since.revision == 0;
    if ((!is_temporary(code) && !may_begin) || must_stop()) return std::unexpected(delta.error());
    std::this_thread::sleep_for(kFollowRetryPause);
  }
  return since;
}

Expected<std::vector<PastWrite>> StateSynchronizer::history(const std::string& swarm,
                                                            const HistoryFilter& filter) {
  const LogQuery query{Key(filter.key), filter.prefix, AgentId(filter.by),
                       Revision(filter.since.value_or(0)), !filter.since};
  std::vector<PastWrite> writes;
  const auto take = [&](const std::vector<LogOperation>& page) {
    for (const LogOperation& one : page)
      writes.push_back({one.revision.value(), one.key.value(), one.verb, one.deleted,
                        shown_name(one.origin.agent), one.wall_millis, one.parent.value()});
    return true;
  };
  return parts_
      ->with_client<cli::LogExtent>(swarm, "history()",
                                    [&](RequestClient& client) {
                                      cli::ClientExecutor executor(
                                          client, parts_->clients->options_for(swarm));
                                      return cli::read_log(executor, query, filter.limit, take);
                                    })
      .transform([&](const cli::LogExtent&) { return std::move(writes); });
}

}  // namespace waggle
