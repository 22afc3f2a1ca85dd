#include "agent/rounds/sync_client.h"

#include <algorithm>
#include <utility>

#include "agent/limits.h"
#include "protocol/rounds/round_time.h"
#include "protocol/writes/shape.h"

namespace waggle::agent_core {
namespace {

constexpr std::int64_t kSyncResendMillis = 1'000;
constexpr std::int64_t kSyncResendsAtOnce = 10;
// For a request without a timeout: the time to find a coordinator.
constexpr std::int64_t kConnectMillis = 10'000;

}  // namespace

void SyncClient::request(const SyncCommand& command) {
  if (command.withdrawn) {
    if (close(command.request)) link_.withdraw(command.request);
    return;
  }
  if (Status valid = check(command); !valid)
    return step_.fail(command.request, std::move(valid.error()));
  const std::int64_t time = command.timeout_millis > 0 ? command.timeout_millis : kConnectMillis;
  wake_ = next_wake();
  open_.push_back({command, step_.in(time), Instant::never()});
  send(open_.back());
}

Status SyncClient::check(const SyncCommand& command) const {
  if (link_.ended()) return std::unexpected(link_.ended_error());
  if (!command.keys.empty() && command.all)
    return failed(Code::kRejected, "give either keys or `all`, not both");
  if (Status valid = check_sync_keys(command.keys, command.all); !valid) return valid;
  if (open_.size() >= limits::kWaitingRequests)
    return failed(Code::kOverloaded, "too many sync rounds are pending");
  return {};
}

void SyncClient::send(OpenSync& sync) {
  // Repeats pile up on a stalled link, and must not exceed the rate limit when they arrive at once.
  sync.resend_at = step_.in_about(
      std::clamp<std::int64_t>(kSyncResendMillis * std::ssize(open_) / kSyncResendsAtOnce,
                               kSyncResendMillis, 10 * kSyncResendMillis));
  wake_for(sync);
  if (!link_.attached()) return;
  const SyncCommand& command = sync.command;
  if (std::exchange(sync.sent_in, link_.session()) != link_.session())
    sync.deadline =
        step_.in(report_wait_millis(command.timeout_millis, link_.welcome().longest_round_millis));
  wake_for(sync);
  SyncRequest request = command;
  request.session = link_.session();
  link_.send(make_message(std::move(request)));
}

void SyncClient::fail(const OpenSync& sync, Error error) {
  if (sync.sent_in && !sync.command.dry_run) error.text += "; the round may have committed";
  step_.fail(sync.command.request, std::move(error));
}

bool SyncClient::close(RequestId request) {
  const auto found =
      std::ranges::find(open_, request, [](const OpenSync& sync) { return sync.command.request; });
  if (found == open_.end()) return false;
  open_.erase(found);
  return true;
}

void SyncClient::handle(const SyncReport& report) {
  if (close(report.request)) step_.deliver(SyncDone{report.request, report});
}

void SyncClient::handle(const ErrorReply& error) {
  if (error.request && close(error.request)) step_.fail(error.request, {error.code, error.text});
}

void SyncClient::on_attached(const Attached& /*attached*/) {
  for (OpenSync& sync : open_) send(sync);
}

void SyncClient::on_ended(const Error& error) {
  for (const OpenSync& sync : std::exchange(open_, {})) fail(sync, error);
}

void SyncClient::on_rate_limited(RequestId request, Instant retry_at) {
  for (OpenSync& sync : open_)
    if (sync.command.request == request) {
      sync.resend_at = retry_at;
      wake_for(sync);
    }
}

void SyncClient::wake_for(const OpenSync& sync) {
  wake_ = std::min({wake_, sync.deadline, sync.resend_at});
}

Instant SyncClient::next_wake() const {
  return open_.empty() ? Instant::never() : wake_;
}

void SyncClient::tick() {
  std::erase_if(open_, [this](OpenSync& sync) {
    if (sync.command.timeout_millis == 0) sync.deadline = step_.after_transfers(sync.deadline);
    if (step_.now() >= sync.deadline) {
      fail(sync, {Code::kTimeout, "the sync request timed out waiting for the coordinator"});
      return true;
    }
    if (step_.now() >= sync.resend_at) send(sync);
    return false;
  });
  wake_ = Instant::never();
  for (const OpenSync& sync : open_) wake_for(sync);
}

}  // namespace waggle::agent_core
