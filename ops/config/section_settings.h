#pragma once

// The settings of the repeated sections, in the order in which the default file shows them.

#include <span>
#include <string>

#include "coordinator/options.h"
#include "ops/config/config_file.h"
#include "resolver/policy.h"

namespace waggle::cli {

// A setting of a repeatable section.
template <typename Section>
struct SectionSetting {
  const char* name;
  const char* shown;
  const char* doc;
  Status (*set)(Section&, const RawValue&);
};
using PolicySetting = SectionSetting<Policy>;

[[nodiscard]] std::span<const PolicySetting> policy_settings();
// From a JSON object with the same names and values as a [[policy]] section.
[[nodiscard]] Result<Policy> read_policy(const Json::Object& settings);

// The same of a [[role]] section.
struct NamedRole {
  std::string name;
  VotingRole role;
};
using RoleSetting = SectionSetting<NamedRole>;
[[nodiscard]] std::span<const RoleSetting> role_settings();
[[nodiscard]] std::span<const SectionSetting<Schedule>> schedule_settings();

}  // namespace waggle::cli
