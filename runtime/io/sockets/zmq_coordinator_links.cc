// Receives the frames of clients that another node forwards over its link.

#include <utility>

#include "runtime/io/forwarding/link_header.h"
#include "runtime/io/sockets/peer_names.h"
#include "runtime/io/sockets/zmq_coordinator.h"

namespace waggle {

// Returns false, and leaves the rest of the message unread, if `header` is not from a node's link.
bool ZmqCoordinatorTransport::take_forwarded(std::string_view routing_id, const Frame& header) {
  if (!options_.accepts_links) return false;
  if (options_.key != nullptr && !options_.admission->is_node(header.user_id())) return false;
  Result<LinkHeader> sender = decode_link_header(header.bytes());
  if (!sender) return false;
  Frame frame;
  bool more = false;
  PeerId peer = peer_of(routing_id, sender->client);
  if (router_.receive(frame, more) && more) {
    router_.discard_rest();
    ++counters_.multipart;
  } else if (sender->gone) {
    flows_.close(peer);
    disconnected_.insert(std::move(peer));
  } else if (ignores(peer)) {
    ++counters_.ignored;
  } else {
    lost_.erase(peer);
    put(std::move(peer), std::move(frame), *std::move(sender));
  }
  return true;
}

}  // namespace waggle
