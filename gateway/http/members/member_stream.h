#pragma once

// A member's events as server-sent events. The member does not expire while the stream is open.

#include <memory>
#include <string>

#include "gateway/http/members/member.h"
#include "gateway/http/transport/message.h"

namespace waggle::gateway::http {

// Starts after `last_event_id`, or with the first event if that is empty.
[[nodiscard]] Response open_member_stream(const Caller& caller, std::shared_ptr<Member> member,
                                          const std::string& last_event_id);

// The agent, the swarm and the time to live.
[[nodiscard]] Json membership_json(const Member& member);

}  // namespace waggle::gateway::http
