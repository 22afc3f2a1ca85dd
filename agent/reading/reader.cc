#include "agent/reading/reader.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/limits.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/values/detached.h"

namespace waggle::agent_core {
namespace {

constexpr std::size_t kWaitingReadBytesMax = std::size_t{64} << 20;
// A read with no time to wait for a revision still gets its detached values.
constexpr Millis kFetchTimeMin{2'000};

std::size_t read_command_bytes(const ReadCommand& command) {
  std::size_t bytes =
      command.glob.size() + command.escaped_glob.size() + command.after.value().size();
  for (const Key& key : command.keys) bytes += sizeof key + key.value().size();
  return bytes;
}

}  // namespace

void Reader::when_readable(const ReadCommand& command, std::function<void()> serve) {
  if (waiting_.size() >= limits::kWaitingRequests || waiting_bytes_ >= kWaitingReadBytesMax)
    return step_.fail(command.request, {Code::kOverloaded, "too many pending reads; retry later"});
  const RequestId begun = follower_.begin_read();
  if (try_read(command, begun, serve)) return;
  if (link_.ended())
    return step_.fail(command.request,
                      {Code::kUnavailable, why_waiting(command) + "; " + link_.ended_error().text});
  const Instant deadline = step_.in(std::max<std::int64_t>(command.timeout_millis, 0));
  wake_ = std::min(next_wake(), deadline);
  waiting_.push_back({command, deadline, begun, std::move(serve), read_command_bytes(command)});
  waiting_bytes_ += waiting_.back().bytes;
  follower_.sync_soon();
}

bool Reader::try_read(const ReadCommand& command, RequestId begun,
                      const std::function<void()>& serve) {
  const Welcome& welcome = link_.welcome();
  // Revision 1 stands for any state.
  if (command.at_least > Revision(1) &&
      was_skipped(welcome.lineage, welcome.revision_base, welcome.head, command.at_least)) {
    step_.fail(command.request, {Code::kStale, lost_revision_text(command.at_least)});
    return true;
  }
  const Result<std::optional<Revision>> at = follower_.await_read(command, begun);
  if (!at) {
    step_.fail(command.request, at.error());
    return true;
  }
  if (!*at || needs_first_state(command)) return false;
  if (command.at_least && (command.at_least > **at || follower_.history_outdated())) return false;
  if (serve) {
    serve();
  } else {
    answer(command, **at);
  }
  return true;
}

void Reader::answer(const ReadCommand& command, Revision at) {
  ReadDone done;
  done.request = command.request;
  done.at = {view_.replica().cursor().epoch, at};
  for (const Key& key : command.keys) done.changes.push_back({key, view_.find(key)});
  if (command.keys.empty()) {
    const bool limited = command.limit != 0 && command.limit < SIZE_MAX;
    done.changes = view_.list(command.scan(), limited ? command.limit + 1 : SIZE_MAX);
    done.more = command.limit != 0 && done.changes.size() > command.limit;
    if (done.more) done.changes.resize(command.limit);
  }
  done.pending = std::ranges::any_of(
      done.changes, [this](const Change& change) { return view_.has_pending_write(change.key); });
  if (command.keys_only)
    for (Change& change : done.changes) change.record = nullptr;
  if (Status available = values_.check(done); !available)
    return step_.fail(command.request, std::move(available.error()));
  const bool counts = !command.keys_only && !command.internal;
  if (counts) received_.note_read(command, done);
  if (!has_stubs(done.changes)) return step_.deliver(std::move(done));
  const auto take_back = [this, counts,
                          scan = command.keys.empty() ? std::optional(command.scan())
                                                      : std::nullopt](const ReadDone& failed_read) {
    if (counts) received_.take_back(failed_read, scan);
  };
  values_.deliver(std::move(done), std::max(Millis{command.timeout_millis}, kFetchTimeMin),
                  take_back);
}

bool Reader::needs_first_state(const ReadCommand& command) const {
  if (view_.replica().holds_state()) return follower_.incomplete();
  if (command.keys.empty()) return view_.list({command.glob}, 1).empty();
  return !std::ranges::all_of(command.keys,
                              [this](const Key& key) { return view_.known_locally(key); });
}

std::string Reader::why_waiting(const ReadCommand& command) const {
  const Revision held = view_.replica().cursor().revision;
  if (follower_.subscriptions() != nullptr && command.at_least <= held)
    return "the coordinator has not delivered or confirmed the subscribed keys";
  if (!command.at_least) return "the agent has not received the swarm's state from the coordinator";
  return fmt::format("the read needs revision {}, but the replica is at revision {}",
                     command.at_least.value(), held.value());
}

void Reader::on_replica_changed() {
  std::erase_if(waiting_, [this](const WaitingRead& read) {
    if (!try_read(read.command, read.begun, read.serve)) return false;
    waiting_bytes_ -= read.bytes;
    return true;
  });
}

Instant Reader::next_wake() const {
  return waiting_.empty() ? Instant::never() : wake_;
}

void Reader::tick() {
  for (WaitingRead& read : waiting_)
    if (read.command.awaits_transfers) read.deadline = step_.after_transfers(read.deadline);
  std::erase_if(waiting_, [this](const WaitingRead& read) {
    if (step_.now() < read.deadline) return false;
    step_.fail(read.command.request, {Code::kTimeout, why_waiting(read.command)});
    waiting_bytes_ -= read.bytes;
    return true;
  });
  wake_ = Instant::never();
  for (const WaitingRead& read : waiting_) wake_ = std::min(wake_, read.deadline);
}

void Reader::on_ended(const Error& error) {
  waiting_bytes_ = 0;
  for (const WaitingRead& read : std::exchange(waiting_, {}))
    step_.fail(read.command.request, error);
}

}  // namespace waggle::agent_core
