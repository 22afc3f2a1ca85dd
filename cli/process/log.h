#pragma once

// The levels and formats of messages on standard error.

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace waggle::cli {

enum class LogLevel : std::uint8_t { kDebug, kInfo, kWarning, kError };
inline constexpr std::array<std::string_view, 4> kLogLevelNames = {"debug", "info", "warning",
                                                                   "error"};

struct LogSettings {
  LogLevel level = LogLevel::kInfo;
  bool json = false;
};

// REQUIRES: no other thread is running.
void configure_log(const LogSettings& settings);
[[nodiscard]] const LogSettings& log_settings();
// One line in the configured format, with its line break.
[[nodiscard]] std::string format_log_line(LogLevel level, std::string_view text);

void log_debug(std::string_view text);
// At the level kInfo: "waggle: TEXT" on standard error.
void say(std::string_view text);
void log_warning(std::string_view text);
void log_error(std::string_view text);

}  // namespace waggle::cli
