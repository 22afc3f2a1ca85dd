#include "runtime/io/addresses/address_family.h"

#include <chrono>
#include <condition_variable>
#include <csignal>
#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <system_error>
#include <thread>

#include <netdb.h>

#include "base/mutex.h"

namespace waggle {
namespace {

constexpr std::chrono::seconds kFirstLookupWait{1};
constexpr std::size_t kRememberedHosts = 1'024;

// Shared with the thread that resolves the name, which may outlive every caller.
struct HostLookup {
  Mutex mutex;
  std::condition_variable finished;
  const std::chrono::steady_clock::time_point wait_until =
      std::chrono::steady_clock::now() + kFirstLookupWait;
  bool running WAGGLE_GUARDED_BY(mutex) = false;
  bool ipv6_only WAGGLE_GUARDED_BY(mutex) = false;
};

// Unset if the name cannot be resolved.
std::optional<bool> resolves_to_ipv6_only(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return std::nullopt;
  bool ipv4 = false;
  for (const addrinfo* next = found; next != nullptr; next = next->ai_next)
    ipv4 = ipv4 || next->ai_family == AF_INET;
  freeaddrinfo(found);
  return !ipv4;
}

std::shared_ptr<HostLookup> lookup_of(const std::string& host) {
  struct Table {
    Mutex mutex;
    std::map<std::string, std::shared_ptr<HostLookup>> hosts WAGGLE_GUARDED_BY(mutex);
  };
  // Never destroyed, because an agent's thread may dial while the process exits.
  static auto* const table = new Table;
  const MutexLock lock(table->mutex);
  if (table->hosts.size() >= kRememberedHosts) table->hosts.clear();
  std::shared_ptr<HostLookup>& lookup = table->hosts[host];
  if (!lookup) lookup = std::make_shared<HostLookup>();
  return lookup;
}

// False if no thread can be started. The thread must not take the program's signals.
bool start_lookup(const std::string& host, const std::shared_ptr<HostLookup>& lookup) {
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  bool started = true;
  try {
    std::thread([host, lookup] {
      const std::optional<bool> ipv6_only = resolves_to_ipv6_only(host);
      const MutexLock lock(lookup->mutex);
      lookup->ipv6_only = ipv6_only.value_or(lookup->ipv6_only);
      lookup->running = false;
      lookup->finished.notify_all();
    }).detach();
  } catch (const std::system_error&) {
    started = false;
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return started;
}

}  // namespace

bool needs_ipv6(const std::string& host) {
  if (host.starts_with('[')) return true;
  if (host.find_first_not_of("0123456789.") == std::string::npos) return false;
  const std::shared_ptr<HostLookup> lookup = lookup_of(host);
  MutexLock lock(lookup->mutex);
  if (!lookup->running) lookup->running = start_lookup(host, lookup);
  lookup->finished.wait_until(lock, lookup->wait_until,
                              [&]() WAGGLE_REQUIRES(lookup->mutex) { return !lookup->running; });
  return lookup->ipv6_only;
}

}  // namespace waggle
