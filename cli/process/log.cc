#include "cli/process/log.h"

#include <fmt/format.h>

#include "cli/process/output.h"
#include "ops/input/durations.h"
#include "runtime/io/system_clock.h"

namespace waggle::cli {
namespace {

LogSettings active_log_settings;

void log_at(LogLevel level, std::string_view text) {
  if (level >= active_log_settings.level) write_message(format_log_line(level, text));
}

}  // namespace

void configure_log(const LogSettings& settings) {
  active_log_settings = settings;
}

const LogSettings& log_settings() {
  return active_log_settings;
}

std::string format_log_line(LogLevel level, std::string_view text) {
  if (!active_log_settings.json)
    return fmt::format("waggle: {}{}\n", level == LogLevel::kWarning ? "WARNING: " : "",
                       printable(text));
  const Json line = Json::object({{"time", wall_text(SystemClock().now().wall_millis)},
                                  {"level", kLogLevelNames[static_cast<std::size_t>(level)]},
                                  {"message", text}});
  return line.dump() + '\n';
}

void log_debug(std::string_view text) {
  log_at(LogLevel::kDebug, text);
}
void say(std::string_view text) {
  log_at(LogLevel::kInfo, text);
}
void log_warning(std::string_view text) {
  log_at(LogLevel::kWarning, text);
}
void log_error(std::string_view text) {
  log_at(LogLevel::kError, text);
}

}  // namespace waggle::cli
