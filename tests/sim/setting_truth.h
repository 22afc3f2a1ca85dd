#pragma once

// The settings of groups and the added schedules of a history, commit by commit. No task starts
// during a pause or beyond a rate, and a schedule adds each due time once, in its rhythm, and only
// while it exists and is not paused.
//
// It reads the records by itself, without the coordinator's parsers for them.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "base/json/json_document.h"
#include "features/tasks/task.h"
#include "protocol/values/record.h"
#include "tests/sim/story.h"

namespace waggle::sim {

class SettingTruth {
 public:
  using Found = std::function<void(CheckerName checker, std::string text)>;
  using Tasks = std::map<std::string, Task>;  // before the commit

  // Of the key of a group or a schedule.
  void take(const Key& key, const Record& record);
  void take_added(const Task& task, const Tasks& tasks, const Found& found);
  // Call these two only if the wall clock keeps true time.
  void take_start(const Task& task, std::int64_t wall_millis, const Tasks& tasks,
                  const Found& found);
  void take_throttled(const Task& task, std::int64_t until_wall_millis, const Found& found) const;
  // 0 if the group's record has no such field.
  [[nodiscard]] std::int64_t number(const std::string& group, const char* name) const;

 private:
  [[nodiscard]] const Json* field(const Key& key, const char* name) const;
  [[nodiscard]] bool is_paused(const Key& key) const;

  std::map<Key, Json> records_;
  std::map<Key, std::int64_t> last_due_;
  std::map<Key, std::int64_t> changed_at_;  // when each schedule got its settings
  std::map<std::pair<std::string, std::int64_t>, std::vector<std::int64_t>> starts_;  // by window
};

}  // namespace waggle::sim
