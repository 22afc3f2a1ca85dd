#include "runtime/io/local_users.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>
#include <fstream>
#include <span>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/parse_number.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/keys/key_file.h"

namespace waggle {
namespace {

constexpr uid_t kFirstPersonalUser = 1'000;
constexpr uid_t kDefaultOverflowUser = 65'534;
constexpr std::uint32_t kLoopbackInterface = 1;

// One end of a TCP connection, in network byte order.
struct TcpEnd {
  std::uint8_t family = AF_INET;
  std::uint16_t port = 0;
  std::array<std::uint32_t, 4> address{};
};

TcpEnd tcp_end(const sockaddr_storage& storage) {
  if (storage.ss_family == AF_INET) {
    const auto& ipv4 = reinterpret_cast<const sockaddr_in&>(storage);
    return {AF_INET, ipv4.sin_port, {ipv4.sin_addr.s_addr}};
  }
  const auto& ipv6 = reinterpret_cast<const sockaddr_in6&>(storage);
  TcpEnd end{AF_INET6, ipv6.sin6_port};
  std::memcpy(end.address.data(), &ipv6.sin6_addr, sizeof ipv6.sin6_addr);
  return end;
}

// An IPv4 address as an IPv6 socket sees it.
TcpEnd mapped_to_ipv6(const TcpEnd& ipv4) {
  return {AF_INET6, ipv4.port, {0, 0, htonl(0xffff), ipv4.address[0]}};
}

// The owner of the socket at `local` that is connected to `remote`; see sock_diag(7).
std::optional<uid_t> owner_by_sock_diag(const TcpEnd& local, const TcpEnd& remote) {
  struct {
    nlmsghdr header;
    inet_diag_req_v2 query;
  } request{};
  request.header = {sizeof request, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, 0, 0};
  request.query.sdiag_family = local.family;
  request.query.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = request.query.id;
  id = {local.port, remote.port,        {},
        {},         kLoopbackInterface, {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}};
  std::ranges::copy(local.address, id.idiag_src);
  std::ranges::copy(remote.address, id.idiag_dst);

  struct {
    nlmsghdr header;
    inet_diag_msg found;
  } reply{};
  const OpenFile kernel(socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (send(kernel.fd(), &request, sizeof request, 0) < 0 ||
      recv(kernel.fd(), &reply, sizeof reply, MSG_DONTWAIT) != sizeof reply ||
      reply.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
    return std::nullopt;
  // Safety: a closed socket has no inode and is reported as root's. If there is no such connection,
  // the kernel reports a listener on the port instead.
  if (reply.found.idiag_inode == 0 || reply.found.id.idiag_dport != remote.port)
    return std::nullopt;
  return reply.found.idiag_uid;
}

// The same from the table of all sockets, which takes milliseconds; see proc_net(5).
std::optional<uid_t> owner_by_proc(const TcpEnd& local, const TcpEnd& remote) {
  const bool ipv6 = local.family == AF_INET6;
  const auto text = [ipv6](const TcpEnd& end) {
    return fmt::format("{:08X}:{:04X}", fmt::join(std::span(end.address).first(ipv6 ? 4 : 1), ""),
                       ntohs(end.port));
  };
  const std::string ends = fmt::format(": {} {} ", text(local), text(remote));
  std::ifstream table(ipv6 ? "/proc/net/tcp6" : "/proc/net/tcp");
  for (std::string line; std::getline(table, line);) {
    if (!line.contains(ends)) continue;
    std::string_view rest = line;
    std::array<std::string_view, 10> columns;
    for (std::string_view& column : columns) column = next_word(rest);
    if (const std::string_view inode = columns[9]; inode != "0")
      return parse_number<uid_t>(columns[7]);
  }
  return std::nullopt;
}

std::optional<uid_t> find_user(const std::string& name) {
  if (const std::optional<uid_t> id = parse_number<uid_t>(name)) return id;
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 16'384> strings{};
  getpwnam_r(name.c_str(), &entry, strings.data(), strings.size(), &found);
  return found != nullptr ? std::optional(entry.pw_uid) : std::nullopt;
}

// The kernel reports every user that a user namespace does not map as one and the same id.
bool stands_for_unmapped_users(uid_t user) {
  static const std::optional<uid_t> overflow = []() -> std::optional<uid_t> {
    uid_t inside = 0;
    uid_t outside = 0;
    uid_t count = 0;
    std::ifstream map("/proc/self/uid_map");
    map >> inside >> outside >> count;
    if (!map.is_open() || count == UINT32_MAX) return std::nullopt;
    uid_t id = kDefaultOverflowUser;
    std::ifstream("/proc/sys/kernel/overflowuid") >> id;
    return id;
  }();
  return user == overflow;
}

std::optional<uid_t> reported_user(int connection) {
  sockaddr_storage own{};
  sockaddr_storage peer{};
  socklen_t size = sizeof own;
  if (getsockname(connection, reinterpret_cast<sockaddr*>(&own), &size) != 0) return std::nullopt;
  if (own.ss_family == AF_UNIX) {
    ucred credentials{};
    size = sizeof credentials;
    const bool known = getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &credentials, &size) == 0;
    return known ? std::optional(credentials.uid) : std::nullopt;
  }
  if (getpeername(connection, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return std::nullopt;
  if (const std::optional<uid_t> user = owner_by_sock_diag(tcp_end(peer), tcp_end(own)))
    return user;
  // gVisor and qemu-user lack sock_diag, so it does not find this end either.
  if (owner_by_sock_diag(tcp_end(own), tcp_end(peer))) return std::nullopt;
  const std::optional<uid_t> user = owner_by_proc(tcp_end(peer), tcp_end(own));
  if (user || own.ss_family != AF_INET) return user;
  return owner_by_proc(mapped_to_ipv6(tcp_end(peer)), mapped_to_ipv6(tcp_end(own)));
}

}  // namespace

std::optional<uid_t> peer_user(int connection) {
  const std::optional<uid_t> user = reported_user(connection);
  return user && stands_for_unmapped_users(*user) ? std::nullopt : user;
}

Result<LocalUsers> LocalUsers::named(const std::vector<std::string>& names) {
  LocalUsers users;
  for (const std::string& name : names) {
    if (name == "*")
      users.everyone_ = true;
    else if (const std::optional<uid_t> id = find_user(name))
      users.further_.push_back(*id);
    else
      return failed(Code::kRejected, fmt::format("allowed_users: there is no user '{}'", name));
  }
  return users;
}

Status LocalUsers::admit(std::optional<uid_t> user) const {
  if (everyone_) return {};
  if (!user)
    return failed(
        Code::kUnavailable,
        "the server cannot find out which user made this connection, as for one from "
        "outside its user namespace; use keys or tokens, or set its allowed_users to \"*\"");
  if (*user == 0 || *user == geteuid() || std::ranges::count(further_, *user) > 0) return {};
  return failed(Code::kDenied,
                fmt::format("this server belongs to another user; to admit you, its owner can add "
                            "user {0} to allowed_users, as in `--allowed-users {0}`",
                            *user));
}

Status check_default_coordinator(std::optional<uid_t> user) {
  if (user && (*user < kFirstPersonalUser || *user == geteuid())) return {};
  return failed(
      user ? Code::kDenied : Code::kUnavailable,
      fmt::format("the coordinator at the default address belongs to {}, so nothing was sent; "
                  "start your own on another address, or trust this one by naming it, as in "
                  "WAGGLE_COORDINATOR={}",
                  user ? fmt::format("another user ({})", *user) : "an unknown user",
                  kDefaultCoordinator));
}

}  // namespace waggle
