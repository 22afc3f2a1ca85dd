#include "runtime/io/sockets/connection_guard.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include <fcntl.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "runtime/io/system_clock.h"

namespace waggle {
namespace {

constexpr int kWatched =
    ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_ACCEPT_FAILED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED;
constexpr int kEventsAtOnce = 4'096;
constexpr std::size_t kSpeaking = 64;
constexpr int kAtLeast = 64;  // connections that are ended when no descriptor is left
constexpr Millis kRefusalTime{2'000};
constexpr int kRefusedMax = 64;
constexpr Millis kHandshakeTime{11'000};  // a little more than libzmq gives them
// What a peer has sent when its handshake is over, at least: greeting and READY, or with CURVE
// greeting, HELLO and INITIATE (https://rfc.zeromq.org/spec/23/ and 26).
constexpr std::uint64_t kSignature = 10;  // at once
constexpr std::uint64_t kIntroduction = 64 + 26;
constexpr std::uint64_t kCurveIntroduction = 64 + 202 + 259;

// What the other side has sent, read or not. Of what is no tcp connection, or none any more,
// nothing is held against it.
std::uint64_t bytes_of(int connection) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (getsockopt(connection, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return UINT64_MAX;
  return info.tcpi_bytes_received;
}

}  // namespace

ConnectionGuard::ConnectionGuard(const ZmqContext& context, Authentication authentication)
    : context_(context),
      introduction_bytes_(authentication == Authentication::kKeys ? kCurveIntroduction
                                                                  : kIntroduction),
      wake_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  WAGGLE_CHECK(wake_ >= 0, std::strerror(errno));
  if (authentication == Authentication::kUsers) zap_.emplace(context);
  thread_ = std::thread([this] { run(); });
}

ConnectionGuard::~ConnectionGuard() {
  {
    const std::lock_guard lock(mutex_);
    over_ = true;
  }
  eventfd_write(wake_, 1);
  thread_.join();
  ::close(wake_);
}

Status ConnectionGuard::watch(Socket& socket, bool explains) {
  Result<Socket> events = socket.monitor(context_, kWatched, true);
  if (!events) return std::unexpected(std::move(events.error()));
  {
    const std::lock_guard lock(mutex_);
    added_.push_back({socket.fd(), std::move(*events)});
    if (explains) explaining_ = socket.fd();
  }
  eventfd_write(wake_, 1);
  return {};
}

void ConnectionGuard::forget(int socket_fd) {
  {
    const std::lock_guard lock(mutex_);
    forgotten_.push_back(socket_fd);
  }
  eventfd_write(wake_, 1);
}

// ---- the thread --------------------------------------------------------------------------------

void ConnectionGuard::run() {
  std::vector<Monitor> monitors;
  std::vector<zmq::pollitem_t> items;
  while (true) {
    {
      const std::lock_guard lock(mutex_);
      if (over_) return;
      take_changes(monitors);
      end_refused();
    }
    items.assign(1, {nullptr, wake_, ZMQ_POLLIN, 0});
    for (Monitor& monitor : monitors) items.push_back(monitor.events.poll_item());
    if (zap_) items.push_back(zap_->poll_item());
    const std::chrono::milliseconds timeout(has_refused_ ? kRefusalTime.count / 4 : -1);
    check_zmq([&] { zmq::poll(items, timeout); });
    eventfd_t woken = 0;
    if (items[0].revents != 0) eventfd_read(wake_, &woken);
    for (std::size_t i = 0; i < monitors.size(); ++i)
      if (items[i + 1].revents != 0) take_events(monitors[i]);
    if (zap_ && items.back().revents != 0) zap_->answer([&] { return number_handshake(monitors); });
  }
}

std::uint64_t ConnectionGuard::number_handshake(std::vector<Monitor>& monitors) {
  std::unique_lock lock(mutex_);
  take_changes(monitors);
  const auto main = std::ranges::find(monitors, explaining_, &Monitor::socket);
  lock.unlock();
  for (bool more = main != monitors.end(); more;) more = take_events(*main);
  lock.lock();
  return next_number_++;
}

// In the order of the calls: the descriptor of a forgotten socket may be a new one's already.
void ConnectionGuard::take_changes(std::vector<Monitor>& monitors) {
  for (const int socket : std::exchange(forgotten_, {})) {
    const auto of_socket = [&](const Monitor& monitor) { return monitor.socket == socket; };
    const auto old = std::ranges::find_if(monitors, of_socket);
    if (old != monitors.end()) {
      monitors.erase(old);
    } else if (const auto fresh = std::ranges::find_if(added_, of_socket); fresh != added_.end()) {
      added_.erase(fresh);
    }
    ended(socket, -1);
  }
  for (Monitor& monitor : std::exchange(added_, {})) monitors.push_back(std::move(monitor));
  sockets_ = monitors.size();
}

bool ConnectionGuard::take_events(Monitor& monitor) {
  for (int i = 0; i < kEventsAtOnce; ++i) {
    const auto told = monitor.events.next_event();
    if (!told) return false;
    const std::lock_guard lock(mutex_);
    if (told->event == ZMQ_EVENT_ACCEPTED) {
      accepted({monitor.socket, told->value});
    } else if (told->event == ZMQ_EVENT_ACCEPT_FAILED) {
      // Somebody else took the last ones.
      if (told->value == EMFILE || told->value == ENFILE)
        make_room({monitor.socket, first_kept_free() + kAtLeast});
    } else {
      // A socket that listens no more has lost all who came by it.
      ended(monitor.socket, told->event == ZMQ_EVENT_CLOSED ? -1 : told->value);
    }
  }
  return true;
}

void ConnectionGuard::accepted(Key connection) {
  const Instant now = monotonic_now();
  Connection& entry = connections_[connection];
  if (entry.ending) --ending_;
  entry = {.number = next_number_++};
  if (zap_ && connection.socket == explaining_) entry.user = peer_user(connection.descriptor);
  while (!newcomers_.empty() && newcomers_.front().since + kHandshakeTime < now)
    newcomers_.pop_front();
  newcomers_.push_back({connection, entry.number, now});
  make_room(connection);
}

// `connection` -1: all of the socket.
void ConnectionGuard::ended(int socket, int connection) {
  const auto first = connections_.lower_bound({socket, connection});
  const auto last = connections_.upper_bound({socket, connection < 0 ? INT32_MAX : connection});
  ending_ -= std::count_if(first, last, [](const auto& entry) { return entry.second.ending; });
  connections_.erase(first, last);
}

// Descriptors from this number on are kept free. The limit may change while the process runs.
int ConnectionGuard::first_kept_free() const {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return INT32_MAX;
  const rlim_t all = std::min<rlim_t>(files.rlim_cur, INT32_MAX);
  return static_cast<int>(all - std::min<rlim_t>(kReserve + sockets_ * kUnseen, all / 2));
}

// Descriptors are given from the lowest free one on, so the newest tells how many are taken; those
// of connections that are ending are free in a moment.
void ConnectionGuard::make_room(Key newest) {
  const std::int64_t most = first_kept_free();
  while (connections_.size() - ending_ > kConnections ||
         newest.descriptor - static_cast<std::int64_t>(ending_) >= most) {
    const auto found = least_known(newest);
    if (found == connections_.end() || found->second.ending) return;
    refuse(found->first, found->second);
  }
}

void ConnectionGuard::refuse(Key connection, Connection& entry) {
  ++counters_.refused;
  if (connection.socket != explaining_) return shut_down(connection, entry);
  entry.ending = true;
  ++ending_;
  refused_.push_back({connection, entry.number, monotonic_now()});
  end_refused();
}

void ConnectionGuard::end_refused() {
  while (!refused_.empty() &&
         (refused_.front().since + kRefusalTime < monotonic_now() ||
          std::ssize(refused_) > std::min(kRefusedMax, first_kept_free() / 8))) {
    const auto entry = connections_.find(refused_.front().connection);
    if (entry != connections_.end() && entry->second.number == refused_.front().number)
      static_cast<void>(::shutdown(entry->first.descriptor, SHUT_RDWR));
    refused_.pop_front();
  }
  has_refused_ = !refused_.empty();
}

// The oldest that says nothing, else the oldest that is still introducing itself, else the newest.
// Of those that began to speak kSpeaking are spared for silent ones that came later. Bound: each is
// looked at twice, however many come.
ConnectionGuard::Connections::iterator ConnectionGuard::least_known(Key newest) {
  while (true) {
    const bool spares = !newcomers_.empty() && speaking_.size() < kSpeaking;
    std::deque<Newcomer>& from = spares ? newcomers_ : speaking_;
    if (from.empty()) return connections_.find(newest);
    const Newcomer oldest = from.front();
    from.pop_front();
    const auto entry = connections_.find(oldest.connection);
    if (entry == connections_.end() || entry->second.number != oldest.number ||
        entry->second.ending)
      continue;
    const std::uint64_t said = bytes_of(oldest.connection.descriptor);
    if (said < (spares ? kSignature : introduction_bytes_)) return entry;
    if (said < introduction_bytes_) speaking_.push_back(oldest);
  }
}

void ConnectionGuard::shut_down(Key connection, Connection& entry) {
  if (std::exchange(entry.ending, true)) return;
  ++ending_;
  static_cast<void>(::shutdown(connection.descriptor, SHUT_RDWR));
}

// ---- from any thread ---------------------------------------------------------------------------

bool ConnectionGuard::is_refused(int connection) const {
  const std::lock_guard lock(mutex_);
  const auto entry = connections_.find({explaining_, connection});
  return entry != connections_.end() &&
         std::ranges::count(refused_, entry->second.number, &Newcomer::number) > 0;
}

std::optional<uid_t> ConnectionGuard::user_of(const Frame& frame) {
  const std::lock_guard lock(mutex_);
  const auto found = connections_.find({explaining_, frame.connection()});
  if (found == connections_.end()) return std::nullopt;
  Connection& entry = found->second;
  if (entry.user && entry.number < frame.handshake()) {
    entry.identified = true;
    return entry.user;
  }
  // The first frame is answered with the reason.
  if (!entry.identified && std::exchange(entry.doubted, true)) shut_down(found->first, entry);
  return std::nullopt;
}

void ConnectionGuard::in_vain(int socket_fd, int connection) {
  const std::lock_guard lock(mutex_);
  const auto found = connections_.find({socket_fd, connection});
  if (found == connections_.end() || found->second.ending) return;
  if (++found->second.in_vain <= kInVain) return;
  ++counters_.unwelcome;
  shut_down(found->first, found->second);
}

void ConnectionGuard::end_stalled(int socket_fd) {
  const std::lock_guard lock(mutex_);
  for (auto& [connection, entry] : connections_) {
    pollfd writable{connection.descriptor, POLLOUT, 0};
    if (connection.socket != socket_fd || entry.ending || ::poll(&writable, 1, 0) != 0) continue;
    ++counters_.unwelcome;
    shut_down(connection, entry);
  }
}

ConnectionGuard::Counters ConnectionGuard::counters() const {
  const std::lock_guard lock(mutex_);
  Counters counters = counters_;
  counters.open = connections_.size() - ending_;
  counters.descriptors_usable = first_kept_free();
  const int lowest_free = fcntl(wake_, F_DUPFD_CLOEXEC, 0);
  if (lowest_free >= 0) ::close(lowest_free);
  counters.descriptors_used = std::max<std::uint64_t>(
      counters.open, lowest_free >= 0 ? lowest_free : counters.descriptors_usable);
  return counters;
}

}  // namespace waggle
