#include "runtime/agent/local_transport.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "base/mutex.h"
#include "protocol/messages/session.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr Millis kPortRetry{500};

}  // namespace

// Lock order: a port's locks, then this mutex. So no port is used or destroyed while it is held.
struct LocalTransport::Shared {
  using Opened = std::optional<Result<std::unique_ptr<LocalPort>>>;

  void notify() {
    const MutexLock lock(mutex);
    if (wake && !std::exchange(woken, true)) wake();
  }

  Opened exchange(Opened next) {
    const MutexLock lock(mutex);
    woken = false;
    return std::exchange(opened, std::move(next));
  }

  Mutex mutex;
  std::function<void()> wake WAGGLE_GUARDED_BY(mutex);
  bool woken WAGGLE_GUARDED_BY(mutex) = false;
  Opened opened WAGGLE_GUARDED_BY(mutex);
};

LocalTransport::LocalTransport(PortOpener open_port, std::function<SessionId()> session,
                               std::function<void()> wake)
    : open_port_(std::move(open_port)),
      session_(std::move(session)),
      shared_(std::make_shared<Shared>()) {
  shared_->wake = std::move(wake);
}

void LocalTransport::hang_up() {
  port_.reset();
  hello_.reset();
  retry_at_ = Instant::never();
  const MutexLock lock(shared_->mutex);
  shared_->wake = nullptr;
}

void LocalTransport::connect() {
  retry_at_ = Instant::never();
  if (std::exchange(connecting_, true)) return;
  open_port_([shared = shared_](Result<std::unique_ptr<LocalPort>> port) {
    shared->exchange(std::move(port));
    shared->notify();
  });
}

void LocalTransport::adopt(Result<std::unique_ptr<LocalPort>> port, std::vector<Event>& events) {
  connecting_ = false;
  if (!hello_) return;
  if (!port) {
    retry_at_ = monotonic_now() + kPortRetry;
    events.emplace_back(Malformed{{}, std::move(port.error())});
    return;
  }
  port_ = *std::move(port);
  port_->on_arrival([shared = shared_] { shared->notify(); });
  (void)port_->send(*std::exchange(hello_, nullptr));
}

MessagePtr LocalTransport::disconnect(const Refused* refusal) {
  port_.reset();
  if (refusal == nullptr || session_()) return make_message(NoSession{session_()});
  // The next port finds the swarm's owner, so this is no redirect.
  Refused plain = *refusal;
  plain.owner.clear();
  if (plain.code == Code::kUnavailable)
    plain.retry_millis = std::max(plain.retry_millis, kPortRetry.count);
  return make_message(std::move(plain));
}

void LocalTransport::receive(std::vector<Event>& events, std::size_t max) {
  if (max == 0) return;
  const std::size_t end = events.size() + max;
  if (Shared::Opened opened = shared_->exchange(std::nullopt)) adopt(*std::move(opened), events);
  if (monotonic_now() >= retry_at_) connect();
  const std::size_t begin = events.size();
  while (port_ && events.size() < end) {
    MessagePtr message = port_->receive(std::chrono::milliseconds(0));
    // A closed port is handled in a turn of its own, once the agent has seen any Welcome.
    if (!message && (events.size() > begin || !port_->closed())) return;
    const auto* refusal = get_if<Refused>(message.get());
    if (!message || refusal != nullptr) message = disconnect(refusal);
    events.emplace_back(Received{{}, std::move(message)});
  }
}

void LocalTransport::send(const Send& send) {
  if (holds_alternative<Redial>(send)) port_.reset();
  const auto* up = get_if<SendUp>(&send);
  if (up == nullptr) return;
  if (port_) {
    (void)port_->send(*up->message);  // the agent repeats what is not answered
  } else if (holds_alternative<Hello>(*up->message)) {
    hello_ = up->message;
    connect();
  }
}

}  // namespace waggle
