#pragma once

// The reserved names of presence. Access rules match entities by their key, and a durable entity is
// stored under it.

#include <string>
#include <string_view>

namespace waggle::presence {

inline constexpr std::string_view kEntityKeys = "~presence/";
// See coordinator/presence/markers.h. No entity has such a key, as a space's name is never empty.
inline constexpr std::string_view kMarkerKeys = "~presence//";
inline constexpr std::string_view kRegionNames = "~region/";

[[nodiscard]] inline bool is_entity_key(std::string_view key) {
  return key.starts_with(kEntityKeys);
}
[[nodiscard]] inline bool is_region_name(std::string_view name) {
  return name.starts_with(kRegionNames);
}

[[nodiscard]] inline std::string entity_key(std::string_view space, std::string_view entity) {
  return std::string(kEntityKeys).append(space).append("/").append(entity);
}

}  // namespace waggle::presence
