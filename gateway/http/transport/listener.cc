#include "gateway/http/transport/listener.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <exception>
#include <utility>

#include <fmt/format.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "gateway/http/transport/fiber_loop.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr std::chrono::seconds kFinishWait{1};
constexpr std::chrono::milliseconds kAcceptBackoff{50};
constexpr std::chrono::milliseconds kIdlePoll{10};
constexpr unsigned kLoopsMin = 4;  // a request that computes for long delays the others of its loop
constexpr unsigned kLoopsMax = 16;
constexpr std::int64_t kReservedFiles = 1'024;

// The store must never run out of descriptors. A new one has the lowest free number.
bool is_reserved_descriptor(int fd) {
  const std::int64_t limit = sysconf(_SC_OPEN_MAX);
  return fd >= limit - std::min(kReservedFiles, limit / 8);
}

std::vector<std::unique_ptr<FiberLoop>> start_loops(BlockingPool& pool) {
  std::vector<std::unique_ptr<FiberLoop>> loops(
      std::clamp(std::thread::hardware_concurrency(), kLoopsMin, kLoopsMax));
  for (auto& loop : loops) loop = std::make_unique<FiberLoop>(pool);
  return loops;
}

// `query` is getsockname or getpeername.
Authority address_of(int fd, int (*query)(int, sockaddr*, socklen_t*)) {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  if (query(fd, address, &size) != 0 ||
      getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return {};
  return {host.data(), static_cast<std::uint16_t>(std::stoi(port.data()))};
}

void send_busy(int fd) {
  const Response busy = error_response({Code::kUnavailable, "too many connections; retry later"});
  ByteStream stream(fd, nullptr);
  std::string request;  // left unread, it would make closing reset the connection
  (void)stream.read(request, monotonic_now() + Millis{10});
  (void)stream.write(format_head(busy, false) + busy.body, Millis{0});
}

bool set_option(int fd, int level, int option, int value = 1) {
  return setsockopt(fd, level, option, &value, sizeof value) == 0;
}

// Ends an idle connection soon after the client's host vanishes, and with it a wait. A stream is
// not idle; see ByteStream::is_abandoned().
void detect_dead_peer(int fd, const Settings& settings) {
  constexpr int kIdleSeconds = 15;
  constexpr int kProbes = 3;
  const int silence_seconds = static_cast<int>(host_silence(settings).count / 1'000);
  set_option(fd, SOL_SOCKET, SO_KEEPALIVE);
  set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, kIdleSeconds);
  set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, (silence_seconds - kIdleSeconds) / kProbes);
  set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, kProbes);
}

}  // namespace

Result<ListeningSocket> listen_on(const Authority& address) {
  const auto failure = [&](const char* reason) {
    return failed(Code::kUnavailable,
                  fmt::format("cannot listen for HTTP on {}: {}", address.text(), reason));
  };
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(address.port.value_or(0));
  if (const int error = getaddrinfo(address.host.c_str(), port.c_str(), &hints, &found))
    return failure(gai_strerror(error));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);

  OpenFile file(socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int fd = file.fd();
  if (fd < 0 || !set_option(fd, SOL_SOCKET, SO_REUSEADDR) ||
      !set_option(fd, IPPROTO_TCP, TCP_NODELAY) ||
      bind(fd, found->ai_addr, found->ai_addrlen) != 0 || listen(fd, SOMAXCONN) != 0)
    return failure(std::strerror(errno));
  return ListeningSocket{std::move(file), address_of(fd, getsockname)};
}

struct Listener::Client {
  Client(OpenFile file, std::string peer, Listener& listener)
      : socket(std::move(file)),
        connection(socket.fd(), std::move(peer), listener.tls_, listener.settings_,
                   listener.request_bytes_) {}

  void interrupt(int how) const { shutdown(socket.fd(), how); }

  OpenFile socket;
  Connection connection;
};

Listener::Listener(const ListeningSocket& socket, Settings settings, TlsContext tls,
                   Handler& handler)
    : fd_(socket.file.fd()),
      settings_(std::move(settings)),
      handler_(handler),
      tls_(std::move(tls)),
      loops_(start_loops(pool_)),
      acceptor_([this](const std::stop_token& stop) { accept_all(stop); }) {}

Listener::~Listener() {
  acceptor_.request_stop();
  shutdown(fd_, SHUT_RDWR);
  acceptor_.join();

  MutexLock lock(mutex_);
  const auto all_finished = [this]() WAGGLE_REQUIRES(mutex_) { return clients_.empty(); };
  for (const auto& client : clients_) client->interrupt(SHUT_RD);
  client_finished_.wait_for(lock, kFinishWait, all_finished);
  for (const auto& client : clients_) client->interrupt(SHUT_RDWR);
  client_finished_.wait(lock, all_finished);
}

void Listener::set_tls(TlsContext tls) {
  const MutexLock lock(mutex_);
  tls_ = std::move(tls);
}

void Listener::interrupt_all() {
  for (const auto& loop : loops_) loop->interrupt_all();
}

void Listener::accept_all(const std::stop_token& stop) {
  while (true) {
    OpenFile socket(accept4(fd_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (stop.stop_requested()) return;
    if (socket.fd() < 0) {
      std::this_thread::sleep_for(kAcceptBackoff);
      continue;
    }
    try {
      std::string peer = address_of(socket.fd(), getpeername).host;
      detect_dead_peer(socket.fd(), settings_);
      admit(std::move(socket), std::move(peer));
    } catch (const std::exception&) {  // out of memory: drop only this client
      std::this_thread::sleep_for(kAcceptBackoff);
    }
  }
}

void Listener::admit(OpenFile socket, std::string peer) {
  MutexLock lock(mutex_);
  if (is_reserved_descriptor(socket.fd()) || !make_room(lock)) {
    const bool plain = !tls_;  // a TLS handshake would hold up this thread
    lock.unlock();
    if (plain) send_busy(socket.fd());
    return;
  }
  std::list<std::unique_ptr<Client>> added;  // joins clients_ only if it gets a fiber
  Client& client =
      *added.emplace_back(std::make_unique<Client>(std::move(socket), std::move(peer), *this));
  const auto remove = [this, position = added.begin()] {
    const MutexLock guard(mutex_);
    clients_.erase(position);
    client_finished_.notify_all();
  };
  loops_[next_loop_++ % loops_.size()]->spawn(
      client.socket.fd(), [this, &client] { serve(client); }, remove);
  clients_.splice(clients_.end(), added);
}

bool Listener::make_room(MutexLock& lock) {
  const auto has_room = [this]() WAGGLE_REQUIRES(mutex_) {
    return clients_.size() < settings_.connections;
  };
  const auto idle_since = [](const auto& client) { return client->connection.idle_since(); };
  const Instant deadline = monotonic_now() + Connection::kFirstRequestGrace;
  while (!has_room()) {
    const auto& oldest = *std::ranges::min_element(clients_, {}, idle_since);
    const Instant now = monotonic_now();
    if (idle_since(oldest) <= now) {
      oldest->interrupt(SHUT_RDWR);
      return client_finished_.wait_for(lock, kFinishWait, has_room);
    }
    if (now >= deadline) return false;
    client_finished_.wait_for(lock, kIdlePoll);
  }
  return true;
}

void Listener::serve(Client& client) {
  try {
    client.connection.serve(handler_);
  } catch (const std::exception& error) {  // one request must not stop the coordinator
    handler_.on_failure(error.what());
  }
}

}  // namespace waggle::gateway::http
