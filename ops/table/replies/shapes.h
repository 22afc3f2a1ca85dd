#pragma once

// The named shapes of replies and events, parsed from ops/table/replies/descriptions.h.

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "ops/operation.h"

namespace waggle::cli::replies {

enum class Source : std::uint8_t { kAny, kClient, kAgent };

struct Field {
  std::string name;
  std::string type;
  std::string description;
  bool is_optional = false;
  Source source = Source::kAny;  // who gives the field
};

struct Shape {
  std::string name;
  std::string description;
  std::string alias{};   // the type that the name stands for; empty for an object
  bool is_base = false;  // only lends its fields to other shapes
  std::vector<Field> fields{};
  // The operations that reply with it, each with the union of the events that can carry it.
  std::map<std::string, std::string, std::less<>> operations{};
  std::string stream{};  // set if it is the shape of `events`
  std::vector<std::string> events{};
};

[[nodiscard]] const std::vector<Shape>& shapes();
// These return null if there is no such shape.
[[nodiscard]] const Shape* find_shape(std::string_view name);
[[nodiscard]] const Shape* find_reply(const Operation& operation);
// The JSON-lines events that can carry an operation's reply.
[[nodiscard]] std::vector<std::string> reply_events(const Operation& operation);

// The alternatives of a union, or else the type itself.
[[nodiscard]] std::vector<std::string> alternatives(std::string_view type);

}  // namespace waggle::cli::replies
