#include "coordinator/tasks/task_groups.h"

#include <algorithm>
#include <cstddef>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "base/json/json_document.h"
#include "base/parse_number.h"
#include "base/shell_word.h"
#include "base/text.h"
#include "coordinator/admission/access_control.h"
#include "features/tasks/limits.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kUnlimitedWindowMillis = 1'000;

std::string starts_row_key(const StartWindows::key_type& window) {
  return fmt::format("{}/{}", window.second, window.first);
}

}  // namespace

Outcome TaskGroups::write(const Session& session, const Key& key, std::string_view written,
                          const Author& author) {
  const std::string group = key.value().substr(kTaskGroupKeys.size());
  end_pauses();
  const GroupSettings before = queue_.settings_of(group);
  Result<GroupSettings> settings = change_group(before, written, step_.now());
  if (const Status named = check_task_group(group); !named)
    settings = std::unexpected(named.error());
  if (!settings)
    return ledger_.refusal(key, Code::kRejected, Reason::kInvalid, settings.error().text);
  // The name may be misspelt.
  const bool resumes = canonical_json(key.value(), written) == kResumeReport;
  const auto with_remark = [&](Outcome outcome) {
    if (resumes && !outcome.changed)
      outcome.text = fmt::format("group '{}' was not paused", printable(group));
    if (!outcome.changed && !member_text(written, "for_ms").empty())
      outcome.text = fmt::format(
          "group '{}' already waits longer; to shorten that, resume it first", printable(group));
    if (!resumes && *settings != GroupSettings() && !queue_.groups().contains(group) &&
        session.rights->allows(Act::kRead, key.value())) {
      const bool paused = settings->is_paused(step_.now());
      outcome.text = fmt::format(
          "group '{}' is {}, but has no open task; if the name is wrong, undo this with `waggle "
          "task {} {}`",
          printable(group), paused ? "paused" : "limited", paused ? "resume" : "limit --clear",
          shell_word(group));
    }
    return outcome;
  };
  if (*settings == before) return with_remark(ledger_.unchanged());
  if (auto refusal = check_settings(group, *settings)) return *std::move(refusal);
  const auto is_counted = [&](Rate rate) {
    return queue_.starts().contains({group, rate.window_millis});
  };
  if (queue_.starts().size() >= limits::kTaskGroups && settings->rates != before.rates &&
      !std::ranges::all_of(settings->rates, is_counted))
    return ledger_.refusal(
        key, Code::kRejected, Reason::kTooMany,
        fmt::format("{} rates have recent starts, which is the limit", limits::kTaskGroups));
  ledger_.commit({set_group(group, *settings, actor_of(session))}, author);
  return with_remark(ledger_.committed());
}

std::optional<Outcome> TaskGroups::check_settings(const std::string& group,
                                                  const GroupSettings& settings) const {
  const Key key = task_group_key(group);
  if (settings == GroupSettings()) return std::nullopt;
  if (queue_.settings().size() >= limits::kTaskGroups && !queue_.settings().contains(group))
    return ledger_.refusal(
        key, Code::kRejected, Reason::kTooMany,
        fmt::format("{} groups are paused or limited, which is the limit", limits::kTaskGroups));
  return std::nullopt;
}

Change TaskGroups::set_group(const std::string& group, const GroupSettings& settings,
                             const AgentId& by) {
  apply_settings(group, settings);
  std::optional<Register> value;
  if (settings != GroupSettings())
    value = {ContentType::kJson, to_json(settings, by, step_.now(), step_.wall_millis())};
  return {task_group_key(group), ledger_.system_record(std::move(value), {})};
}

void TaskGroups::apply_settings(const std::string& group, const GroupSettings& settings) {
  const GroupSettings before = queue_.settings_of(group);
  pause_ends_.erase({before.paused_until, group});
  if (settings.paused_until > Instant{0}) pause_ends_.emplace(settings.paused_until, group);
  queue_.set_settings(group, settings);
}

