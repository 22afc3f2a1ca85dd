#pragma once

// The IANA time zone database. It is compiled in, because the cores read no files and a host may
// not have it.

#include <span>
#include <string_view>

namespace waggle {

struct TimeZoneData {
  struct File {
    std::string_view name;
    std::string_view bytes;  // in the TZif format
  };

  std::string_view version;
  std::span<const File> files;  // sorted by their names in lower case
};

[[nodiscard]] TimeZoneData time_zone_data();

}  // namespace waggle
