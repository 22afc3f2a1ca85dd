#pragma once

// The descriptions of all replies and events, in this notation:
//
//   Name: What the object is
//     @reply settled put delete   the reply to these operations, in the JSON-lines event "settled";
//                                 "*" is an event with the operation's name
//     @event agent claim_lost     an event of the stream "agent", "member" or "changes"
//     @base                       it is used only with "..."
//     ...Other                    the fields of a shape above; "...Other?" makes them optional
//     field type: What it holds   replaces an earlier field of that name
//     field? type: ...            optional
//     field@client type: ...      always from a client, but not from an agent; also "@agent"
//   Name = type: A name for a type
//
// A type is string, integer, number, boolean, null, any, a 'word', a Name, a list T[], an object
// {T} with any names, or a union T|U. A line indented by four spaces continues the previous one.
//
// tests/cli/operations_test.py checks real replies against these descriptions.

#include <string_view>

namespace waggle::cli::replies {

// In the order in which they are read.
[[nodiscard]] std::string_view key_descriptions();
[[nodiscard]] std::string_view coordination_descriptions();
[[nodiscard]] std::string_view message_descriptions();
[[nodiscard]] std::string_view spatial_descriptions();
[[nodiscard]] std::string_view inspection_descriptions();
[[nodiscard]] std::string_view session_descriptions();
[[nodiscard]] std::string_view http_descriptions();

}  // namespace waggle::cli::replies
