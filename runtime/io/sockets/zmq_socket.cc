#include "runtime/io/sockets/zmq_socket.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <tuple>
#include <utility>

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/check.h"
#include "base/parse_number.h"
#include "base/sanitizers.h"
#include "runtime/io/addresses/host_names.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle {

namespace {

constexpr int kLingerMillis = 200;  // for a goodbye
// Then a silent connection is closed. With keys, a handshake takes four round trips.
constexpr int kHandshakeMillis = 10'000;
constexpr int kConnectMillis = 5'000;
// Connections that died silently are found by TCP: who does not answer for so long is gone, whether
// something waits for it or not. ZMTP's own heartbeats cost libzmq's thread a search through all
// timers for each connection. The value is unusual because a forked child recognizes our
// connections by it.
constexpr int kSilentMillis = 30'020;
constexpr int kKeepaliveIdleSeconds = 10;
constexpr int kKeepaliveSeconds = 5;  // from one probe to the next
constexpr int kKeepaliveProbes = 4;
constexpr int kReconnectMillis = 100;
constexpr int kReconnectMaxMillis = 800;  // rounds wait this long for the members after an outage
constexpr Millis kUnresolvedNameCheck{50};
constexpr Millis kNameCheck{250};
constexpr std::int64_t kShortestPatienceMillis = 500;
// ZMQ_ZAP_ENFORCE_DOMAIN: in zmq.h only of a build with draft functions, but in every 4.3 library.
constexpr zmq::sockopt::integral_option<93, int, true> kZapEnforceDomain;
constexpr int kBacklog = 4'096;  // a whole swarm comes back at once

// libzmq deletes what lies at an ipc path and binds anew, so a second coordinator would silently
// take the path from a running one.
bool somebody_listens(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path.starts_with('@') || path.size() >= sizeof address.sun_path) return false;
  std::memcpy(address.sun_path, path.data(), path.size());
  const int fd = ::socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  const bool answered =
      ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
      errno == EAGAIN;  // its backlog is full
  ::close(fd);
  return answered;
}

bool is_no_socket(const std::string& path) {
  struct stat found{};
  return !path.starts_with('@') && ::lstat(path.c_str(), &found) == 0 && !S_ISSOCK(found.st_mode);
}

ParentOnly listener_at(const std::string& bound) {
  const Result<Endpoint> endpoint = parse_listen(bound, true);
  if (!endpoint || endpoint->kind == Endpoint::Kind::kInproc) return {};
  if (endpoint->kind == Endpoint::Kind::kIpc) return ParentOnly::unix_sockets(endpoint->path);
  std::string host = endpoint->host;
  std::erase_if(host, [](char one) { return one == '[' || one == ']'; });
  return ParentOnly::tcp_listener(host, endpoint->port);
}

// Between half of `millis` and all of it. libzmq 4.3.5 adds no jitter once a maximum interval is
// set, so a swarm would otherwise reconnect in lockstep.
int jittered(int millis) {
  return millis - static_cast<int>(random_seed() % static_cast<std::uint64_t>(millis / 2));
}

}  // namespace

// ---- Frame -------------------------------------------------------------------------------------

// message_t::gets() and get() throw if the property is absent, which is routine for these.
std::string_view Frame::user_id() const {
  // ThreadSanitizer does not see how libzmq passes the properties from its own thread, so callers
  // get a copy in that build.
  WAGGLE_IF_TSAN(AnnotateIgnoreReadsBegin(__FILE__, __LINE__));
  const char* const property = zmq_msg_gets(message_.handle(), "User-Id");
  std::string_view name = property == nullptr ? "" : property;
  WAGGLE_IF_TSAN(name = user_id_.assign(name));
  WAGGLE_IF_TSAN(AnnotateIgnoreReadsEnd(__FILE__, __LINE__));
  return name;
}

std::uint64_t Frame::handshake() const {
  WAGGLE_IF_TSAN(AnnotateIgnoreReadsBegin(__FILE__, __LINE__));
  const char* const property = zmq_msg_gets(message_.handle(), kHandshakeProperty);
  const auto number = parse_number<std::uint64_t>(property == nullptr ? "" : property);
  WAGGLE_IF_TSAN(AnnotateIgnoreReadsEnd(__FILE__, __LINE__));
  return number.value_or(0);
}

int Frame::connection() const {
  return zmq_msg_get(message_.handle(), ZMQ_SRCFD);
}

