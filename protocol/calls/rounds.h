#pragma once

// Offers, and the rounds that an agent requests or answers.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/call.h"
#include "protocol/messages/rounds.h"

namespace waggle {

struct OfferCommand {
  static constexpr CommandKind kKind{4};
  RequestId request;
  Key key;
  std::optional<Register> value;  // empty: withdraw the offer
  OfferHints hints = {};
  std::optional<Revision> base = {};  // empty: the version that the application last received
  std::string invalid = {};           // only in a handler's report: why this item cannot be read
  std::string resume = {};            // set if an earlier agent made the offer; see ResumeEntry
};
// The application's answer to StateRequested. Its offers count for that round only.
struct StateReplyCommand {
  static constexpr CommandKind kKind{10};
  RoundId round;
  Result<std::vector<OfferCommand>> offers;  // an error: the agent does not answer the round
};
// The agent sets `session`.
struct SyncCommand : SyncRequest {
  static constexpr CommandKind kKind{6};
  bool withdrawn = false;  // the open request with this id is no longer sent or answered
};
// A round waits for the application's StateReplyCommand. A round that waits for offers may ask
// again after a reply without any.
struct StateRequested {
  static constexpr DeliveryKind kKind{21};
  RoundId round;
  std::vector<Key> keys;  // keys or globs
  std::int64_t remaining_millis = 0;
};
struct OfferSettled {
  static constexpr DeliveryKind kKind{9};
  Key key;
  RoundId round;
  bool took = false;
  Revision version;
  // Why no round may take it; none: one has weighed it.
  Reason reason = Reason::kNone;
  std::string text = {};
  OfferFate fate = OfferFate::kUnknown;
};
struct SyncDone {
  static constexpr DeliveryKind kKind{10};
  RequestId request;
  SyncReport report;
};

}  // namespace waggle
