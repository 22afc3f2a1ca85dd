#include "presence/profile.h"

#include <utility>

#include "base/glob.h"
#include "base/limits.h"
#include "presence/checks.h"
#include "presence/codec.h"
#include "presence/privacy.h"

namespace waggle::presence {
namespace {

// Without it, entities that commands leave behind would accumulate.
constexpr Millis kClientLifetime{300'000};

Profile make_profile(const Owner& owner, const SettingsPtr& settings) {
  const bool durable = is_durable(settings);
  Details details{.owner = owner.agent.value(),
                  .type = settings->type.value_or(durable ? "static" : "mobile"),
                  .status = settings->status.value_or("active"),
                  .confidence = settings->confidence.value_or(1),
                  .attributes = settings->attributes.value_or(Attributes{}),
                  .broadcast_radius = settings->broadcast_radius.value_or(0),
                  .accuracy = settings->privacy ? accuracy_of(*settings->privacy) : 0,
                  .power_mode = settings->power_mode.value_or(PowerMode::kHighAccuracy),
                  .durable = durable};
  const auto complete = std::make_shared<const Details>(details);
  Profile profile{owner, settings, lifetime_of(settings), complete, complete};
  if (!owner.process && !durable && !settings->ttl && profile.lifetime == Millis{})
    profile.lifetime = kClientLifetime;
  if (settings->privacy && !settings->privacy->hidden.empty()) {
    for (const std::string& glob : settings->privacy->hidden)
      std::erase_if(details.attributes,
                    [&](const auto& attribute) { return glob_match(glob, attribute.first); });
    profile.public_details = std::make_shared<const Details>(std::move(details));
  }
  return profile;
}

std::size_t estimated_memory(const Settings& settings, std::size_t encoded_bytes) {
  constexpr std::size_t kPerProfile = 800;
  constexpr std::size_t kPerAttribute = 300;
  return kPerProfile + 4 * encoded_bytes +
         (settings.attributes ? kPerAttribute * settings.attributes->size() : 0);
}

}  // namespace

Result<ProfilePtr> ProfilePool::intern(const Owner& owner, SettingsPtr settings) {
  if (!settings) settings = std::make_shared<const Settings>();
  std::pair key(owner, encode(*settings));
  if (const auto known = profiles_.find(key); known != profiles_.end()) return known->second.lock();
  if (const Status valid = check_settings(*settings); !valid) return std::unexpected(valid.error());
  const std::size_t bytes = estimated_memory(*settings, key.second.size());
  if (bytes_ + bytes > limits::kProfileBytes)
    return failed(Code::kOverloaded,
                  "the attributes of this swarm's entities have reached their memory limit; remove "
                  "entities or attributes");
  bytes_ += bytes;
  const auto entry = profiles_.try_emplace(std::move(key)).first;
  ProfilePtr profile(new Profile(make_profile(owner, settings)),
                     [this, entry, bytes](const Profile* unused) {
                       delete unused;
                       bytes_ -= bytes;
                       profiles_.erase(entry);
                     });
  entry->second = profile;
  return profile;
}

}  // namespace waggle::presence
