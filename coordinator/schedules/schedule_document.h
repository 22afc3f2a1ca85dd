#pragma once

// Checks schedules, and reads them from JSON. All errors are kRejected.

#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"
#include "protocol/rounds/schedule.h"

namespace waggle {

inline constexpr std::int64_t kShortestScheduleMillis = 10;

// Returns the schedule in its normal form. Only the coordinator can tell if it has the time zone.
[[nodiscard]] Result<Schedule> check_schedule(Schedule schedule);
// Checks a configured schedule, and appends it.
[[nodiscard]] Status add_schedule(Schedule schedule, std::vector<Schedule>& schedules);
// The fields are those of the configuration except `name` and `swarm`, with `every` in
// milliseconds.
[[nodiscard]] Result<Schedule> read_schedule_document(std::string_view name, const SwarmId& swarm,
                                                      const Json::Object& document);
// The inverse. Equal schedules in their normal form have equal documents.
[[nodiscard]] Json schedule_document(const Schedule& schedule);
// What is put on a schedule's key; see ScheduleService. Only "added" has a document.
[[nodiscard]] std::string schedule_report(const char* state, const Json& document = {});
[[nodiscard]] Key schedule_key(std::string_view name);

}  // namespace waggle
