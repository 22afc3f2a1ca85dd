#include <algorithm>
#include <optional>
#include <sstream>

#include "cli/config/setters.h"
#include "gateway/http/auth/origin.h"
#include "gateway/http/transport/url.h"
#include "ops/config/config_value.h"
#include "runtime/io/keys/key_file.h"

namespace waggle::cli {
namespace {

// Reads a list, or a text with commas between the names.
Status set_names(std::vector<std::string>& setting, const RawValue& raw,
                 std::optional<std::string> (*parse)(std::string_view), std::string_view expected) {
  std::vector<std::string> names;
  const auto* numbers = std::get_if<std::vector<std::int64_t>>(&raw.value);  // how [] is read
  if (const auto* list = std::get_if<std::vector<std::string>>(&raw.value)) {
    names = *list;
  } else if (const auto* text = std::get_if<std::string>(&raw.value)) {
    std::istringstream words(*text);
    for (std::string name; std::getline(words, name, ',');) names.push_back(name);
  } else if (numbers == nullptr || !numbers->empty()) {
    return expected_but(expected, raw);
  }
  for (std::string& name : names) {
    const std::optional<std::string> parsed = parse(trimmed_text(name));
    if (!parsed) return expected_but(expected, raw);
    name = *parsed;
  }
  setting = names;
  return {};
}

}  // namespace

Status set_http_listen(Config& config, const RawValue& raw) {
  const auto text = as_text(raw, "an address such as \"127.0.0.1:4680\"");
  if (text && !text->empty())
    if (const auto address = gateway::http::parse_listen_address(*text); !address)
      return std::unexpected(address.error());
  return store(text, config.http.listen);
}

Status set_http_allowed_hosts(Config& config, const RawValue& raw) {
  const auto parse_host = [](std::string_view text) -> std::optional<std::string> {
    const auto authority = gateway::http::parse_authority(text);
    if (!authority || authority->port) return std::nullopt;
    return authority->host;
  };
  return set_names(config.http.allowed_hosts, raw, parse_host,
                   "host names without ports, such as \"waggle.example\"");
}

Status set_http_allowed_origins(Config& config, const RawValue& raw) {
  return set_names(config.http.allowed_origins, raw, gateway::http::parse_origin,
                   "origins without paths or wildcards, such as \"https://app.example:8443\"");
}

Status set_accept_relays(Config& config, const RawValue& raw) {
  const auto parse_name = [](std::string_view text) {
    return check_agent_id(text) && !text.contains('*') ? std::optional(std::string(text))
                                                       : std::nullopt;
  };
  return set_names(config.accept_relays, raw, parse_name,
                   "names of relays without wildcards, such as \"relay\"");
}

Status set_allowed_users(Config& config, const RawValue& raw) {
  const auto parse_user = [](std::string_view text) {
    return text.empty() ? std::nullopt : std::optional(std::string(text));
  };
  return set_names(config.allowed_users, raw, parse_user, R"(users such as "ada" or "1001")");
}

Status set_log_level(Config& config, const RawValue& raw) {
  const std::vector<std::string> names(kLogLevelNames.begin(), kLogLevelNames.end());
  std::string name;
  Status valid = as_choice(raw, names, name);
  if (valid)
    config.log.level = static_cast<LogLevel>(std::ranges::find(names, name) - names.begin());
  return valid;
}

}  // namespace waggle::cli
