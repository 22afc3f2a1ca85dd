#include "memory/parent_only.h"

#include <array>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <set>
#include <string_view>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/mutex.h"

namespace waggle {
namespace {

std::string describe_descriptor(int fd) {
  struct stat file{};
  (void)fstat(fd, &file);
  return fmt::format("fd {} {} {}", fd, file.st_dev, file.st_ino);
}

std::string describe_tcp_connection(int user_timeout_millis) {
  return fmt::format("tcp {}", user_timeout_millis);
}

std::string describe_tcp_listener(std::string_view host, std::string_view port) {
  return fmt::format("listener {} {}", host, port);
}

// A relative path belongs to the process that bound it. A name that starts with '@' is abstract.
std::string describe_unix_socket(const std::string& path, pid_t listener) {
  if (path.empty() || path.starts_with('@')) return "unix " + path;
  const std::filesystem::path directory = fmt::format("/proc/{}/cwd", listener);
  std::error_code ignored;
  return "unix " + std::filesystem::weakly_canonical(directory / path, ignored).string();
}

template <typename Value>
Value socket_option(int fd, int level, int name) {
  Value value{};
  socklen_t size = sizeof value;
  (void)getsockopt(fd, level, name, &value, &size);
  return value;
}

// `query` is getsockname or getpeername. Empty for an unnamed socket.
std::string unix_socket_path(int fd, int (*query)(int, sockaddr*, socklen_t*)) {
  sockaddr_un address{};
  socklen_t size = sizeof address;
  if (query(fd, reinterpret_cast<sockaddr*>(&address), &size) != 0 || size > sizeof address)
    return {};
  std::string path(&address.sun_path[0], size - offsetof(sockaddr_un, sun_path));
  if (path.starts_with('\0')) path.front() = '@';
  return path.substr(0, path.find('\0'));
}

std::string describe_socket(int fd) {
  const int family = socket_option<int>(fd, SOL_SOCKET, SO_DOMAIN);
  if (family == AF_UNIX) {
    if (const std::string own = unix_socket_path(fd, getsockname); !own.empty())
      return describe_unix_socket(own, getpid());
    return describe_unix_socket(unix_socket_path(fd, getpeername),
                                socket_option<ucred>(fd, SOL_SOCKET, SO_PEERCRED).pid);
  }
  if (family != AF_INET && family != AF_INET6) return {};
  if (socket_option<int>(fd, SOL_SOCKET, SO_ACCEPTCONN) == 0)
    return describe_tcp_connection(socket_option<int>(fd, IPPROTO_TCP, TCP_USER_TIMEOUT));
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  if (getsockname(fd, address, &size) != 0 ||
      getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0)
    return {};
  return describe_tcp_listener(host.data(), port.data());
}

struct ParentOnlyRegistry {
  // Never destroyed, because threads and fork handlers may use it while the process exits.
  static ParentOnlyRegistry& get() {
    static ParentOnlyRegistry* const registry = [] {
      pthread_atfork([] { get().fork_lock = std::make_unique<MutexLock>(get().mutex); },
                     [] { get().fork_lock.reset(); },
                     [] {
                       get().fork_lock.reset();
                       get().release_descriptors();
                     });
      return new ParentOnlyRegistry;
    }();
    return *registry;
  }

  // Runs in the child, where the C library has already made its allocator usable again. The numbers
  // stay taken, so that an inherited object cannot close a file that the child opens later.
  void release_descriptors() {
    const MutexLock lock(mutex);
    if (descriptions.empty()) return;
    const int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    std::error_code error;
    for (std::filesystem::directory_iterator entry("/proc/self/fd", error), end;
         !error && entry != end; entry.increment(error)) {
      const auto fd = static_cast<int>(std::strtol(entry->path().filename().c_str(), nullptr, 10));
      if (descriptions.contains(describe_descriptor(fd)) ||
          descriptions.contains(describe_socket(fd)))
        (void)dup3(null, fd, O_CLOEXEC);
    }
    close(null);
  }

  Mutex mutex;
  std::unique_ptr<MutexLock> fork_lock;  // holds the mutex across fork()
  std::multiset<std::string> descriptions WAGGLE_GUARDED_BY(mutex);
};

}  // namespace

class ParentOnly::Registration {
 public:
  explicit Registration(std::string description) {
    ParentOnlyRegistry& registry = ParentOnlyRegistry::get();
    const MutexLock lock(registry.mutex);
    place_ = registry.descriptions.insert(std::move(description));
  }
  ~Registration() {
    ParentOnlyRegistry& registry = ParentOnlyRegistry::get();
    const MutexLock lock(registry.mutex);
    registry.descriptions.erase(place_);
  }
  Registration(const Registration&) = delete;
  Registration& operator=(const Registration&) = delete;

 private:
  std::multiset<std::string>::iterator place_;
};

ParentOnly::ParentOnly(std::string description)
    : registration_(std::make_shared<const Registration>(std::move(description))) {}

ParentOnly ParentOnly::descriptor(int fd) {
  return ParentOnly(describe_descriptor(fd));
}

ParentOnly ParentOnly::tcp_connections(int user_timeout_millis) {
  return ParentOnly(describe_tcp_connection(user_timeout_millis));
}

ParentOnly ParentOnly::tcp_listener(const std::string& host, std::uint16_t port) {
  return ParentOnly(describe_tcp_listener(host, std::to_string(port)));
}

ParentOnly ParentOnly::unix_sockets(const std::string& path) {
  std::string description = describe_unix_socket(path, getpid());
  // A path that cannot be resolved would match every unnamed socket.
  if (description == describe_unix_socket({}, 0)) return {};
  return ParentOnly(std::move(description));
}

}  // namespace waggle
