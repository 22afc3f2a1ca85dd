#pragma once

// Accepts connections and gives each a thread, because operations block. At the connection limit,
// the connection that has waited longest for a request makes room.

#include <condition_variable>
#include <list>
#include <memory>
#include <mutex>
#include <thread>

#include "gateway/http/transport/connection.h"
#include "gateway/http/transport/url.h"
#include "io/key_file.h"

namespace waggle::cli::http {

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

 private:
  struct Client;

  void accept_all(const std::stop_token& stop);
  void admit(OpenFile socket, std::string peer);
  [[nodiscard]] bool make_room(std::unique_lock<std::mutex>& lock);
  // Returns the number of clients that remain. REQUIRES: mutex_ is held.
  std::size_t remove_finished();
  void serve(Client& client);

  const int fd_;
  const Settings settings_;
  Handler& handler_;

  std::mutex mutex_;  // guards tls_ and clients_
  std::condition_variable client_finished_;
  TlsContext tls_;
  std::list<std::unique_ptr<Client>> clients_;
  std::jthread acceptor_;
};

}  // namespace waggle::cli::http
