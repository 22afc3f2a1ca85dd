#include "ops/queries/profiles.h"

#include <utility>

#include "ops/queries/records.h"
#include "protocol/mail_keys.h"

namespace waggle::cli {

Result<std::map<AgentId, Profile>> list_profiles(RequestClient& client,
                                                 const ClientOptions& options) {
  std::map<AgentId, Profile> profiles;
  // For an older coordinator these are ordinary keys.
  if ((client.welcome().features & kFeatureTeams) == 0) return profiles;
  const Status read =
      each_record(client, std::string(kProfileKeys) + '*', options, [&](const Change& change) {
        if (std::optional<Profile> profile = profile_of(change.record.get()))
          profiles.emplace(address_of(change.key).agent, *std::move(profile));
      });
  if (!read && read.error().code != Code::kDenied) return std::unexpected(read.error());
  return profiles;
}

Json profile_json(const Profile& profile) {
  return Json::object(
      {{"role", profile.role},
       {"capabilities", Json::Array(profile.capabilities.begin(), profile.capabilities.end())},
       {"status", profile.status}});
}

}  // namespace waggle::cli
