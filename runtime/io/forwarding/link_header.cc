#include "runtime/io/forwarding/link_header.h"

#include <memory>
#include <utility>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/text.h"

namespace waggle {
namespace {

enum class HeaderKind : std::uint8_t { kAnonymous, kKey, kToken, kGone };

constexpr std::size_t kCredentialBytes = 128;

IdentityPtr read_token(ByteReader& in) {
  Identity who;
  who.key = in.string(kCredentialBytes);
  who.agent = AgentId(std::string(in.string(limits::kIdBytes)));
  who.swarm = SwarmId(std::string(in.string(limits::kIdBytes)));
  if (who.key.empty() || printable(who.key, kCredentialBytes) != who.key ||
      !check_agent_id(who.agent.value()) ||
      (!who.swarm.empty() && !check_swarm_id(who.swarm.value())))
    in.fail("invalid identity");
  return std::make_shared<const Identity>(std::move(who));
}

}  // namespace

std::string encode_link_header(const LinkHeader& header) {
  ByteWriter out;
  const auto put_kind = [&](HeaderKind kind) { out.u8(static_cast<std::uint8_t>(kind)); };
  out.fixed64(header.client);
  if (header.gone) {
    put_kind(HeaderKind::kGone);
  } else if (!header.user_id.empty()) {
    put_kind(HeaderKind::kKey);
    out.string(header.user_id);
  } else if (header.token != nullptr) {
    put_kind(HeaderKind::kToken);
    out.string(header.token->key);
    out.string(header.token->agent.value());
    out.string(header.token->swarm.value());
  } else {
    put_kind(HeaderKind::kAnonymous);
  }
  return out.take();
}

Result<LinkHeader> decode_link_header(std::string_view bytes) {
  ByteReader in("link header", bytes);
  LinkHeader header{in.fixed64()};
  switch (static_cast<HeaderKind>(in.u8())) {
    case HeaderKind::kAnonymous:
      break;
    case HeaderKind::kKey:
      header.user_id = in.string(kCredentialBytes);
      if (header.user_id.empty()) in.fail("empty key");
      break;
    case HeaderKind::kToken:
      header.token = read_token(in);
      break;
    case HeaderKind::kGone:
      header.gone = true;
      break;
    default:
      in.fail("unknown kind");
  }
  return in.finish(std::move(header));
}

std::string encode_reply_header(std::uint64_t client) {
  ByteWriter out(sizeof client);
  out.fixed64(client);
  return out.take();
}

std::optional<std::uint64_t> decode_reply_header(std::string_view bytes) {
  ByteReader in("reply header", bytes);
  const std::uint64_t client = in.fixed64();
  return in.finish() ? std::optional(client) : std::nullopt;
}

}  // namespace waggle
