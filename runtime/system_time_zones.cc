#include "runtime/system_time_zones.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "base/text.h"
#include "features/time_zones/time_zone.h"
#include "features/time_zones/time_zone_data.h"

namespace waggle {
namespace {

// Empty if the file cannot be read. The largest, tzdata.zi, has about 110 KiB.
std::string read_zone_file(std::string_view name) {
  const char* folder = std::getenv("TZDIR");
  const auto path =
      std::filesystem::path(folder != nullptr && *folder != 0 ? folder : "/usr/share/zoneinfo") /
      name;
  std::error_code error;
  const auto size = std::filesystem::file_size(path, error);
  if (error || size > 1 << 20) return {};
  std::string bytes(size, '\0');
  return std::ifstream(path, std::ios::binary).read(bytes.data(), std::ssize(bytes)) ? bytes : "";
}

std::optional<TimeZone> read_system_zone(std::string_view name) {
  constexpr std::string_view kHeading = "# version 2";
  const std::string index = read_zone_file("tzdata.zi");
  if (!index.starts_with(kHeading)) return std::nullopt;
  const std::string version =
      index.substr(0, index.find_first_of("\r\n")).substr(kHeading.size() - 1);
  if (version < time_zone_data().version) return std::nullopt;
  // Debian 13 has no files for older names. The index lists each as "L TARGET NAME".
  for (std::size_t end = 0;
       (end = index.find(" " + std::string(name) + "\n", end + 1)) != std::string::npos;) {
    const std::size_t start = index.rfind('\n', end) + 1;
    if (index.compare(start, 2, "L ") == 0 && start + 2 < end)
      name = std::string_view(index).substr(start + 2, end - start - 2);
  }
  auto rules = ZoneRules::parse(read_zone_file(name));
  if (!rules) return std::nullopt;
  return TimeZone{*std::move(rules), printable(version, 32)};
}

struct SystemZones {
  Mutex mutex;
  std::map<std::string_view, std::optional<TimeZone>> zones WAGGLE_GUARDED_BY(mutex);
};

const TimeZone* find_system_zone(std::string_view name) {
  // Never destroyed: other threads may outlive the start of the process's exit.
  static SystemZones& cache = *new SystemZones();
  const MutexLock lock(cache.mutex);
  const auto [found, added] = cache.zones.try_emplace(name);  // a built-in name, which lasts
  std::optional<TimeZone>& zone = found->second;
  if (added) zone = read_system_zone(name);
  return zone ? &*zone : nullptr;
}

}  // namespace

void use_system_time_zones() {
  prefer_time_zones(find_system_zone);
}

}  // namespace waggle
