#pragma once

// A row of a table of settings, and how a file or the environment sets it.

#include <cstdlib>
#include <functional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "ops/config/config_value.h"

namespace waggle::cli {

template <typename Target>
struct ConfigSetting {
  const char* section;
  const char* name;
  const char* environment;
  const char* shown;  // its default, as it is written in a file; null: none
  const char* doc;
  std::function<Status(Target&, const RawValue&)> set;
};

template <typename Target>
Status apply_item(const ConfigSetting<Target>& setting, const ConfigItem& item,
                  const std::string& path, Target& target) {
  const Status set = setting.set(target, item.value);
  if (set) return {};
  return failed(Code::kRejected, fmt::format("{}:{}: {}.{}: {}", path, item.line, setting.section,
                                             item.name, set.error().text));
}

// An empty variable counts as absent.
template <typename Target>
Status apply_variables(const std::vector<ConfigSetting<Target>>& settings, Target& target) {
  for (const ConfigSetting<Target>& setting : settings) {
    const char* text = std::getenv(setting.environment);
    if (text == nullptr || *text == '\0') continue;
    const RawValue raw{std::string(text), fmt::format("'{}'", text), false};
    if (const Status set = setting.set(target, raw); !set)
      return failed(Code::kRejected, fmt::format("the environment variable {}: {}",
                                                 setting.environment, set.error().text));
  }
  return {};
}

// Of settings that name a file; "": none.
inline Status set_file(std::string& out, const RawValue& raw, const char* example) {
  const auto text = as_text(raw, fmt::format("a file such as \"{}\"", example));
  if (!text) return std::unexpected(text.error());
  out = expand_home(*text);
  return {};
}

// For a text that `check` must accept.
Status set_text(std::string& out, const RawValue& raw, std::string_view wanted, auto check) {
  const auto text = as_text(raw, wanted);
  if (text)
    if (const auto valid = check(*text); !valid) return std::unexpected(valid.error());
  return store(text, out);
}

inline constexpr std::string_view kEndpointExample = "an endpoint such as \"tcp://127.0.0.1:4600\"";

}  // namespace waggle::cli
