#pragma once

// The settings of a [[schedule]] section.

#include <span>

#include "cli/config/config_policy.h"

namespace waggle::cli {

[[nodiscard]] std::span<const SectionSetting<Schedule>> schedule_settings();

}  // namespace waggle::cli
