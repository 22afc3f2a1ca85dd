#pragma once

// The messages that wait to be sent to one peer, by priority. It does no I/O and reads no clock.
//
// Once it is opened, it cuts large messages into parts and keeps only a window of bytes in flight.
// The window lets them queue in the network for half a round trip plus half a second, which is all
// that a control message waits, since it never waits here. Until then,
// as for a peer that knows no flow control, messages leave whole as fast as the socket takes them.

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/time.h"
#include "protocol/message.h"
#include "runtime/io/flow/flow_frame.h"
#include "runtime/io/sockets/zmq_socket.h"

namespace waggle {

inline constexpr Millis kSlowTransfer{250};

struct Outgoing {
  Frame frame;
  Lane lane = Lane::kOrdered;
  std::uint64_t subject = 0;  // if not 0, another message with it would only repeat this one
  bool sequenced = false;     // an earlier copy is in vain if it arrives before its predecessor
};
// `frame` is the encoded message.
[[nodiscard]] Outgoing classify(const Message& message, Frame frame);

class FlowSender {
 public:
  // Returns false if the socket does not take the frame now.
  using Write = std::function<bool(const Frame&)>;

  // Starts flow control. With `await_blocks`, large messages wait for the first echo, so that the
  // peer can say before it which blocks it holds.
  void open(SessionId session, bool await_blocks);
  // The names of blocks that the peer holds. Each is used once in place of its bytes.
  void note_held_blocks(std::string_view names);

  // Drops the message if it repeats one that is queued, or a large one that has not arrived yet.
  void push(Outgoing message);
  // True if the reply repeats one whose slow transfer has just ended. Echoes are handled at once,
  // so the last one can overtake a request that the peer repeated during the transfer.
  [[nodiscard]] bool just_delivered(const Outgoing& reply, Instant now) const;
  // REQUIRES: no part of them has left.
  void drop_queued();
  // Writes what the window allows. Returns false if `write` refused a frame.
  bool flush(Instant now, const Write& write);
  // Returns true if the echo shows the progress of a slow transfer.
  [[nodiscard]] bool on_echo(const FlowFrame& echo, Instant now);
  // Answers the peer's mark at the next flush. That also answers all earlier ones.
  void echo(std::uint64_t number, Instant now);

  [[nodiscard]] SessionId session() const { return session_; }  // 0: not open
  [[nodiscard]] std::size_t queued_bytes() const { return queued_bytes_; }
  [[nodiscard]] std::size_t queued_messages() const;
  // True while messages are queued, or a mark is not answered.
  [[nodiscard]] bool busy() const { return queued_bytes_ > 0 || !marks_.empty(); }
  // True if a message of this size would leave within about one more window.
  [[nodiscard]] bool keeps_up_with(std::size_t bytes) const {
    return queued_bytes_ + bytes <= window_;
  }
  // True if messages wait because the link or the peer is slow.
  [[nodiscard]] bool congested(Instant now) const;
  // The memory for the names of the peer's blocks.
  [[nodiscard]] std::size_t held_block_bytes() const;
  // True if the peer may hold a part of a message.
  [[nodiscard]] bool unfinished() const;
  // When flush() repeats a mark whose echo may be lost.
  [[nodiscard]] Instant next_probe() const;

  // Sends a mark, which the peer echoes. It needs an open session.
  void ping(Instant now, const Write& write);

 private:
  struct Queued {
    Outgoing message;
    std::size_t offset = 0;      // of the next part
    std::uint64_t number = 0;    // set when its first part leaves
    Instant began = {};          // likewise
    std::list<Block> held = {};  // by the peer, from `offset` on
  };
  struct Mark {
    std::uint64_t number = 0;
    std::size_t in_flight = 0;  // when it was sent
    Instant sent_at;
    Outgoing completed = {};  // the message whose last part this was
    Instant began = {};       // when its first part left
  };
  struct Delivered {
    std::uint64_t subject = 0;
    Instant expires_at;
  };

  [[nodiscard]] bool is_repeat(const Outgoing& message) const;
  [[nodiscard]] std::size_t part_bytes() const;
  [[nodiscard]] bool write_part(Queued& next, Instant now, const Write& write);
  [[nodiscard]] bool write_mark(FlowFrame frame, Instant now, const Write& write);
  void adjust_window(const Mark& mark, Millis took, Millis outward);

  SessionId session_;
  std::array<std::list<Queued>, kLanes> lanes_;
  std::size_t queued_bytes_ = 0;
  std::multiset<std::string, std::less<>> held_blocks_;
  bool awaits_blocks_ = false;
  std::optional<FlowFrame> echo_due_;
  std::vector<Delivered> delivered_;

  std::uint64_t sent_ = 0;  // these three count bytes
  std::uint64_t marked_ = 0;
  std::uint64_t confirmed_ = 0;
  std::list<Mark> marks_;  // not answered yet
  std::size_t window_ = std::size_t{16} << 10;
  Millis round_trip_ = kLongestWait;  // the shortest so far
  Millis outward_{INT64_MAX};  // likewise, of the way there; it includes the clocks' difference
};

}  // namespace waggle
