#include "features/tasks/group_settings.h"

#include <algorithm>
#include <utility>

#include "base/json/document_fields.h"
#include "features/tasks/limits.h"

namespace waggle {
namespace {

Status read_set_limits(const DocumentFields& fields, GroupSettings& settings) {
  std::vector<std::string> texts;
  const auto is_rate = [](std::string_view text) { return to_status(parse_rate(text)); };
  if (Status read = fields.read_names("rates", 1, limits::kRateWindowsPerGroup, is_rate, texts);
      !read)
    return read;
  if (!texts.empty()) settings.rates.clear();
  for (const std::string& text : texts) {
    const Rate rate = parse_rate(text).value();
    if (std::ranges::count(settings.rates, rate.window_millis, &Rate::window_millis) > 0)
      return fields.wrong("rates", "one rate for each length of time", *fields.find("rates"));
    settings.rates.push_back(rate);
  }
  std::ranges::sort(settings.rates, {}, &Rate::window_millis);
  return fields.read_whole("concurrency", 1, limits::kAnyConcurrency, settings.concurrency);
}

}  // namespace

Result<GroupSettings> change_group(GroupSettings settings, std::string_view written, Instant now) {
  const Result<Json::Object> object = document_object("group", written);
  if (!object) return std::unexpected(object.error());
  const DocumentFields fields("group", *object);
  std::string state;
  Status read = fields.read_text("state", 16, state);
  if (state == "limited") {
    bool clear = false;
    read = fields.only({"state", "clear", "rates", "concurrency"});
    if (read) read = fields.read_flag("clear", clear);
    if (clear) settings = {{}, 0, settings.paused_until, settings.throttled};
    if (read) read = read_set_limits(fields, settings);
  } else if (state == "paused") {
    std::int64_t millis = 0;
    read = fields.only({"state", "for_ms"});
    if (read) read = fields.read_whole("for_ms", 1, kLongestWait.count, millis);
    // Only resuming shortens a wait.
    const Instant until = millis > 0 ? now + Millis{millis} : Instant::never();
    settings.throttled = settings.throttled && until < settings.paused_until;
    settings.paused_until = std::max(settings.paused_until, until);
  } else if (state == "resumed") {
    read = fields.only({"state"});
    settings = {std::move(settings.rates), settings.concurrency};
  } else if (read) {
    read = fields.wrong("state", "paused, resumed or limited", json_text(state));
  }
  if (!read) return std::unexpected(std::move(read.error()));
  return settings;
}

std::string to_json(const GroupSettings& settings, const AgentId& by, Instant now,
                    std::int64_t wall_millis) {
  Json record = Json::object({{"at", wall_millis}, {"by", by.value()}, {"state", "open"}});
  if (settings.paused_until > now) {
    record.set("state", settings.throttled ? "throttled" : "paused");
    if (settings.paused_until != Instant::never())
      record.set("until", wall_millis + (settings.paused_until - now).count);
  }
  Json::Array rates;
  for (const Rate rate : settings.rates) rates.emplace_back(to_text(rate));
  if (!rates.empty()) record.set("rates", std::move(rates));
  if (settings.concurrency > 0) record.set("concurrency", std::uint64_t{settings.concurrency});
  return record.canonical();
}

Result<GroupSettings> recover_group(std::string_view stored, Instant now,
                                    std::int64_t wall_millis) {
  constexpr std::int64_t kLatestMillis = std::int64_t{1} << 53;
  const Result<Json::Object> object = document_object("group", stored);
  if (!object) return std::unexpected(object.error());
  const DocumentFields fields("group", *object);
  GroupSettings settings;
  std::string state;
  std::int64_t at = 0;
  std::int64_t until = 0;
  for (const Status& read :
       {fields.read_text("state", 16, state), fields.read_whole("at", 0, kLatestMillis, at),
        fields.read_whole("until", 0, kLatestMillis, until), read_set_limits(fields, settings)})
    if (!read) return std::unexpected(read.error());
  settings.throttled = state == "throttled";
  // A clock that was set back does not lengthen the pause. One that is over still has to be erased.
  const Millis left{std::max<std::int64_t>(until - std::max(at, wall_millis), 1)};
  if (state != "open") settings.paused_until = until > 0 ? now + left : Instant::never();
  return settings;
}

}  // namespace waggle
