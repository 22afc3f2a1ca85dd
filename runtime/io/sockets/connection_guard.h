#pragma once

// Ends connections before they take the descriptors that the store needs. libzmq accepts whoever
// dials, gives a silent one ten seconds for its handshake, and takes no limit; a process without a
// free descriptor can't open the next file of its log, and ends.
//
//   libzmq's monitors --> accepted, ended --> table of connections
//                                               too many, or too few descriptors left?
//                                                 the oldest that says nothing is ended, else the
//                                                 oldest within its handshake, else the newest
//
// So a flood of silent or slow connections pushes out itself: who shakes hands does so within
// milliseconds, and who did is never ended for others. It also ends single connections, which
// libzmq has no call for: the descriptor is shut down, and libzmq finds it closed.
//
// A client takes a connection that ends within the handshake for a matter of keys. So a few of the
// refused connections stay open for a moment, in which the transport tells them the reason.
//
// Bound: libzmq waits when it accepted kUnseen connections of a socket that this has not seen. They
// are counted in, so kReserve descriptors are left whatever comes; where the process may have too
// few for that, half of them less kUnseen for each socket.
//
// Safety: a descriptor may have been closed and given away since libzmq told of it. What is no
// socket can't be shut down; a connection that is hit in its place dials again.
//
// Without keys it also finds the user of each connection to the main socket. A frame carries only a
// descriptor, which may be a newer connection's by the time it is read. So the guard answers each
// handshake itself, after it has taken all earlier events, and numbers it from the same sequence as
// the connections. An entry with a lower number than a frame's handshake is that frame's.
//
// The guard has a thread. Its owner's thread calls watch() and forget(); the others are
// thread-safe.

#include <atomic>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "base/limits.h"
#include "base/status.h"
#include "base/time.h"
#include "runtime/io/local_users.h"
#include "runtime/io/sockets/zap.h"
#include "runtime/io/sockets/zmq_context.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

class ConnectionGuard {
 public:
  // Two of each session, and some that are about to say hello.
  static constexpr std::size_t kConnections = 2 * limits::kSessions + 4'096;
  // Descriptors that connections leave to the store and the rest.
  static constexpr std::size_t kReserve = 2'048;
  static constexpr std::size_t kUnseen = Socket::kUnreadEvents + 1;
  // What a connection may do in vain: subscribe once more (an agent does it twice), or send frames
  // of a key that is not let in any more. Not at once, so that a goodbye gets through before the
  // end.
  static constexpr std::uint32_t kInVain = 64;

  enum class Authentication : std::uint8_t { kNone, kUsers, kKeys };
  // With kUsers it is the context's ZAP handler. Borrows the context.
  ConnectionGuard(const ZmqContext& context, Authentication authentication);
  ~ConnectionGuard();
  ConnectionGuard(const ConnectionGuard&) = delete;
  ConnectionGuard& operator=(const ConnectionGuard&) = delete;

  // A socket that is or will be bound. It is closed before this, and forgotten after that.
  // `explains`: the owner answers its refused connections. That is true of at most one socket.
  [[nodiscard]] Status watch(Socket& socket, bool explains = false);
  void forget(int socket_fd);

  // True if the connection is open only to be told that there is no room for it.
  [[nodiscard]] bool is_refused(int connection) const;
  [[nodiscard]] bool has_refused() const { return has_refused_; }
  // The user whose connection sent the frame, if that is known. A connection whose user stays
  // unknown is ended, so that it dials again.
  [[nodiscard]] std::optional<uid_t> user_of(const Frame& frame);
  // It did so; beyond kInVain it is ended.
  void in_vain(int socket_fd, int connection);
  // Ends the socket's connections whose send buffer is full.
  void end_stalled(int socket_fd);

  struct Counters {
    std::uint64_t open = 0;                // now
    std::uint64_t refused = 0;             // ended for want of room
    std::uint64_t unwelcome = 0;           // ended for what they did
    std::uint64_t descriptors_used = 0;    // by the whole process; a lower bound
    std::uint64_t descriptors_usable = 0;  // before connections are refused
  };
  [[nodiscard]] Counters counters() const;

 private:
  struct Monitor {
    int socket = -1;  // the descriptor of the watched socket
    Socket events;
  };
  // Each socket has its own queue of events, so an earlier use of a descriptor by another socket
  // may be reported after the current one.
  struct Key {
    int socket = -1;
    int descriptor = -1;
    auto operator<=>(const Key&) const = default;
  };
  struct Connection {
    std::uint64_t number = 0;  // tells it from others of the same descriptor
    std::uint32_t in_vain = 0;
    bool ending = false;
    std::optional<uid_t> user = {};
    bool identified = false;  // user_of() has returned its user
    bool doubted = false;     // user_of() has failed for its descriptor
  };
  using Connections = std::map<Key, Connection>;
  struct Newcomer {
    Key connection;
    std::uint64_t number = 0;
    Instant since;
  };

  void run();
  void take_changes(std::vector<Monitor>& monitors);
  // Returns true if more may be waiting.
  bool take_events(Monitor& monitor);
  [[nodiscard]] std::uint64_t number_handshake(std::vector<Monitor>& monitors);
  void accepted(Key connection);
  void ended(int socket, int connection);
  [[nodiscard]] int first_kept_free() const;
  void make_room(Key newest);
  [[nodiscard]] Connections::iterator least_known(Key newest);
  void refuse(Key connection, Connection& entry);
  void end_refused();
  void shut_down(Key connection, Connection& entry);

  const ZmqContext& context_;
  const std::uint64_t introduction_bytes_;
  int wake_ = -1;
  std::optional<KeylessZap> zap_;  // of the thread

  mutable std::mutex mutex_;  // guards what follows
  std::vector<Monitor> added_;
  std::vector<int> forgotten_;
  bool over_ = false;
  Connections connections_;
  std::deque<Newcomer> newcomers_;  // in the order in which they came
  std::deque<Newcomer> speaking_;   // of these, which were seen to introduce themselves
  std::deque<Newcomer> refused_;    // ending, but not shut down yet
  int explaining_ = -1;             // the socket of those
  std::size_t sockets_ = 0;         // that are watched
  std::uint64_t next_number_ = 1;
  std::uint64_t ending_ = 0;  // of connections_
  Counters counters_;

  std::atomic<bool> has_refused_ = false;  // spares is_refused() the mutex
  std::thread thread_;
};

}  // namespace waggle
