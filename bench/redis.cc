#include "bench/redis.h"

#include <array>
#include <csignal>
#include <cstdlib>
#include <sstream>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

namespace waggle::bench {
namespace {

sockaddr_in loopback_address(std::uint16_t port) {
  return {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
}

std::uint16_t unused_port() {
  sockaddr_in address = loopback_address(0);
  auto* generic = reinterpret_cast<sockaddr*>(&address);
  socklen_t size = sizeof address;
  const int probe = socket(AF_INET, SOCK_STREAM, 0);
  if (probe < 0) throw std::runtime_error("cannot open a socket");
  const bool found = bind(probe, generic, size) == 0 && getsockname(probe, generic, &size) == 0;
  close(probe);
  if (!found) throw std::runtime_error("cannot find a free port for Redis");
  return ntohs(address.sin_port);
}

}  // namespace

std::string Redis::program() {
  const char* path = std::getenv("PATH");
  std::istringstream directories(path != nullptr ? path : "");
  for (std::string file; std::getline(directories, file, ':');)
    if (access(file.append("/redis-server").c_str(), X_OK) == 0) return file;
  return {};
}

std::string Redis::encode(const std::vector<std::string>& command) {
  std::string bytes = fmt::format("*{}\r\n", command.size());
  for (const std::string& word : command) bytes += fmt::format("${}\r\n{}\r\n", word.size(), word);
  return bytes;
}

Redis::Redis()
    : port_(unused_port()),
      server_({program(), "--bind", "127.0.0.1", "--port", std::to_string(port_), "--save", "",
               "--dir", directory_.path("")}) {
  while (!server_.read_line(30).contains("Ready to accept")) {
  }
  socket_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const sockaddr_in address = loopback_address(port_);
  if (socket_ < 0 ||
      connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    throw std::runtime_error("cannot connect to Redis");
  const int on = 1;
  const timeval patience{30, 0};
  setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
}

Redis::~Redis() {
  close(socket_);
  kill(server_.pid(), SIGTERM);
}

std::size_t Redis::run(const std::string& commands, std::size_t count) {
  if (send(socket_, commands.data(), commands.size(), MSG_NOSIGNAL) != std::ssize(commands))
    throw std::runtime_error("cannot write to Redis");
  std::size_t elements = 0;
  for (std::size_t i = 0; i < count; ++i) elements += skip_reply();
  return elements;
}

const char* Redis::next_line() {
  std::size_t end = 0;
  while ((end = buffer_.find('\n', consumed_)) == std::string::npos) {
    std::array<char, 65'536> bytes;
    const ssize_t size = recv(socket_, bytes.data(), bytes.size(), 0);
    if (size <= 0) throw std::runtime_error("Redis did not answer");
    buffer_.erase(0, std::exchange(consumed_, 0))
        .append(bytes.data(), static_cast<std::size_t>(size));
  }
  buffer_[end] = '\0';
  return &buffer_[std::exchange(consumed_, end + 1)];
}

std::size_t Redis::skip_reply() {
  const char* line = next_line();
  const char kind = *line;
  if (kind == '-') throw std::runtime_error(std::string("Redis: ") + line);
  const std::size_t elements = kind == '*' ? std::strtoul(line + 1, nullptr, 10) : 0;
  if (kind == '$') (void)next_line();
  for (std::size_t i = 0; i < elements; ++i) skip_reply();
  return elements;
}

}  // namespace waggle::bench
