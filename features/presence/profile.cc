#include "features/presence/profile.h"

#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "features/presence/checks.h"
#include "features/presence/codec.h"
#include "features/presence/limits.h"
#include "features/presence/privacy.h"
#include "features/presence/timetable.h"

namespace waggle::presence {
namespace {

// Without it, entities that commands leave behind would accumulate.
constexpr Millis kClientLifetime{300'000};

const char* default_type(const Settings& settings) {
  if (settings.timetable && repeats(*settings.timetable)) return "recurring";
  if (settings.timetable && end_of(*settings.timetable) != kNever) return "temporary";
  return settings.durable.value_or(false) ? "static" : "mobile";
}

Result<const Anonymizer*> find_anonymizer(const Settings& settings, const Catalog& catalog) {
  if (!settings.privacy || settings.privacy->anonymizer.empty()) return nullptr;
  const std::string& name = settings.privacy->anonymizer;
  if (const Anonymizer* found = catalog.anonymizer ? catalog.anonymizer(name) : nullptr)
    return found;
  return failed(Code::kRejected,
                fmt::format("this coordinator has no anonymizer '{}'; only a coordinator embedded "
                            "in C++ can register one, in SynchronizerConfig::anonymizers",
                            name));
}

Status find_roles(Profile& profile, const Catalog& catalog) {
  for (const ContextRule& rule : profile.rules()) {
    Profile::Roles& roles = profile.rule_roles.emplace_back();
    for (const std::string& name : rule.roles)
      if (roles.emplace_back(catalog.role ? catalog.role(name) : nullptr) == nullptr)
        return failed(Code::kRejected,
                      fmt::format("rule {}: the coordinator has no role '{}'; define it in a "
                                  "[[role]] section of its configuration",
                                  profile.rule_roles.size(), name));
  }
  return {};
}

Result<Profile> make_profile(const Owner& owner, const SettingsPtr& settings,
                             const Catalog& catalog) {
  const Result<const Anonymizer*> anonymizer = find_anonymizer(*settings, catalog);
  if (!anonymizer) return std::unexpected(anonymizer.error());
  const bool durable = is_durable(settings);
  Details details{.owner = owner.agent.value(),
                  .type = settings->type.value_or(default_type(*settings)),
                  .status = settings->status.value_or("active"),
                  .confidence = settings->confidence.value_or(1),
                  .attributes = settings->attributes.value_or(Attributes{}),
                  .broadcast_radius = settings->broadcast_radius.value_or(0),
                  .accuracy = settings->privacy ? accuracy_of(*settings->privacy) : 0,
                  .power_mode = settings->power_mode.value_or(PowerMode::kHighAccuracy),
                  .durable = durable,
                  .max_propagation = settings->max_propagation.value_or(0)};
  if (*anonymizer != nullptr) details.accuracy += (*anonymizer)->accuracy;
  const auto complete = std::make_shared<const Details>(details);
  Profile profile{owner, settings, lifetime_of(settings), complete, complete, {}, *anonymizer};
  if (const Status found = find_roles(profile, catalog); !found)
    return std::unexpected(found.error());
  const bool scheduled = settings->timetable && !settings->timetable->empty();
  if (!owner.process && !durable && !scheduled && !settings->ttl && profile.lifetime == Millis{})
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
  constexpr std::size_t kPerRule = 400;
  return kPerProfile + 4 * encoded_bytes +
         (settings.privacy ? kPerRule * settings.privacy->rules.size() : 0) +
         (settings.attributes ? kPerAttribute * settings.attributes->size() : 0);
}

}  // namespace

Result<ProfilePtr> ProfilePool::intern(const Owner& owner, SettingsPtr settings) {
  if (!settings) settings = std::make_shared<const Settings>();
  std::pair key(owner, encode(*settings));
  if (const auto known = profiles_.find(key); known != profiles_.end()) return known->second.lock();
  if (const Status valid = check_complete_settings(*settings); !valid)
    return std::unexpected(valid.error());
  Result<Profile> made = make_profile(owner, settings, catalog_);
  if (!made) return std::unexpected(made.error());
  const std::size_t bytes = estimated_memory(*settings, key.second.size());
  if (bytes_ + bytes > limits::kProfileBytes)
    return failed(Code::kOverloaded,
                  "the attributes of this swarm's entities have reached their memory limit; remove "
                  "entities or attributes");
  bytes_ += bytes;
  const auto entry = profiles_.try_emplace(std::move(key)).first;
  ProfilePtr profile(new Profile(*std::move(made)), [this, entry, bytes](const Profile* unused) {
    delete unused;
    bytes_ -= bytes;
    profiles_.erase(entry);
  });
  entry->second = profile;
  return profile;
}

}  // namespace waggle::presence
