#pragma once

// Accepts connections and runs each on a fiber, so that handlers can block without holding a
// thread. At the connection limit, the connection that has waited longest for a request makes room.

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <list>
#include <memory>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "gateway/http/transport/blocking_pool.h"
#include "gateway/http/transport/connection.h"
#include "gateway/http/transport/url.h"
#include "runtime/io/keys/key_file.h"

namespace waggle::gateway::http {

class FiberLoop;

struct ListeningSocket {
  OpenFile file;
  Authority address;  // with the actual port
};
[[nodiscard]] Result<ListeningSocket> listen_on(const Authority& address);

class Listener {
 public:
  // Starts serving. Borrows the socket and the handler. `tls` is null for plain HTTP.
  Listener(const ListeningSocket& socket, Settings settings, TlsContext tls, Handler& handler);
  // Gives responses in progress a moment to finish, then closes every connection.
  ~Listener();

  // Applies to new connections. Thread-safe.
  void set_tls(TlsContext tls);
  // Makes every waiting request check whether it should end. Thread-safe.
  void interrupt_all();

 private:
  struct Client;

  void accept_all(const std::stop_token& stop);
  void admit(OpenFile socket, std::string peer);
  [[nodiscard]] bool make_room(MutexLock& lock) WAGGLE_REQUIRES(mutex_);
  void serve(Client& client);

  const int fd_;
  const Settings settings_;
  Handler& handler_;
  std::atomic<std::uint64_t> request_bytes_ = 0;

  Mutex mutex_;
  std::condition_variable client_finished_;
  TlsContext tls_ WAGGLE_GUARDED_BY(mutex_);
  std::list<std::unique_ptr<Client>> clients_ WAGGLE_GUARDED_BY(mutex_);

  BlockingPool pool_;
  std::vector<std::unique_ptr<FiberLoop>> loops_;
  std::size_t next_loop_ = 0;
  std::jthread acceptor_;
};

}  // namespace waggle::gateway::http