Frame Frame::adopt(std::string bytes) {
  constexpr std::size_t kCopiedBytesMax = std::size_t{8} << 10;
  if (bytes.size() <= kCopiedBytesMax) return Frame(bytes);
  const auto release = [](void* /*data*/, void* hint) {
    WAGGLE_IF_TSAN(__tsan_acquire(hint));
    delete static_cast<std::string*>(hint);
  };
  auto* const owned = new std::string(std::move(bytes));
  Frame frame;
  frame.message_ = zmq::message_t(owned->data(), owned->size(), release, owned);
  // ThreadSanitizer does not see how libzmq passes a frame to the thread that frees it.
  WAGGLE_IF_TSAN(__tsan_release(owned));
  return frame;
}

Frame Frame::counted_in(ByteCount total, std::size_t overhead) const {
  struct Counted {
    Frame frame;
    ByteCount total;
    std::size_t bytes;
  };
  const auto release = [](void* /*data*/, void* hint) {
    WAGGLE_IF_TSAN(__tsan_acquire(hint));
    const std::unique_ptr<Counted> counted(static_cast<Counted*>(hint));
    *counted->total -= counted->bytes;
  };
  *total += size() + overhead;
  auto* const counted = new Counted{*this, std::move(total), size() + overhead};
  Frame copy;
  copy.message_ = zmq::message_t(counted->frame.message_.data(), size(), release, counted);
  WAGGLE_IF_TSAN(__tsan_release(counted));
  return copy;
}

// ---- Socket ------------------------------------------------------------------------------------

Socket& Socket::operator=(Socket&& other) noexcept {
  if (this != &other) {
    close();
    socket_ = std::move(other.socket_);
    parent_only_ = std::move(other.parent_only_);
    dialled_ = std::move(other.dialled_);
    name_ = std::move(other.name_);
    fd_ = other.fd_;
    monitored_ = other.monitored_;
    quiet_ = other.quiet_;
  }
  return *this;
}

Result<Socket> Socket::open(const ZmqContext& context, zmq::socket_type type,
                            const Options& options) {
  static const ParentOnly connections = ParentOnly::tcp_connections(kSilentMillis);
  Socket socket;
  if (const int error = try_zmq([&] { socket.socket_ = zmq::socket_t(context.get(), type); })) {
    return failed(Code::kUnavailable, std::string("cannot create a socket: ") +
                                          zmq_strerror(error) +
                                          "; raise the open file limit (ulimit -n)");
  }
  check_zmq([&] { socket.fd_ = socket.socket_.get(zmq::sockopt::fd); });
  socket.set(zmq::sockopt::maxmsgsize, options.frame_bytes_max);
  socket.set(zmq::sockopt::sndhwm, options.send_high_water);
  socket.set(zmq::sockopt::rcvhwm, 0);  // Safety: runtime/io/sockets/frame_inbox.h
  socket.set(zmq::sockopt::ipv6, options.ipv6);
  socket.set(zmq::sockopt::linger, kLingerMillis);
  socket.set(zmq::sockopt::handshake_ivl, kHandshakeMillis);
  socket.set(zmq::sockopt::connect_timeout, kConnectMillis);
  socket.set(zmq::sockopt::tcp_maxrt, kSilentMillis);
  socket.set(zmq::sockopt::tcp_keepalive, 1);
  socket.set(zmq::sockopt::tcp_keepalive_idle, kKeepaliveIdleSeconds);
  socket.set(zmq::sockopt::tcp_keepalive_intvl, kKeepaliveSeconds);
  socket.set(zmq::sockopt::tcp_keepalive_cnt, kKeepaliveProbes);
  socket.set(zmq::sockopt::reconnect_ivl, jittered(kReconnectMillis));
  socket.set(zmq::sockopt::reconnect_ivl_max, jittered(kReconnectMaxMillis));
  socket.set(zmq::sockopt::backlog, kBacklog);
  return socket;
}

void Socket::serve_curve(const SecretKey& own, const std::string& domain) {
  set(zmq::sockopt::curve_server, 1);
  set(zmq::sockopt::curve_secretkey, zmq::buffer(own.link()));
  set(zmq::sockopt::zap_domain, zmq::buffer(domain));
  set(kZapEnforceDomain, 1);
}

