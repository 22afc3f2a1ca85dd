#include "coordinator/schedules/schedule_service.h"

#include <algorithm>
#include <memory>
#include <ranges>
#include <variant>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/bytes.h"
#include "base/json/document_fields.h"
#include "base/limits.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "coordinator/rounds/round_request.h"
#include "coordinator/schedules/schedule_document.h"
#include "features/tasks/limits.h"
#include "features/time_zones/time_zone.h"

namespace waggle {

static void layout(Fields& fields, StoredSchedule& progress) {
  fields.signed_number(progress.period_start_wall_millis);
  fields.signed_number(progress.served_local_millis);
  fields.signed_number(progress.last_wall_millis);
  fields.number(progress.runs);
  fields.number(progress.served_request);
  for (std::string* text : {&progress.rhythm, &progress.last_outcome, &progress.last_text})
    fields.string(*text);
  if (fields.has_more()) fields.flags({&progress.partly_decided});
}

}  // namespace waggle

namespace waggle::coord {
namespace {

// The list of a swarm's schedules must fit in one frame.
constexpr std::size_t kScheduleKeysBytes = 1'024;

Result<Schedule> read_added_schedule(const std::string& name, const SwarmId& swarm,
                                     const Json* document) {
  if (document == nullptr || document->object() == nullptr)
    return failed(Code::kRejected, R"(schedule: "schedule" must be an object)");
  const Result<Schedule> read = read_schedule_document(name, swarm, *document->object());
  return read ? check_schedule(*read) : read;
}

// Adds a remark such as "still open: 'a', 'b', 'c' and 2 more".
void name_tasks(std::string& text, std::string_view label, const std::vector<std::string>& ids) {
  constexpr std::size_t kNamed = 3;
  if (ids.empty()) return;
  text += fmt::format("{}{}: '{}'", text.empty() ? "" : "; ", label,
                      fmt::join(ids | std::views::take(kNamed), "', '"));
  if (ids.size() > kNamed) text += fmt::format(" and {} more", ids.size() - kNamed);
}

}  // namespace

const Schedule* ScheduleService::find_configured(const std::string& name) const {
  const std::vector<Schedule>& all = step_.options().schedules;
  const auto found = std::ranges::find(all, name, &Schedule::name);
  return found != all.end() && found->swarm == ledger_.id() ? &*found : nullptr;
}

const Schedule* ScheduleService::find(const std::string& name) const {
  if (const Schedule* configured = find_configured(name)) return configured;
  return records_.contains(name) ? records_.at(name).schedule.get() : nullptr;
}

const Task* ScheduleService::open_task(const std::string& name) const {
  const std::vector<std::string> ids = open_tasks(name, 1);
  return ids.empty() ? nullptr : &tasks_.active().at(ids.front());
}

std::vector<std::string> ScheduleService::open_tasks(const std::string& name,
                                                     std::size_t most) const {
  std::vector<std::string> ids;
  // The ids of one schedule have one length, which tells "a" from "a-b".
  const std::size_t length = requested_task_id(name, {}).size();
  const std::string prefix = name + '-';
  const auto& active = tasks_.active();
  // A descendant's id begins with the name, though a hash may have replaced the dash after it.
  for (auto at = active.lower_bound(name);
       at != active.end() && at->first.starts_with(name) && ids.size() < most; ++at) {
    const auto is_scheduled = [&](const auto& one) {
      return one.id.size() == length && one.id.starts_with(prefix) &&
             one.by.value() == kCoordinatorName;
    };
    if (tasks_.trees().is_or_descends_from(at->second, is_scheduled) &&
        tasks_.can_progress(at->first))
      ids.push_back(at->first);
  }
  return ids;
}

std::pair<std::string_view, std::string> ScheduleService::add_task(const Schedule& schedule,
                                                                   const std::string& id) {
  if (const Task* open = schedule.overlap ? nullptr : open_task(schedule.name))
    return {kTaskSkipped, fmt::format("task '{}' is still open", open->id)};
  if (const Capacity& capacity = ledger_.capacity(); capacity.is_short())
    return {kTaskRefused, capacity.full_text()};
  const Outcome outcome = task_writes_.add_scheduled(read_task(id, schedule.task).value());
  if (outcome.code == Code::kCommitted) return {kTaskAdded, fmt::format("task '{}'", id)};
  if (outcome.code != Code::kConflict) return {kTaskRefused, outcome.text};
  return {kTaskSkipped, fmt::format("task '{}' already exists", id)};
}

Outcome ScheduleService::apply(const Session& session, const Mutation& mutation,
                               const Author& author) {
  const Entry& entry = mutation.entries.front();
  const std::string name = entry.key.value().substr(kScheduleKeys.size());
  const ScheduleRecord before = records_.contains(name) ? records_.at(name) : ScheduleRecord();
  ScheduleRecord record = before;
  if (const Status changed = change(name, entry.op, record); !changed)
    return ledger_.refusal(
        entry.key, changed.error().code,
        changed.error().code == Code::kRejected ? Reason::kInvalid : Reason::kNone,
        changed.error().text);
  if (record.schedule == before.schedule && record.paused == before.paused &&
      record.request == before.request)
    return ledger_.unchanged();
  const bool removes = std::holds_alternative<DeleteOp>(entry.op);
  const bool changes = before.schedule && record.schedule && record.schedule != before.schedule;
  std::string remark = changes ? "changed the schedule" : "";
  if (!removes && record.schedule != before.schedule && record.paused)
    remark += changes ? ", which is still paused" : "the schedule is still paused";
  if (changes) name_tasks(remark, "open tasks that keep the earlier settings", open_tasks(name));
  if (removes && find_configured(name) == nullptr) {
    name_tasks(remark, "cancelled its waiting tasks",
               task_writes_.cancel_scheduled(open_tasks(name), actor_of(session)));
    name_tasks(remark, "still open", open_tasks(name));
  }
  std::optional<Register> value;
  if (record.schedule || record.paused || record.request) {
    Json stored = Json::object({{"at", step_.wall_millis()},
                                {"by", actor_of(session).value()},
                                {"state", record.paused ? "paused" : "active"}});
    if (record.schedule) stored.set("schedule", schedule_document(*record.schedule));
    if (record.request) stored.set("request", record.request.value());
    value = {ContentType::kJson, stored.canonical()};
    records_[name] = record;
  } else {
    records_.erase(name);
    tables_.erase(AuxTable::kSchedules, name);
  }
  ledger_.commit({{entry.key, ledger_.system_record(std::move(value), {})}}, author);
  step_.changed_schedules().insert(ledger_.id());
  const char* const action = removes                              ? "removed"
                             : changes                            ? "changed"
                             : record.schedule != before.schedule ? "added"
                             : record.request != before.request   ? "ran"
                             : record.paused                      ? "paused"
                                                                  : "resumed";
  access_.audit_admin(session, "schedule", fmt::format("{} the schedule '{}'", action, name));
  Outcome outcome = ledger_.committed();
  outcome.text = std::move(remark);
  if (record.request && record.request != before.request && !find(name)->task.empty())
    outcome.text = fmt::format("added the task '{}'", requested_task_id(name, record.request));
  return outcome;
}

Status ScheduleService::change(const std::string& name, const Op& op, ScheduleRecord& record) {
  const auto* put = std::get_if<PutOp>(&op);
  const Json written = put != nullptr && put->bytes.size() <= limits::kTaskBytes
                           ? parse_json_document(put->bytes).value_or(Json())
                           : Json();
  const auto is = [&](const char* state) {
    return written.find("state") != nullptr && *written.find("state") == Json(state);
  };
  const bool removes = std::holds_alternative<DeleteOp>(op);
  if (is("added")) return define(name, written.find("schedule"), record);
  if (!removes && !is("paused") && !is("resumed") && !is("run"))
    return failed(
        Code::kRejected,
        fmt::format("expected a change of a schedule, of at most {} bytes; use `waggle schedule`",
                    limits::kTaskBytes));
  // The record of a schedule that has left the configuration can still be removed.
  const Schedule* const schedule = find(name);
  if (schedule == nullptr && !(removes && records_.contains(name)))
    return failed(Code::kRejected, fmt::format("there is no schedule '{}' in swarm '{}'",
                                               printable(name, 64), ledger_.id().value()));
  if (is("run")) return request_run(*schedule, record);
  if (removes && schedule != nullptr && !record.schedule)
    return failed(
        Code::kRejected,
        fmt::format(
            "schedule '{}' is in the coordinator's configuration; remove it there, or pause it",
            printable(name)));
  if (Status known = is("resumed") ? check_time_zone(schedule->time_zone) : Status(); !known)
    return known;
  if (!removes)
    record.paused = is("paused");
  else if (find_configured(name) != nullptr)
    record.schedule = nullptr;  // the pause is that of the configured schedule
  else
    record = {};
  return {};
}

Status ScheduleService::define(const std::string& name, const Json* document,
                               ScheduleRecord& record) const {
  Result<Schedule> schedule = read_added_schedule(name, ledger_.id(), document);
  if (!schedule) return to_status(schedule);
  if (Status known = check_time_zone(schedule->time_zone); !known) return known;
  if (find_configured(name) != nullptr)
    return failed(
        Code::kConflict,
        fmt::format("schedule '{}' is in the coordinator's configuration; choose another name",
                    printable(name)));
  if (record.schedule &&
      schedule_document(*record.schedule).canonical() == schedule_document(*schedule).canonical())
    return {};
  SyncRequest request;
  request.keys = schedule->keys;
  if (Status valid = request.keys.empty() ? Status() : check_round_keys(step_, request); !valid)
    return valid;
  std::size_t bytes = 0;
  for (const Key& key : request.keys) bytes += key.value().size();
  if (bytes > kScheduleKeysBytes)
    return failed(Code::kRejected,
                  fmt::format("a schedule's keys may have {} bytes together; use a glob",
                              kScheduleKeysBytes));
  const auto is_added = [](const auto& one) { return one.second.schedule != nullptr; };
  if (!record.schedule &&
      std::cmp_greater_equal(
          std::ranges::count_if(records_, is_added) +
              std::ranges::count(step_.options().schedules, ledger_.id(), &Schedule::swarm),
          limits::kSchedules))
    return failed(Code::kRejected, fmt::format("this swarm has {} schedules, which is the limit",
                                               limits::kSchedules));
  // A request that a configured schedule left behind was not for this one.
  if (!record.schedule) record.request = {};
  record.schedule = std::make_shared<const Schedule>(*std::move(schedule));
  return {};
}

// A task is added at once, so that its caller learns the result. Requests for a round that has not
// started yet share it.
Status ScheduleService::request_run(const Schedule& schedule, ScheduleRecord& record) {
  record.request = ledger_.head().next();
  if (schedule.task.empty()) return {};
  const auto [outcome, text] = add_task(schedule, requested_task_id(schedule.name, record.request));
  if (outcome == kTaskAdded) return {};
  return failed(outcome == kTaskSkipped ? Code::kConflict : Code::kRejected,
                "the schedule did not run: " + text);
}

void ScheduleService::store_progress(const StoredSchedule& progress) {
  tables_.put(AuxTable::kSchedules, progress.name, encode_fields(progress));
  tables_.hasten();
}

void ScheduleService::restore() {
  for (const Key& key : ledger_.state().keys_after(kScheduleKeys, {}, SIZE_MAX)) {
    const Register* const stored = register_in(ledger_.find(key).get());
    if (stored == nullptr) continue;
    const std::string name = key.value().substr(kScheduleKeys.size());
    ScheduleRecord& record = records_[name];
    record.paused = member_text(stored->bytes, "state") == R"("paused")";
    record.request =
        Revision(parse_number<std::uint64_t>(member_text(stored->bytes, "request")).value_or(0));
    if (const Result<Json> document = parse_json(member_text(stored->bytes, "schedule"))) {
      if (Result<Schedule> schedule = read_added_schedule(name, ledger_.id(), &*document))
        record.schedule = std::make_shared<const Schedule>(*std::move(schedule));
      else
        step_.deliver(Alarm{"a stored schedule cannot run: " + schedule.error().text});
    }
  }
  const auto take = [this](const std::string& name, StoredSchedule row) {
    row.name = name;
    row.swarm = ledger_.id();
    // Release 0.6.0 could store an arbitrary due time. A real one is not later than the clock has
    // ever been, even if that was set back since.
    const auto latest = static_cast<std::int64_t>(step_.clock().last().millis());
    if (row.period_start_wall_millis >
        std::max({latest, row.last_wall_millis, step_.wall_millis()}) + kHarmlessSetbackMillis) {
      row.period_start_wall_millis = row.last_wall_millis;
      row.served_local_millis = 0;
    }
    if (records_.contains(name))
      records_.at(name).progress = std::move(row);
    else
      tables_.erase(AuxTable::kSchedules, name);
    return true;
  };
  tables_.restore<StoredSchedule>(AuxTable::kSchedules, take);
  if (!records_.empty()) step_.changed_schedules().insert(ledger_.id());
}

void ScheduleService::on_clear() {
  records_.clear();
  step_.changed_schedules().insert(ledger_.id());
}

}  // namespace waggle::coord
