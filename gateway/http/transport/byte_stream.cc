#include "gateway/http/transport/byte_stream.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <new>

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "runtime/io/polling/fiber.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr int kReadBytes = 16 << 10;
constexpr std::size_t kWriteBytes = 1 << 20;
constexpr Millis kLinger{2'000};
// The slowest transfer that is served. By default, 16 of them still fit in 64 kbit/s.
constexpr std::int64_t kBytesPerSilence = 4 << 10;
constexpr std::int64_t kSilencesWithoutRoom = 10;
constexpr std::int64_t kWriteChecksPerSilence = 8;

std::int64_t unacknowledged_bytes(int fd) {
  int bytes = 0;
  return ioctl(fd, SIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

}  // namespace

void yield_fiber() {
  if (Fiber* const fiber = Fiber::current()) fiber->park(Fiber::Clock::now());
}

TransferDeadline::TransferDeadline(Millis silence)
    : silence_(silence), at_(monotonic_now() + silence) {}

void TransferDeadline::note_progress(std::int64_t bytes) {
  const Millis earned{silence_.count * bytes / kBytesPerSilence};
  at_ = std::min(at_ + earned, monotonic_now() + silence_);
}

ByteStream::ByteStream(int fd, const TlsContext& tls) : fd_(fd), tls_(nullptr, SSL_free) {
  if (!tls) return;
  tls_.reset(SSL_new(tls.get()));
  if (!tls_ || SSL_set_fd(tls_.get(), fd) != 1) throw std::bad_alloc();
  SSL_set_accept_state(tls_.get());
}

Transfer ByteStream::read(std::string& buffer, Instant deadline) {
  thread_local std::array<char, kReadBytes> block;  // on the stack, each idle fiber would keep one
  while (monotonic_now() < deadline) {
    if (tls_) ERR_clear_error();  // the thread's error queue is shared by its connections
    const std::int64_t count = tls_ ? SSL_read(tls_.get(), block.data(), kReadBytes)
                                    : recv(fd_, block.data(), block.size(), 0);
    if (count > 0) {
      buffer.append(block.data(), static_cast<std::size_t>(count));
      return Transfer::kDone;
    }
    if (const Transfer wait = await_retry(count, POLLIN, deadline); wait != Transfer::kDone)
      return wait;
  }
  return Transfer::kTimedOut;
}

Transfer ByteStream::write(std::string_view bytes, Millis silence) {
  TransferDeadline deadline(silence);
  while (!bytes.empty()) {
    const std::size_t size = std::min(bytes.size(), kWriteBytes);
    if (tls_) ERR_clear_error();
    const std::int64_t count = tls_ ? SSL_write(tls_.get(), bytes.data(), static_cast<int>(size))
                                    : send(fd_, bytes.data(), size, MSG_NOSIGNAL);
    if (count > 0) {
      bytes.remove_prefix(static_cast<std::size_t>(count));
      deadline.note_progress(count);
      continue;
    }
    // The socket becomes writable only when a third of its buffer is free, which can take minutes.
    const std::int64_t queued = unacknowledged_bytes(fd_);
    const Instant check_at = monotonic_now() + Millis{silence.count / kWriteChecksPerSilence};
    const Transfer wait = await_retry(count, POLLOUT, std::min(check_at, deadline.at()));
    if (wait == Transfer::kClosed) return wait;
    deadline.note_progress(queued - unacknowledged_bytes(fd_));
    broken_ = wait == Transfer::kTimedOut && monotonic_now() >= deadline.at();
    if (broken_) return wait;
  }
  return Transfer::kDone;
}

bool ByteStream::is_abandoned(Millis silence) const {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (unacknowledged_bytes(fd_) == 0 || getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
    return false;
  const bool is_unanswered = info.tcpi_retransmits > 0 || info.tcpi_probes > 1;
  return is_unanswered ? info.tcpi_last_ack_recv >= silence.count
                       : info.tcpi_last_data_sent >= kSilencesWithoutRoom * silence.count;
}

Transfer ByteStream::await_retry(std::int64_t result, short events, Instant deadline) {
  if (tls_) {
    const int error = SSL_get_error(tls_.get(), static_cast<int>(result));
    broken_ = error != SSL_ERROR_WANT_READ && error != SSL_ERROR_WANT_WRITE;
    events = error == SSL_ERROR_WANT_READ ? POLLIN : POLLOUT;
  } else {
    broken_ = result == 0 || (errno != EAGAIN && errno != EINTR);
  }
  if (broken_) return Transfer::kClosed;
  return poll_until(events, deadline) ? Transfer::kDone : Transfer::kTimedOut;
}

bool ByteStream::poll_until(short events, Instant deadline, bool interruptible) const {
  Fiber* const fiber = Fiber::current();
  pollfd watched{fd_, events, 0};
  while (true) {
    const std::int64_t left = std::max<std::int64_t>((deadline - monotonic_now()).count, 0);
    if (poll(&watched, 1, fiber == nullptr ? static_cast<int>(left) : 0) > 0) return true;
    if (left == 0) return false;
    if (fiber == nullptr) continue;
    if (interruptible && fiber->take_interrupt()) return false;
    fiber->park(Fiber::Clock::now() + std::chrono::milliseconds(left));
  }
}

bool ByteStream::wait_for_hangup(Millis timeout) const {
  return poll_until(POLLRDHUP, monotonic_now() + timeout, /*interruptible=*/true);
}

void ByteStream::finish() {
  if (broken_) return;
  if (tls_) SSL_shutdown(tls_.get());
  tls_.reset();
  shutdown(fd_, SHUT_WR);
  const Instant deadline = monotonic_now() + kLinger;
  for (std::string discarded; read(discarded, deadline) == Transfer::kDone; discarded.clear())
    yield_fiber();
}

}  // namespace waggle::gateway::http
