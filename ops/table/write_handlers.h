#pragma once

// The handlers of the rows in writes.cc.

#include "ops/operation.h"

namespace waggle::cli {

Status build_put(Request& request);
Status build_delete(Request& request);
Status build_incr(Request& request);
Status build_reset(Request& request);
Status build_reserve(Request& request);
Status build_release(Request& request);
Status build_handover(Request& request);
Status build_reclaim(Request& request);
Status build_add(Request& request);
Status build_remove(Request& request);
Status build_max(Request& request);
Status build_min(Request& request);
Status build_once(Request& request);
Status build_on(Request& request);
Status build_off(Request& request);
Status build_rmfield(Request& request);
Status build_insert(Request& request);
Status build_erase(Request& request);
Status build_append(Request& request);
Status build_patch(Request& request);
Status build_group(Request& request);
Result<Reply> call_delete_prefix(ClientExecutor& executor, const Request& request);

}  // namespace waggle::cli
