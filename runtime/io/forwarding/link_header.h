#pragma once

// A cluster node forwards all its clients of one shard over one connection, the link. Each message
// on it has two frames: a header, and the client's or the shard's frame, unchanged. The header of a
// reply is the client's number alone.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "protocol/identity.h"

namespace waggle {

struct LinkHeader {
  std::uint64_t client = 0;  // chosen by the forwarding node
  // At most one of these is set. The shard's owner looks a key up in its own authorized keys.
  std::string user_id{};
  IdentityPtr token{};  // an HTTP token that the forwarding node has verified
  bool gone = false;    // the client has disconnected; the second frame is empty
};

[[nodiscard]] std::string encode_link_header(const LinkHeader& header);
[[nodiscard]] Result<LinkHeader> decode_link_header(std::string_view bytes);

[[nodiscard]] std::string encode_reply_header(std::uint64_t client);
[[nodiscard]] std::optional<std::uint64_t> decode_reply_header(std::string_view bytes);

}  // namespace waggle