void Socket::dial_curve(const LinkKeys& keys) {
  const Key32& server = keys.coordinator.link;
  const Key32& own = keys.own->pub().link;
  set(zmq::sockopt::curve_serverkey, zmq::buffer(server));
  set(zmq::sockopt::curve_publickey, zmq::buffer(own));
  set(zmq::sockopt::curve_secretkey, zmq::buffer(keys.own->link()));
}

void Socket::serve_numbered() {
  set(zmq::sockopt::zap_domain, "local");
  set(kZapEnforceDomain, 1);
}

// The domain never leaves the process, so it can tell the handler which password to expect.
void Socket::serve_with_password(const std::string& password) {
  set(zmq::sockopt::plain_server, 1);
  set(zmq::sockopt::zap_domain, zmq::buffer(password));
  set(kZapEnforceDomain, 1);
}

void Socket::dial_with_password_of(std::string_view channel) {
  constexpr std::size_t kPlainBytesMax = 255;
  const std::string_view password = channel_password(channel).substr(0, kPlainBytesMax);
  if (!password.empty()) set(zmq::sockopt::plain_password, zmq::buffer(password));
}

Status Socket::bind(const Endpoint& endpoint) {
  if (endpoint.kind == Endpoint::Kind::kIpc && somebody_listens(endpoint.path)) {
    return failed(Code::kUnavailable,
                  "cannot listen on " + endpoint.text() +
                      ": another process is listening there; stop it or choose another endpoint");
  }
  // ZeroMQ removes whatever stands in the way of an ipc socket.
  if (endpoint.kind == Endpoint::Kind::kIpc && is_no_socket(endpoint.path))
    return failed(Code::kRejected,
                  "cannot listen on " + endpoint.text() +
                      ": a file or directory with that name exists; choose another path");
  const int error = try_zmq([&] { socket_.bind(endpoint.text()); });
  if (error == 0) {
    parent_only_.push_back(listener_at(bound_endpoint()));
    return {};
  }
  std::string text = "cannot listen on " + endpoint.text() + ": " + zmq_strerror(error);
  if (error == EADDRINUSE) {
    text += "; is another coordinator running there? Stop it or choose another endpoint";
  } else if (error == ENODEV) {
    text += "; give an address of this machine, the name of a network interface, or *";
  }
  return failed(Code::kUnavailable, std::move(text));
}

Status Socket::connect(const Endpoint& endpoint) {
  dialled_ = endpoint;
  if (endpoint.kind == Endpoint::Kind::kIpc)
    parent_only_.push_back(ParentOnly::unix_sockets(endpoint.path));
  if (endpoint.kind != Endpoint::Kind::kTcp || is_ip_address(endpoint.host)) return dial();
  name_ = HostName{std::exchange(dialled_.host, {})};
  check_name(monotonic_now(), monotonic_now());
  return {};
}

Status Socket::dial() {
  set(zmq::sockopt::ipv6, is_ipv6(dialled_));
  const int error = try_zmq([&] { socket_.connect(dialled_.text()); });
  if (error == 0) return {};
  return failed(Code::kRejected,
                "cannot connect to " + dialled_.text() + ": " + zmq_strerror(error));
}

void Socket::check_name(Instant now, Instant down_since) {
  if (!name_ || now < name_->next_check) return;
  const std::vector<std::string> addresses = addresses_of(name_->host);
  name_->next_check = now + (addresses.empty() ? kUnresolvedNameCheck : kNameCheck);
  auto next = std::ranges::find(addresses, dialled_.host);
  if (next != addresses.end()) {
    if (down_since > name_->dialled_at) name_->prefers_ipv6 = is_ipv6(dialled_);
    const auto is_preferred = [this](const std::string& address) {
      return address.starts_with('[') == name_->prefers_ipv6;
    };
    // Most servers listen on one family, so a long try of the other would only delay a reconnect.
    const Millis patience =
        is_preferred(*next) || std::ranges::none_of(addresses, is_preferred)
            ? name_->patience
            : Millis{std::max(name_->patience.count / 8, kShortestPatienceMillis)};
    if (addresses.size() == 1 || now - std::max(down_since, name_->dialled_at) < patience) return;
    if (++next == addresses.end())
      name_->patience = std::min(name_->patience + name_->patience, Millis{kHandshakeMillis});
  }
  if (addresses.empty()) return;
  if (!dialled_.host.empty()) std::ignore = try_zmq([&] { socket_.disconnect(dialled_.text()); });
  dialled_.host = next != addresses.end() ? *next : addresses.front();
  name_->dialled_at = now;
  std::ignore = dial();  // a numeric address is valid
}

