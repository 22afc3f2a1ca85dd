#pragma once

// How the program's options are declared with CLI11: what options.cc and its parts
// (options_table.cc, options_store.cc) share, the only files that know it.
// Inner header.

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "base/limits.h"
#include "base/parse_number.h"
#include "cli/args/options.h"
#include "cli/commands/commands.h"
#include "ops/input/durations.h"

namespace waggle::cli {

// Prefixed to every value before CLI11 sees it; no real argument can contain it.
inline constexpr char kValueMark = '\0';

struct DeclaredCommand {
  CLI::App* app = nullptr;
  CommandFunction* run = nullptr;
  bool needs_config = true;
  const Operation* operation = nullptr;
  std::vector<std::pair<Parameter, CLI::Option*>> parameters{};
};
using Commands = std::vector<DeclaredCommand>;

// Finds or creates a subcommand.
CLI::App* subcommand(CLI::App& parent, const std::string& name);

// CLI11 clamps a number that is too large and takes 010 for 8, so numbers are read here.
// Checks of one value: empty, or what is wrong with it.
inline std::string natural_text(const std::string& text, std::uint64_t least) {
  const auto number = parse_number<std::uint64_t>(text);
  if (number && *number >= least && *number <= limits::kNumberMax) return {};
  return fmt::format("expected a whole number from {} to {}, got '{}'", least, limits::kNumberMax,
                     text);
}

// Options that are a whole number, from `least` on.
template <typename Out>
CLI::Option* natural(CLI::App& app, const char* name, Out& out, std::uint64_t least,
                     const char* about) {
  return app
      .add_option_function<std::string>(
          name,
          [&out](const std::string& text) { out = parse_number<std::uint64_t>(text).value_or(0); },
          about)
      ->check([least](const std::string& text) { return natural_text(text, least); })
      ->type_name("N");
}

inline CLI::App* command(CLI::App& parent, Commands& commands, CommandFunction* function,
                         const char* name, const char* about) {
  CLI::App* app = subcommand(parent, name)->description(about);
  commands.push_back({app, function});
  return app;
}

template <typename T>
CLI::Option* duration(CLI::App& app, const char* name, T& out, const char* about) {
  return app
      .add_option_function<std::string>(
          name,
          [name, &out](const std::string& text) {
            const auto millis = parse_duration(text);
            if (!millis) throw CLI::ValidationError(name, millis.error().text);
            out = *millis;
          },
          about)
      ->type_name("TIME");
}

inline CLI::Option& store_key(CLI::App& app, CommandLine& line, const char* about) {
  return *app.add_option("--store-key", line.store_key, about)->type_name("FILE");
}

// In options_table.cc: the commands that are declared with Parameters.
void add_top_level_commands(CLI::App& app);
void add_table_commands(CLI::App& app, Commands& commands);
void add_operation_command(CLI::App& app, Commands& commands, const Operation& row);
void add_parameters(DeclaredCommand& command, const std::vector<Parameter>& parameters);
[[nodiscard]] Result<Arguments> collect_arguments(const DeclaredCommand& command);
// Snapshots and stores; options_store.cc.
void add_stores(CLI::App& app, CommandLine& line, Commands& commands);

}  // namespace waggle::cli
