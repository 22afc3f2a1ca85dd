#pragma once

// A profile is everything about an entity except its name and motion. Entities with the same owner
// and settings share one, which keeps a large fleet small.

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/ids.h"
#include "features/presence/settings.h"

namespace waggle::presence {

struct Owner {
  AgentId agent;
  Incarnation process{};  // 0: a client, whose entities do not end with its session
  friend auto operator<=>(const Owner&, const Owner&) = default;
};

struct Profile {
  using Roles = std::vector<const std::set<AgentId>*>;  // the members of each role

  Owner owner;
  SettingsPtr settings;  // not null
  Millis lifetime;       // 0: unlimited
  std::shared_ptr<const Details> own_details;
  std::shared_ptr<const Details> public_details;
  std::vector<Roles> rule_roles{};  // for each context rule
  const Anonymizer* anonymizer = nullptr;

  [[nodiscard]] bool durable() const { return own_details->durable; }
  [[nodiscard]] Duration trail() const { return settings->trail.value_or(Duration()); }
  [[nodiscard]] std::span<const ContextRule> rules() const {
    if (!settings->privacy) return {};
    return settings->privacy->rules;
  }
};
using ProfilePtr = std::shared_ptr<const Profile>;

// Finds what settings refer to by name in the coordinator's configuration. The results are null for
// an unknown name, and otherwise outlive the pool.
struct Catalog {
  std::function<const std::set<AgentId>*(const std::string&)> role{};
  std::function<const Anonymizer*(const std::string&)> anonymizer{};
};

// Must outlive the profiles that it returns.
class ProfilePool {
 public:
  ProfilePool() = default;
  explicit ProfilePool(Catalog catalog) : catalog_(std::move(catalog)) {}

  // Fails if the settings are invalid or name something unknown, or if the pool is full.
  [[nodiscard]] Result<ProfilePtr> intern(const Owner& owner, SettingsPtr settings);

 private:
  Catalog catalog_;
  std::map<std::pair<Owner, std::string>, std::weak_ptr<const Profile>> profiles_;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::presence