// The queue opens a group by itself. This only keeps the records from listing pauses that are over.
void TaskGroups::end_pauses() {
  std::vector<std::string> over;
  for (auto at = pause_ends_.begin(); at != pause_ends_.end() && at->first <= step_.now(); ++at)
    over.push_back(at->second);
  ledger_.commit_in_chunks(over, [this](const std::string& group) {
    const GroupSettings before = queue_.settings_of(group);
    return std::optional(
        set_group(group, {before.rates, before.concurrency}, AgentId(kCoordinatorName)));
  });
}

// A task waits alone if it has no group, or if its group's settings cannot be stored.
bool TaskGroups::throttle_group(const std::string& group, std::int64_t millis, const AgentId& by,
                                std::vector<Change>& changes) {
  if (group.empty()) return false;
  GroupSettings settings = queue_.settings_of(group);
  const Instant until = step_.now() + Millis{std::min(millis, limits::kThrottleMillisMax)};
  if (until > settings.paused_until) {
    settings.throttled = !settings.is_paused(step_.now());
    settings.paused_until = until;
    if (check_settings(group, settings)) return false;
    changes.push_back(set_group(group, settings, by));
  }
  return millis <= limits::kThrottleMillisMax;
}

void TaskGroups::count_start(const std::string& group) {
  if (group.empty()) return;
  // The stated rates apply again when the settings are cleared, so they go on counting.
  auto rates = queue_.groups().at(group).rates_in_force();
  for (const auto& [millis, stated] : queue_.groups().at(group).rates) rates.try_emplace(millis);
  // A group's first rate counts the starts before it too, as long as that leaves room for rates.
  if (rates.empty() && queue_.starts().size() < limits::kTaskGroups / 2)
    rates.try_emplace(kUnlimitedWindowMillis);
  for (const auto& [millis, limit] : rates)
    if (const RecentStarts* earlier = starts_for(queue_.starts(), group, millis))
      queue_.starts()[{group, millis}] = *earlier;
  for (const auto& [millis, limit] : rates) {
    auto& window = *queue_.starts().try_emplace({group, millis}).first;
    window.second.add(step_.now(), Millis{millis});
    store_starts(window);
  }
}

void TaskGroups::store_starts(const StartWindows::value_type& window) {
  tables_.put(AuxTable::kTaskStarts, starts_row_key(window.first),
              window.second.encode(step_.now(), step_.wall_millis()));
}

void TaskGroups::forget_old_starts() {
  const bool has_room = queue_.starts().size() < limits::kTaskGroups / 2;
  std::erase_if(queue_.starts(), [&](const auto& window) {
    const auto& [group, millis] = window.first;
    const std::int64_t age = (step_.now() - window.second.last()).count;
    if (age < millis) return false;
    // The latest starts of a group that is in use count for its other rates, also for future ones.
    const auto open = queue_.groups().find(group);
    if ((open != queue_.groups().end() || queue_.settings().contains(group)) &&
        starts_for(queue_.starts(), group, millis) == &window.second) {
      std::int64_t longest = has_room ? limits::kRateWindowMillis : 0;
      for (const Rate rate : queue_.settings_of(group).rates)
        longest = std::max(longest, rate.window_millis);
      if (open != queue_.groups().end() && !open->second.rates.empty())
        longest = std::max(longest, open->second.rates.rbegin()->first);
      if (age < longest) return false;
    }
    tables_.erase(AuxTable::kTaskStarts, starts_row_key(window.first));
    return true;
  });
}

void TaskGroups::restore() {
  tables_.restore_bytes(
      AuxTable::kTaskStarts, [this](const std::string& key, const std::string& row) {
        const std::size_t slash = key.find('/');
        const auto millis = parse_number<std::uint32_t>(key.substr(0, slash));
        const auto starts = RecentStarts::decode(row, step_.now(), step_.wall_millis());
        if (millis && starts) queue_.starts()[{key.substr(slash + 1), *millis}] = *starts;
        return millis && starts;
      });
  for (const Key& key : ledger_.state().keys_after(kTaskGroupKeys, {}, SIZE_MAX))
    if (const Register* record = register_in(ledger_.find(key).get()))
      if (const auto settings = recover_group(record->bytes, step_.now(), step_.wall_millis()))
        apply_settings(key.value().substr(kTaskGroupKeys.size()), *settings);
}

}  // namespace waggle::coord
