#pragma once

// Hands an application's presence anonymizers to its embedded coordinator.

#include <map>
#include <string>

#include <waggle/presence_types.h>

#include "base/status.h"
#include "coordinator/options.h"

namespace waggle {

// Fails with kRejected if one has an invalid name or accuracy, or no function.
[[nodiscard]] Status add_anonymizers(const std::map<std::string, presence::Anonymizer>& anonymizers,
                                     CoordinatorOptions& options);

}  // namespace waggle
