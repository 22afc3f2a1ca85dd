#pragma once

// The link protocol. A cluster node or a relay forwards all its clients of one coordinator or shard
// over one DEALER connection, the link. Each message on it has two frames:
//
//   up     LinkHeader with a client's number    the client's frame, unchanged
//   up     LinkHeader with `gone`               empty
//   down   the client's number                  the coordinator's frame, unchanged
//
// A relay also sends a greeting, first and then at least twice a second, and forwards nothing until
// it is accepted. The coordinator forgets a link that is silent for 30 s.
//
//   up     LinkHeader with `greeting`           RelayGreeting
//   down   kLinkItself                          RelayStatus; or empty, to test the connection
//   both   kLinkBatch                           several clients' messages (link_batch.h)
//
// A relay ends its clients' flow control (runtime/io/flow/), so its link carries whole messages.
// For each swarm it connects one XSUB socket to the channel that a Welcome names, and sends
// kSubscribeToAll. It then attaches each session by sending encode_relayed_nonce() on that socket.
//
// When a relay's link ends, its sessions stay until they expire or their agents join again.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "protocol/sessions/identity.h"
#include "runtime/io/keys/keys.h"

namespace waggle {

inline constexpr std::uint64_t kLinkItself = 0;  // no client has this number
inline constexpr std::string_view kSubscribeToAll = "\1";

struct LinkHeader {
  std::uint64_t client = 0;  // chosen by the forwarding node
  // At most one of these is set. The shard's owner looks a key up in its own authorized keys.
  std::string user_id{};
  IdentityPtr token{};  // an HTTP token that the forwarding node has verified
  bool gone = false;    // the client has disconnected; the second frame is empty
  bool greeting = false;
};

// A greeting and a status end with kProtocolVersion, and decoding fails with kUnsupported for
// another number. So the fields before it never change, and new ones follow it.
struct RelayGreeting {
  std::string name;  // ignored with keys, where the authorized key names the relay
  std::string address{};
  std::uint64_t clients = 0;  // on this link
  // Asks for the key table, of which the relay holds the first `keys_held` bytes.
  bool wants_keys = false;
  std::uint64_t keys_digest = 0;
  std::uint64_t keys_held = 0;
  bool full = false;  // see RelayInfo
};

struct RelayStatus {
  std::string refusal{};  // empty: the relay is accepted
  // Describes the result of encode_key_table(), and holds its next part if that was asked for.
  std::uint64_t keys_digest = 0;
  std::uint64_t keys_size = 0;
  std::uint64_t keys_offset = 0;
  std::string keys_part{};
  bool redirects = false;  // a node's public endpoint, whose relays no status lists
};

[[nodiscard]] std::string encode_link_header(const LinkHeader& header);
[[nodiscard]] Result<LinkHeader> decode_link_header(std::string_view bytes);

[[nodiscard]] std::string encode_reply_header(std::uint64_t client);
[[nodiscard]] std::optional<std::uint64_t> decode_reply_header(std::string_view bytes);

[[nodiscard]] std::string encode_relay_greeting(const RelayGreeting& greeting);
[[nodiscard]] Result<RelayGreeting> decode_relay_greeting(std::string_view bytes);

[[nodiscard]] std::string encode_relay_status(const RelayStatus& status);
[[nodiscard]] Result<RelayStatus> decode_relay_status(std::string_view bytes);

// The authorized keys, without their dates and comments.
[[nodiscard]] std::string encode_key_table(const std::vector<AuthorizedKey>& keys);
[[nodiscard]] Result<std::vector<AuthorizedKey>> decode_key_table(std::string_view bytes);

// Unlike a subscription, this message leaves no state in either socket.
[[nodiscard]] std::string encode_relayed_nonce(Nonce nonce);
[[nodiscard]] std::optional<Nonce> decode_relayed_nonce(std::string_view bytes);

}  // namespace waggle
