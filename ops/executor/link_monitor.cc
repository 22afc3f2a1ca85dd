#include "ops/executor/link_monitor.h"

#include <fmt/format.h>

namespace waggle::cli {

void LinkMonitor::on_change(const LinkChanged& link) {
  state_ = link.link;
  if (link.current) mark_caught_up();
  if (state_ == Link::kLost) mark_offline(link.text);
  if (state_ == Link::kAttached) {
    if (!caught_up_) note_transfer();  // the first catch-up begins
    if (offline_reason_) callbacks_.on_notice("connected to " + coordinator_);
    offline_reason_.reset();
    hooks_.on_reason(offline_reason_);
    if (link.code != Code::kCommitted) callbacks_.on_notice(link.text);
  }
  if (state_ == Link::kEnded && !closing_) failure_ = Error{link.code, link.text};
}

void LinkMonitor::mark_caught_up() {
  if (std::exchange(caught_up_, true) || closing_) return;
  release_reads();
  callbacks_.on_first_state();
}

void LinkMonitor::mark_offline(const std::string& reason) {
  if (offline_reason_ == reason) return;
  offline_reason_ = reason;
  hooks_.on_reason(offline_reason_);
  callbacks_.on_notice(
      fmt::format("not connected to {}: {}; retrying, writes are kept{}", coordinator_, reason,
                  runtime_ && !runtime_->keeps_writes() ? " until this process exits" : ""));
  release_reads();
  hooks_.on_offline();
}

void LinkMonitor::update_ready() {
  constexpr auto kFirstContactWait = std::chrono::seconds(2);
  if (!ready_ && state_ == Link::kJoining && Clock::now() >= opened_at_ + kFirstContactWait)
    mark_offline("no coordinator answers yet");
  ready_ = ready_ || offline_reason_ || state_ == Link::kBehind ||
           (state_ == Link::kAttached && caught_up_);
}

bool LinkMonitor::hold_read(Command& command) {
  auto* const read = get_if<ReadCommand>(&command);
  if (read == nullptr || caught_up_ || offline_reason_) return false;
  held_reads_.push_back(std::move(*read));
  return true;
}

void LinkMonitor::release_reads() {
  for (ReadCommand& read : std::exchange(held_reads_, {})) {
    const RequestId request = read.request;
    if (!runtime_->post(std::move(read))) requests_.fail(request, agent_overloaded().error());
  }
}

}  // namespace waggle::cli
