#pragma once

// Applies the access rules to queries of the operation log.

#include <memory>

#include "coordinator/admission/access_control.h"
#include "protocol/messages/queries.h"

namespace waggle::coord {

[[nodiscard]] bool is_history_query(const Ask& ask);
// Fails with kDenied if the query names a key whose history the session may not read.
[[nodiscard]] Result<std::shared_ptr<const HistoryRead>> authorize_history(AccessControl& access,
                                                                           const Session& session,
                                                                           const Ask& ask);

}  // namespace waggle::coord
