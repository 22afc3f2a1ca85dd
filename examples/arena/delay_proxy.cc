#include "examples/arena/delay_proxy.h"

#include <array>
#include <cerrno>
#include <deque>
#include <list>
#include <memory>
#include <random>
#include <system_error>
#include <vector>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

namespace arena {
namespace {

using Clock = std::chrono::steady_clock;

struct Socket {
  explicit Socket(int descriptor = socket(AF_INET, SOCK_STREAM, 0)) : fd(descriptor) {
    const int on = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  }
  Socket(const Socket&) = delete;
  Socket& operator=(const Socket&) = delete;
  ~Socket() { close(fd); }
  const int fd;
};

sockaddr_in loopback(std::uint16_t port) {
  return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
}

// One direction of a connection.
struct Pipe {
  std::shared_ptr<Socket> from;
  std::shared_ptr<Socket> to;
  std::deque<std::pair<Clock::time_point, std::string>> held = {};
  bool closed = false;

  void read(Clock::duration delay) {
    std::array<char, 16'384> buffer{};
    const ssize_t size = recv(from->fd, buffer.data(), buffer.size(), 0);
    closed = size <= 0;
    if (closed) {
      shutdown(to->fd, SHUT_RDWR);
    } else {
      held.emplace_back(Clock::now() + delay, std::string(buffer.data(), buffer.data() + size));
    }
  }

  // If the socket is broken, the opposite pipe notices it.
  void write_due() {
    for (; !held.empty() && held.front().first <= Clock::now(); held.pop_front())
      send(to->fd, held.front().second.data(), held.front().second.size(), MSG_NOSIGNAL);
  }
};

void accept_connection(const Socket& listener, std::uint16_t port, std::list<Pipe>& pipes) {
  const auto client = std::make_shared<Socket>(accept(listener.fd, nullptr, nullptr));
  const auto server = std::make_shared<Socket>();
  const sockaddr_in target = loopback(port);
  if (client->fd < 0 ||
      connect(server->fd, reinterpret_cast<const sockaddr*>(&target), sizeof target) != 0)
    return;
  pipes.push_back({client, server});
  pipes.push_back({server, client});
}

}  // namespace

DelayProxy::DelayProxy(std::uint16_t target_port, std::chrono::milliseconds delay,
                       std::chrono::milliseconds jitter) {
  const auto listener = std::make_shared<Socket>();
  sockaddr_in address = loopback(0);
  socklen_t size = sizeof address;
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  if (bind(listener->fd, generic, size) != 0 || listen(listener->fd, SOMAXCONN) != 0 ||
      getsockname(listener->fd, generic, &size) != 0)
    throw std::system_error(errno, std::generic_category(), "the proxy cannot listen");
  port_ = ntohs(address.sin_port);

  thread_ = std::jthread([=](const std::stop_token& stop) {
    std::mt19937 random(1);
    std::uniform_int_distribution millis((delay - jitter).count(), (delay + jitter).count());
    std::list<Pipe> pipes;
    while (!stop.stop_requested()) {
      std::vector<pollfd> polled{{listener->fd, POLLIN, 0}};
      for (const Pipe& pipe : pipes) polled.push_back({pipe.from->fd, POLLIN, 0});
      poll(polled.data(), polled.size(), 1);
      std::size_t index = 0;
      for (Pipe& pipe : pipes) {
        if (polled[++index].revents != 0) pipe.read(std::chrono::milliseconds(millis(random)));
        pipe.write_due();
      }
      pipes.remove_if([](const Pipe& pipe) { return pipe.closed; });
      if (polled.front().revents != 0) accept_connection(*listener, target_port, pipes);
    }
  });
}

}  // namespace arena
