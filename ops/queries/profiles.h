#pragma once
// Reads how the agents of a swarm describe themselves.

#include <map>

#include "features/mail/mail.h"
#include "ops/client_executor.h"

namespace waggle::cli {

[[nodiscard]] Result<std::map<AgentId, Profile>> list_profiles(RequestClient& client,
                                                               const ClientOptions& options);
[[nodiscard]] Json profile_json(const Profile& profile);

}  // namespace waggle::cli
