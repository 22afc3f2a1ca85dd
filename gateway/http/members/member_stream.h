#pragma once

// A member's events as server-sent events. Unless the member is sequenced, it does not expire
// while the stream is open.

#include <memory>
#include <string>

#include "gateway/http/members/member.h"
#include "gateway/http/transport/message.h"

namespace waggle::gateway::http {

// Starts after `last_event_id`, or with the first event if that is empty.
[[nodiscard]] Response open_member_stream(const Caller& caller, std::shared_ptr<Member> member,
                                          const std::string& last_event_id);

// The `id` and `data` of the next events as a JSON array, after waiting that long for the first.
[[nodiscard]] std::string poll_member_events(const Caller& caller, Member& member,
                                             std::uint64_t last, Millis wait);

// The agent, the swarm and the time to live.
[[nodiscard]] Json membership_json(const Member& member);

}  // namespace waggle::gateway::http
