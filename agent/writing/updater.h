#pragma once

// Runs writes that are computed from the key's value in the view, such as patches.

#include "agent/reading/received_versions.h"
#include "agent/reading/view.h"
#include "agent/writing/write_client.h"

namespace waggle::agent_core {

[[nodiscard]] Status write_update(const UpdateCommand& command, const Follower& follower,
                                  const View& view, ReceivedVersions& received,
                                  WriteClient& writes);

}  // namespace waggle::agent_core
