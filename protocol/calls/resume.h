#pragma once

// An agent whose application outlives it has no data directory. The application keeps the state
// that the next agent needs, as opaque bytes by kind and name. See protocol/sessions/resumption.h.

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/call.h"

namespace waggle {

struct ResumeEntry {
  enum class Kind : std::uint8_t {
    kOffer,           // by key: a standing offer's id and base, for OfferCommand::resume
    kUnreadOffer,     // by key: the last offer, if the application has not read the key since
    kReport,          // by key: the base of a handler's report
    kEntitySettings,  // by SPACE/ENTITY
    kEntity,          // by SPACE/ENTITY: its position and prediction
  };
  Kind kind = Kind::kOffer;
  std::vector<std::string> names;
  std::string state;  // empty: the application forgets these names
};
// Precedes the other deliveries of its step. It also answers a ResumeCommand, without entries.
struct ResumeChanged {
  static constexpr DeliveryKind kKind{32};
  RequestId request;
  std::uint64_t number = 0;
  std::vector<ResumeEntry> entries{};
};
struct ResumeCommand {
  static constexpr CommandKind kKind{20};
  RequestId request{};
  std::vector<ResumeEntry> entries{};  // from earlier agents
  bool complete = false;               // everything is restored, so the agent may answer rounds
  std::uint64_t confirmed = 0;         // the application has each ResumeChanged up to this number
};

}  // namespace waggle
