#include "cli/config/config_schedule.h"

#include "base/limits.h"
#include "cli/config/config_value.h"

namespace waggle::cli {
namespace {

Status set_schedule_keys(Schedule& schedule, const RawValue& raw) {
  if (const auto* one = std::get_if<std::string>(&raw.value)) {
    schedule.keys = {Key(*one)};
  } else if (const auto* list = std::get_if<std::vector<std::string>>(&raw.value)) {
    schedule.keys = std::vector<Key>(list->begin(), list->end());
  } else {
    return expected_but("a list of keys or globs", raw);
  }
  return {};
}

const SectionSetting<Schedule> kScheduleSettings[] = {
    {"name", "\"metrics\"", "Name shown by `waggle schedule ls`. Required.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_text(raw, "a name"), schedule.name);
     }},
    {"swarm", "\"default\"", "Swarm to synchronize.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_text(raw, "a swarm name"), schedule.swarm);
     }},
    {"keys", "[\"*\"]", "Keys or globs to synchronize.", set_schedule_keys},
    {"every", "\"1m\"", "Interval between the starts of two rounds. Required.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_duration(raw, 1, 366 * 24 * kConfigHour), schedule.every_millis);
     }},
    {"priority", "\"normal\"",
     "Queue order and timeout of each round: \"normal\" (5s), \"high\" (10s) or \"critical\" "
     "(30s).",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_priority(raw), schedule.priority);
     }},
    {"min_offers", "0",
     "Number of members that must offer within the timeout. Otherwise the run commits nothing.",
     [](Schedule& schedule, const RawValue& raw) {
       return store(as_whole(raw, 0, limits::kSessions), schedule.min_offers);
     }},
};

}  // namespace

std::span<const SectionSetting<Schedule>> schedule_settings() {
  return kScheduleSettings;
}

}  // namespace waggle::cli
