#pragma once

// Finds and parses the configuration file, for the program and the libraries.

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"

namespace waggle::cli {

// A value before its setting has judged it.
struct RawValue {
  std::variant<std::string, std::int64_t, double, bool, std::vector<std::int64_t>,
               std::vector<std::string>, std::monostate>
      value;          // monostate: anything else, a table for one
  std::string found;  // what it is, for a message: "integer 5", "a table"
  bool typed = true;  // false: from the environment, where everything is text
  Json table = {};    // null unless it is a table
};
struct ConfigItem {
  std::string name;
  std::uint32_t line = 0;
  RawValue value;
};
struct ConfigSection {
  std::string name;  // empty: the keys before the first section
  std::uint32_t line = 0;
  bool repeated = false;  // [[name]]
  std::vector<ConfigItem> items;
};
using ConfigDocument = std::vector<ConfigSection>;

// config_file.cc, the only file that knows toml++. Errors: kNotFound, kRejected with file and line.
[[nodiscard]] Result<ConfigDocument> read_config_file(const std::string& path);
// The same of a file's text; `path` is for messages. Errors: kRejected with file and line.
[[nodiscard]] Result<ConfigDocument> parse_config(std::string_view text, const std::string& path);

// WAGGLE_CONFIG, or the default file if it exists, or nothing.
[[nodiscard]] std::string user_config_path();
// $XDG_CONFIG_HOME/waggle/waggle.toml; empty when neither it nor HOME is set.
[[nodiscard]] std::string default_config_path();
// $XDG_DATA_HOME/waggle/coordinator; empty when neither it nor HOME is set.
[[nodiscard]] std::string default_data_directory();
// $XDG_STATE_HOME/waggle; empty when neither it nor HOME is set.
[[nodiscard]] std::string user_state_directory();
// Makes the directories above the default data directory, only for this user to read. Above any
// other `directory` a missing parent may be a disk that isn't mounted: nothing is made.
[[nodiscard]] Status make_default_parents(const std::string& directory);
// A leading "~/" as the home directory.
[[nodiscard]] std::string expand_home(const std::string& path);

}  // namespace waggle::cli
