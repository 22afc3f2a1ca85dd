#pragma once

// A profile is everything about an entity except its name and motion. Entities with the same owner
// and settings share one, which keeps a large fleet small.

#include <cstddef>
#include <map>
#include <memory>
#include <string>

#include "base/ids.h"
#include "presence/settings.h"

namespace waggle::presence {

struct Owner {
  AgentId agent;
  Incarnation process{};  // 0: a client, whose entities do not end with its session
  friend auto operator<=>(const Owner&, const Owner&) = default;
};

struct Profile {
  Owner owner;
  SettingsPtr settings;  // not null
  Millis lifetime;       // 0: unlimited
  std::shared_ptr<const Details> own_details;
  std::shared_ptr<const Details> public_details;

  [[nodiscard]] bool durable() const { return own_details->durable; }
};
using ProfilePtr = std::shared_ptr<const Profile>;

// Must outlive the profiles that it returns.
class ProfilePool {
 public:
  // Fails if the settings are invalid or the pool is full.
  [[nodiscard]] Result<ProfilePtr> intern(const Owner& owner, SettingsPtr settings);

 private:
  std::map<std::pair<Owner, std::string>, std::weak_ptr<const Profile>> profiles_;
  std::size_t bytes_ = 0;
};

}  // namespace waggle::presence