Result<Socket> Socket::monitor(const ZmqContext& context, int events, bool waits) {
  static std::atomic<std::uint64_t> number = 0;  // each has an address of its own in the process
  const std::string endpoint = "inproc://waggle-monitor-" + std::to_string(number++);
  Result<Socket> listener = open(context, zmq::socket_type::pair, {.frame_bytes_max = -1});
  if (!listener) return listener;
  // Within a process the limits of both ends are added, and libzmq's own end has 1,000. What is set
  // after connecting takes the place of that, but is still added to ours of before. Safety: its end
  // hears of what was read only after each half of 1,002, so with a lower limit it waits for ever.
  if (waits) listener->set(zmq::sockopt::rcvhwm, kUnreadEvents - 1);
  // zmq::monitor_t hides its socket, which needs the limits above and is polled with others.
  const int error = zmq_socket_monitor(socket_.handle(), endpoint.c_str(), events) != 0
                        ? zmq_errno()
                        : try_zmq([&] { listener->socket_.connect(endpoint); });
  if (error != 0)
    return failed(Code::kUnavailable,
                  std::string("cannot monitor connections: ") + zmq_strerror(error));
  if (waits) listener->set(zmq::sockopt::rcvhwm, 1);
  monitored_ = true;
  return listener;
}

std::optional<Socket::ConnectionEvent> Socket::next_event() {
  Frame frame;
  bool more = false;
  if (!receive(frame, more)) return std::nullopt;
  const std::string_view bytes = frame.bytes();
  std::uint16_t event = 0;
  std::int32_t value = 0;
  if (bytes.size() == sizeof event + sizeof value) {
    std::memcpy(&event, bytes.data(), sizeof event);
    std::memcpy(&value, bytes.data() + sizeof event, sizeof value);
  }
  if (!more || !receive(frame, more)) return ConnectionEvent{event, value};
  return ConnectionEvent{event, value, std::string(frame.bytes())};
}

void Socket::unbind(const std::string& endpoint) {
  quiet_ = false;
  check_zmq([&] { socket_.unbind(endpoint); });
}

std::string Socket::bound_endpoint() const {
  std::string text;
  check_zmq([&] { text = socket_.get(zmq::sockopt::last_endpoint); });
  return text;
}

std::uint16_t Socket::bound_port() const {
  const std::string text = bound_endpoint();
  const Result<Endpoint> endpoint = parse_listen(text, true);
  WAGGLE_CHECK(endpoint && endpoint->port != 0, text);
  return endpoint->port;
}

void Socket::close() {
  if (!socket_) return;
  if (std::exchange(monitored_, false)) zmq_socket_monitor(socket_.handle(), nullptr, 0);
  socket_.close();
  parent_only_.clear();
  name_.reset();
}

void Socket::close_now() {
  if (socket_) set(zmq::sockopt::linger, 0);
  close();
}

int Socket::events() {
  int events = 0;
  if (try_zmq([&] { events = socket_.get(zmq::sockopt::events); }) != 0) return 0;
  quiet_ = (events & ZMQ_POLLIN) == 0;
  return events;
}

int Socket::send(Frame& frame, bool more) {
  quiet_ = false;
  const auto flags =
      zmq::send_flags::dontwait | (more ? zmq::send_flags::sndmore : zmq::send_flags::none);
  zmq::send_result_t sent;
  if (const int error = try_zmq([&] { sent = socket_.send(frame.message_, flags); })) return error;
  return sent ? 0 : EAGAIN;
}

int Socket::send(std::string_view bytes, bool more) {
  Frame frame(bytes);
  return send(frame, more);
}

bool Socket::receive(Frame& frame, bool& more) {
  zmq::recv_result_t received;
  const int error =
      try_zmq([&] { received = socket_.recv(frame.message_, zmq::recv_flags::dontwait); });
  if (!received) {
    quiet_ = error == 0;
    return false;
  }
  more = frame.message_.more();
  return true;
}

std::uint64_t Socket::discard_rest() {
  std::uint64_t frames = 0;
  Frame frame;
  bool more = true;
  // All frames of a message are there once its first one is.
  while (more && receive(frame, more)) ++frames;
  return frames;
}

}  // namespace waggle
