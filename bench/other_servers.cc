#include "bench/other_servers.h"

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <iterator>
#include <sstream>
#include <stdexcept>
#include <thread>

#include <arpa/inet.h>
#include <fmt/format.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "bench/summary.h"

namespace waggle::bench {
namespace {

constexpr int kReplyTimeoutMillis = 10'000;
constexpr double kServerStartMicros = 20e6;

sockaddr_in loopback_address(std::uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

std::uint16_t unused_port() {
  const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address = loopback_address(0);
  socklen_t size = sizeof address;
  const bool bound = bind(fd, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 &&
                     getsockname(fd, reinterpret_cast<sockaddr*>(&address), &size) == 0;
  close(fd);
  if (!bound) throw std::runtime_error("no free port on loopback");
  return ntohs(address.sin_port);
}

std::string server_program(OtherServer::Kind kind) {
  const char* name = kind != OtherServer::Kind::kEtcd ? "redis-server" : "etcd";
  const char* directories = std::getenv("PATH");
  std::istringstream list(directories != nullptr ? directories : "");
  for (std::string path; std::getline(list, path, ':');)
    if (access(path.append("/").append(name).c_str(), X_OK) == 0) return path;
  return {};
}

std::vector<std::string> server_command(OtherServer::Kind kind, std::uint16_t port,
                                        const ScratchDirectory& scratch) {
  if (kind != OtherServer::Kind::kEtcd)
    return {server_program(kind),
            "--port",
            std::to_string(port),
            "--bind",
            "127.0.0.1",
            "--save",
            "",
            "--appendonly",
            kind == OtherServer::Kind::kRedis ? "yes" : "no",
            "--appendfsync",
            "always",
            "--client-output-buffer-limit",  // by default, Redis drops a subscriber that lags
            "pubsub 0 0 0",
            "--dir",
            scratch.path("."),
            "--logfile",
            scratch.path("log")};
  const std::string client = fmt::format("http://127.0.0.1:{}", port);
  const std::string peer = fmt::format("http://127.0.0.1:{}", unused_port());
  return {server_program(kind),
          "--data-dir=" + scratch.path("etcd"),
          "--listen-client-urls=" + client,
          "--advertise-client-urls=" + client,
          "--listen-peer-urls=" + peer,
          "--initial-advertise-peer-urls=" + peer,
          "--initial-cluster=default=" + peer};
}

template <typename Words>
void append_words(std::string& out, const Words& words) {
  out.append("*").append(std::to_string(words.size())).append("\r\n");
  for (const std::string_view word : words)
    out.append("$").append(std::to_string(word.size())).append("\r\n").append(word).append("\r\n");
}

}  // namespace

bool OtherServer::installed(Kind kind) {
  return !server_program(kind).empty();
}

OtherServer::OtherServer(Kind kind) : kind_(kind), port_(unused_port()) {
  start();
}

void OtherServer::start() {
  child_.emplace(server_command(kind_, port_, scratch_), true);
}

Connection::Connection(std::uint16_t port) {
  const sockaddr_in address = loopback_address(port);
  const double deadline = now_micros() + kServerStartMicros;
  while (true) {
    fd_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (connect(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0) break;
    close(fd_);
    if (now_micros() > deadline) throw std::runtime_error("the server did not start in time");
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  const int on = 1;
  setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

Connection::~Connection() {
  close(fd_);
}

void Connection::send(std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent <= 0) throw std::runtime_error(std::string("send: ") + std::strerror(errno));
    bytes.remove_prefix(static_cast<std::size_t>(sent));
  }
}

std::string Connection::line() {
  while (!buffer_.contains("\r\n")) wait_for_more();
  std::string found = bytes(buffer_.find("\r\n"));
  buffer_.erase(0, 2);
  return found;
}

std::string Connection::bytes(std::size_t count) {
  while (buffer_.size() < count) wait_for_more();
  std::string found = buffer_.substr(0, count);
  buffer_.erase(0, count);
  return found;
}

std::string& Connection::received() {
  std::array<char, 65536> chunk;
  while (true) {
    const ssize_t count = recv(fd_, chunk.data(), chunk.size(), MSG_DONTWAIT);
    if (count < 0 && errno == EAGAIN) return buffer_;
    if (count <= 0) throw std::runtime_error("the server closed the connection");
    buffer_.append(chunk.data(), static_cast<std::size_t>(count));
    if (count < std::ssize(chunk)) return buffer_;
  }
}

void Connection::wait_for_more() {
  pollfd readable{fd_, POLLIN, 0};
  if (poll(&readable, 1, kReplyTimeoutMillis) <= 0) throw std::runtime_error("no reply in time");
  received();
}

void append_redis_command(std::string& out, std::initializer_list<std::string_view> words) {
  append_words(out, words);
}

void append_redis_command(std::string& out, const std::vector<std::string>& words) {
  append_words(out, words);
}

}  // namespace waggle::bench
