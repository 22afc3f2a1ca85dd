// Receives the frames of clients that a relay or another node forwards over its link.

#include <cstdint>
#include <optional>
#include <utility>

#include "runtime/io/forwarding/link_batch.h"
#include "runtime/io/forwarding/link_header.h"
#include "runtime/io/sockets/peer_names.h"
#include "runtime/io/sockets/zmq_coordinator.h"

namespace waggle {

// Returns false, and leaves the rest of the message unread, if `header` is not from a link.
bool ZmqCoordinatorTransport::take_forwarded(std::string_view routing_id, const Frame& header) {
  if (decode_reply_header(header.bytes()) == kLinkBatch) return take_batch(routing_id, header);
  Result<LinkHeader> sender = decode_link_header(header.bytes());
  if (!sender) return false;
  const std::optional<std::uint64_t> relay = relays_.recognize(routing_id, header);
  // Only a node may vouch for a token.
  const bool trusted =
      relay ? sender->token == nullptr
            : options_.accepts_links &&
                  (options_.key == nullptr || options_.admission->is_node(header.user_id()));
  if (!trusted && !sender->greeting) return false;
  Frame frame;
  bool more = false;
  PeerId peer =
      relay ? RelayedPeer{*relay, sender->client}.id() : peer_of(routing_id, sender->client);
  if (router_.receive(frame, more) && more) {
    router_.discard_rest();
    ++counters_.multipart;
  } else if (sender->greeting) {
    if (!relay) guard_->in_vain(router_.fd(), frame.connection());
    relays_.on_greeting(routing_id, frame);
  } else {
    put_forwarded(std::move(peer), std::move(frame), *std::move(sender), Periodic::kNo);
  }
  return true;
}

bool ZmqCoordinatorTransport::take_batch(std::string_view routing_id, const Frame& header) {
  const std::optional<std::uint64_t> relay = relays_.recognize(routing_id, header);
  if (!relay) return false;
  Frame batch;
  if (bool more = false; router_.receive(batch, more) && more) router_.discard_rest();
  const auto entries = LinkBatch::decode(batch.bytes());
  if (!entries || entries->empty()) {
    ++counters_.malformed;
    return true;
  }
  counters_.frames_in += entries->size() - 1;  // the batch has counted as one
  for (const LinkBatch::Entry& entry : *entries) {
    Result<LinkHeader> sender = decode_link_header(entry.header);
    if (!sender || sender->token != nullptr || sender->greeting) {
      ++counters_.malformed;
      continue;
    }
    const RelayedPeer peer{*relay, sender->client};
    put_forwarded(peer.id(), Frame(entry.frame), *std::move(sender), entry.periodic);
  }
  return true;
}

void ZmqCoordinatorTransport::put_forwarded(PeerId peer, Frame frame, LinkHeader sender,
                                            Periodic periodic) {
  if (sender.gone) {
    flows_.close(peer);
    disconnected_.insert(std::move(peer));
  } else if (ignores(peer)) {
    ++counters_.ignored;
  } else {
    lost_.erase(peer);
    put(std::move(peer), std::move(frame), std::move(sender), periodic);
  }
}

}  // namespace waggle
