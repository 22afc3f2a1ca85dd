#pragma once

// A typed parameter of an operation. One declaration gives its validation, its JSON schema and its
// command-line syntax.

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "base/status.h"

namespace waggle::cli {

enum class ParameterType : std::uint8_t {
  kString,
  kStrings,  // CLI: repeatable, and split at commas if the placeholder ends in ",..."
  kKey,
  kKeys,
  kFlag,  // CLI: a flag named --no-* sets it to false
  kInteger,
  kNatural,
  kPositive,
  kNumber,
  kAmount,     // a whole or decimal number that a counter can hold exactly
  kDuration,   // a string such as "10s"
  kTime,       // an RFC 3339 timestamp, or Unix milliseconds
  kCursor,     // a revision, or the string EPOCH@REVISION
  kValue,      // any JSON value; CLI: the argument's bytes, as a string
  kJson,       // any JSON value; CLI: JSON if the argument parses, otherwise a string
  kDocument,   // an object; CLI: the name of a file that holds it
  kElements,   // strings, objects, or {"base64":...} for binary data
  kFieldPath,  // a field name, or a list of names for nested maps
  kStringMap,  // CLI: repeated NAME=TEXT
  kNumberMap,  // CLI: repeated NAME=NUMBER
  kWrites,     // a list of objects; CLI: repeated KEY=VALUE
  kNames,      // like kStrings, but a single string is accepted too
  kNumbers,    // CLI: separated by commas
  kScalarMap,  // of strings, numbers and booleans; CLI: repeated NAME=VALUE
};

struct Parameter {
  // Out of line, because the tables construct and copy hundreds of these.
  Parameter(std::string_view json_name, ParameterType value_type, std::string_view cli_syntax,
            std::string_view help_text);
  Parameter(const Parameter& other);
  Parameter(Parameter&& other) noexcept;
  Parameter& operator=(const Parameter& other);
  Parameter& operator=(Parameter&& other) noexcept;
  ~Parameter();

  std::string_view name;
  ParameterType type;
  // "KEY" (positional), "--all" or "--ttl TIME". Empty if the command line does not offer it.
  std::string_view syntax;
  std::string_view help;
  bool is_required = false;
  bool is_required_on_cli = false;
  bool is_cli_only = false;   // handled by the command; never reaches the operation
  bool allows_empty = false;  // [] for kNames; on the CLI, '' is not an unset shell variable
  bool is_free_text = false;  // CLI: text that only looks like a number, such as 1.10, stays text
  bool names_enclosing_task = false;  // CLI: the default is the task whose command this is
  Json default_value{};
  std::vector<std::string> choices{};

  // These return a modified copy, for use in table rows.
  [[nodiscard]] Parameter required() const;
  [[nodiscard]] Parameter required_on_cli(bool on = true) const;
  [[nodiscard]] Parameter cli_only() const;
  [[nodiscard]] Parameter may_be_empty() const;
  [[nodiscard]] Parameter free_text() const;
  [[nodiscard]] Parameter enclosing() const;
  [[nodiscard]] Parameter defaults_to(Json value) const;
  [[nodiscard]] Parameter one_of(std::vector<std::string> words) const;

  // The syntax without its placeholder: "--ttl".
  [[nodiscard]] std::string_view cli_name() const { return syntax.substr(0, syntax.find(' ')); }
  // The type in words: "a string".
  [[nodiscard]] std::string_view type_text() const;
  // The error says what was expected; the caller adds the parameter's name.
  [[nodiscard]] Status check(const Json& value) const;
  [[nodiscard]] Json schema() const;
};

}  // namespace waggle::cli
