#pragma once

#include <string_view>

// The keys of mailboxes and of agents' profiles:
//
//   ~mailbox/AGENT      marks the agent as a known recipient
//   ~mailbox/AGENT/ID   a message that has not been acknowledged
//   ~profile/AGENT      how the agent describes itself
//
// Mail is committed, logged and replicated between coordinators like any key. But it is private:
// no replica, listing or digest includes it.
namespace waggle {

inline constexpr std::string_view kMailKeys = "~mailbox/";
inline constexpr std::string_view kProfileKeys = "~profile/";

[[nodiscard]] inline bool is_mail_key(std::string_view key) {
  return key.starts_with(kMailKeys);
}
[[nodiscard]] inline bool is_profile_key(std::string_view key) {
  return key.starts_with(kProfileKeys);
}
[[nodiscard]] inline bool is_mail_or_profile_key(std::string_view key) {
  return is_mail_key(key) || is_profile_key(key);
}

}  // namespace waggle
