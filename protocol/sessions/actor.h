#pragma once

// The names behind agent ids. Every run of a client has an id of its own, so that two runs never
// share a claim or a sequence of writes. If the client acts for an agent, the id ends in that
// agent's name:
//
//   id                             actor     owner
//   ada~2                          ada~2     ada
//   ~client-0123456789abcdef:ada   ada       ada
//   ~client-0123456789abcdef...    ~client   ~client
//
// Released peers refuse longer ids. If the name does not fit, the session keeps it, and records
// carry the plain name with a tagged incarnation, which tells them from the agent's own.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/limits.h"
#include "protocol/sessions/instance.h"

namespace waggle {

// The length of "~client-0123456789abcdef:".
inline constexpr std::size_t kClientNameOffset = kClientPrefix.size() + 18;

// The result may be too long to store or send.
[[nodiscard]] inline AgentId client_for(std::uint64_t run, const AgentId& name) {
  return AgentId(std::string(kClientPrefix) + '-' + to_hex(run) + ':' + name.value());
}

// Returns nothing if the name is reserved or too long for an id.
[[nodiscard]] inline std::optional<AgentId> named_client(std::uint64_t run, const AgentId& name) {
  if (name.empty() || is_reserved_agent(name) ||
      kClientNameOffset + name.value().size() > limits::kIdBytes)
    return std::nullopt;
  return client_for(run, name);
}

[[nodiscard]] inline bool is_named_client(const AgentId& id) {
  const std::string& text = id.value();
  return is_client_agent(id) && text.size() > kClientNameOffset &&
         text[kClientNameOffset - 1] == ':' && text[kClientNameOffset] != '~';
}

[[nodiscard]] inline bool is_anonymous(const AgentId& id) {
  return is_client_agent(id) && !is_named_client(id);
}

// The upper half of a tagged incarnation. A member's is random, and has it once in 2^32 starts.
inline constexpr std::uint64_t kClientTag = 0x7e636c69;

[[nodiscard]] inline Incarnation tag_as_client(Incarnation incarnation) {
  return Incarnation(kClientTag << 32 | (incarnation.value() & UINT32_MAX));
}

[[nodiscard]] inline bool has_client_tag(Incarnation incarnation) {
  return incarnation.value() >> 32 == kClientTag;
}

// For JSON and the C++ API, where an anonymous client keeps its whole id.
[[nodiscard]] inline std::string shown_name(const AgentId& id) {
  return is_named_client(id) ? id.value().substr(kClientNameOffset) : id.value();
}

[[nodiscard]] inline AgentId actor_name(const AgentId& id) {
  return is_anonymous(id) ? AgentId(kClientPrefix) : AgentId(shown_name(id));
}

// The agent whose rights and quotas apply.
[[nodiscard]] inline AgentId owner_name(const AgentId& id) {
  return owner_of_instance(actor_name(id));
}

[[nodiscard]] inline bool same_owner(const AgentId& one, const AgentId& other) {
  return one == other || owner_name(one) == owner_name(other);
}

[[nodiscard]] inline bool is_instance(const AgentId& id) {
  return owner_of_instance(id) != id;
}

}  // namespace waggle
