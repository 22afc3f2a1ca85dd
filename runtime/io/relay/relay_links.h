#pragma once

// The coordinator's end of its relays' links (runtime/io/forwarding/link_header.h). It accepts
// relays and queues what their links cannot take at once. It keeps nothing per agent.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/time.h"
#include "protocol/sessions/relays.h"
#include "runtime/io/forwarding/link_batch.h"
#include "runtime/io/forwarding/link_header.h"
#include "runtime/io/forwarding/link_queue.h"
#include "runtime/io/sockets/zap.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

class RelayLinks {
 public:
  struct Options {
    std::vector<std::string> accepted{};                   // names
    bool is_relay = false;                                 // this process is one itself
    bool redirects = false;                                // see RelayStatus
    std::function<void(const std::string&)> on_refusal{};  // called at most once a minute
  };

  // Borrows the socket, and `admission`, which is null without keys.
  RelayLinks(Socket& router, const Admission* admission, Options options)
      : router_(router), admission_(admission), options_(std::move(options)) {}

  // Accepts or refuses the sender, and answers it.
  void on_greeting(std::string_view routing_id, const Frame& frame);
  // Tells the sender of a greeting why it is not accepted.
  void refuse(std::string_view routing_id, const Error& reason);
  // Returns the number of the relay that sent the frame, or nothing if it is no accepted relay.
  [[nodiscard]] std::optional<std::uint64_t> recognize(std::string_view routing_id,
                                                       const Frame& frame);
  // Returns false if the frame is dropped, because the link is full or has ended. A small
  // frame waits for the next retry().
  bool send(RelayedPeer peer, Frame frame);
  // Returns false if that link has ended. A ROUTER socket reports that only when it sends.
  bool probe(std::uint64_t relay);
  // Ends the links whose keys are no longer authorized.
  void drop_revoked();

  // Sends what is queued, and notices lost relays. Call it at next_retry() at the latest.
  void retry();
  [[nodiscard]] Instant next_retry() const;

  // The connected relays, and then those that were lost with agents in the last ten minutes and
  // have not returned.
  [[nodiscard]] std::vector<RelayInfo> list() const;
  [[nodiscard]] std::size_t queued_bytes() const;

 private:
  struct Link {
    RelayInfo info;
    std::string routing_id;
    std::string user_id;
    LinkQueue queue;
    LinkBatch batch;  // follows the queue
    // Of the large frames that ZeroMQ holds, which limits only their number.
    Frame::ByteCount unsent_bytes = std::make_shared<std::atomic<std::size_t>>();
    int silent_sweeps = 0;  // counted, so that a pause of this process ends no link
    bool ended = false;
  };

  // Returns the relay's name, or why it is refused.
  [[nodiscard]] Result<std::string> admit(std::string_view user_id, std::string name) const;
  [[nodiscard]] RelayStatus status_for(const RelayGreeting& greeting) const;
  int write(std::string_view routing_id, std::uint64_t client, Frame& frame);
  void flush(Link& link);
  void remove_ended();

  Socket& router_;
  const Admission* admission_;
  Options options_;
  std::map<std::uint64_t, Link> links_;                        // by number
  std::map<std::string, std::uint64_t, std::less<>> numbers_;  // by routing id
  std::deque<RelayInfo> lost_;
  std::uint64_t last_number_ = 0;
  Instant next_sweep_;
  Instant next_refusal_log_;
};

}  // namespace waggle
