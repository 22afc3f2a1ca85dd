#pragma once

// What an application asks of its agent (Command), and what a core tells it (Delivery). The
// alternatives of each feature are in protocol/calls/.

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "base/open_variant.h"
#include "base/status.h"

namespace waggle {

struct CommandFamily {
  static constexpr std::size_t kBytes = 320;
};
using Command = OpenVariant<CommandFamily>;
using CommandKind = VariantKind<CommandFamily>;
extern template class OpenVariant<CommandFamily>;

struct DeliveryFamily {
  static constexpr std::size_t kBytes = 400;
};
using Delivery = OpenVariant<DeliveryFamily>;
using DeliveryKind = VariantKind<DeliveryFamily>;
extern template class OpenVariant<DeliveryFamily>;

struct CommandFailed {
  static constexpr DeliveryKind kKind{3};
  RequestId request;
  Error error;
};
// A problem that an operator should know about and that belongs to no request.
struct Alarm {
  static constexpr DeliveryKind kKind{0};
  std::string text;
};
// For a coordinator's access log: somebody was refused, or did what only some may.
struct AccessNote {
  static constexpr DeliveryKind kKind{1};
  std::int64_t wall_millis = 0;
  bool refused = true;
  std::string agent;  // as proved by its key, else as it called itself; may be empty
  std::string key;    // fingerprint; empty: without keys, or unknown
  std::string from;   // address, where it is known
  std::string swarm;  // may be empty
  std::string what;   // "connect", "hello", "write", ...
  std::string on;     // the key or pattern it was about; may be empty
  std::string why;
};

// True if the command goes through the outbox.
[[nodiscard]] bool is_durable_write(const Command& command);
// 0 if it belongs to no request.
[[nodiscard]] RequestId request_of(const Command& command);
[[nodiscard]] RequestId request_of(const Delivery& delivery);
// Does nothing to a command that gets no answer.
void set_request(Command& command, RequestId request);
struct TaskAttempt;
// Makes a durable write part of the attempt, unless it names one already, and also a wait for
// trees.
void set_attempt(Command& command, const TaskAttempt& attempt);
// Names the caller of a read or a durable write, and ignores other commands.
void set_caller(Command& command, CallerId caller);

}  // namespace waggle
