#pragma once

// An offer is an agent's local value for a key. It enters the shared state only through a round.

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/hlc.h"
#include "base/ids.h"
#include "base/status.h"
#include "crdt/merge_state.h"
#include "crdt/rules/author.h"
#include "crdt/rules/reason.h"

namespace waggle {

// What the total in an offer for a counter means.
enum class TotalKind : std::uint8_t {
  kSaved,       // it continues across the restarts of its agent
  kSinceStart,  // it counts from the start of the offering process
  kCorrection,  // it replaces the agent's share, whichever process offered that
};

// How the application wants an offer to be merged.
struct OfferHints {
  std::optional<ValueType> crdt = {};
  std::optional<Hlc> timestamp = {};  // when the value was observed
  VectorClock clock = {};
  TotalKind total = TotalKind::kSaved;
  friend bool operator==(const OfferHints&, const OfferHints&) = default;
};

// What the author of an offer knew of its key, apart from the version.
struct OfferBasis {
  // Where Offer::based_on comes from. DO NOT CHANGE the numbers.
  enum class Source : std::uint8_t {
    kReceived = 0,
    kReplica = 1,   // the application has never received the key
    kExplicit = 2,  // the application named it
  };
  Source source = Source::kReceived;
  // If the key was absent or not read: the revision that counts as seen. Beside a received version,
  // only the deletions up to it do.
  Revision absent_at = {};
  OwnThrough own = {};  // the author's own writes, which may be newer than the version
  // For a handler's report: the timestamp and the head of the round in which its value last
  // changed.
  Hlc since = {};
  Revision since_head = {};
  // If `own` stops before a patch whose result the application has not received: the author's last
  // write before the offer. It never changes alone, so the hash of an answer leaves it out.
  Seq last_write = {};
  bool creates = false;    // the key was absent, but a pending write of the author creates it
  bool put_since = false;  // the author has put the key after this offer, and will go on from there
  friend bool operator==(const OfferBasis&, const OfferBasis&) = default;
};

struct Offer {
  Register value;
  Revision based_on;  // the version of the key that the author knew; 0: it was absent
  Hlc hlc;            // when the offer was made
  OfferHints hints = {};
  OfferBasis basis = {};
  // The id of the agent's standing offer for the key, if that is not
  // `hlc`: this offer was stamped again, or is a handler's report that takes its place.
  Hlc serial = {};

  // The ids of a process only grow, also when its clock is corrected.
  // A report has none.
  [[nodiscard]] Hlc id() const { return hlc != Hlc{} && serial != Hlc{} ? serial : hlc; }
  // The time that last-write-wins compares.
  [[nodiscard]] Hlc stamp() const { return hints.timestamp.value_or(hlc); }
  // The size counted against limits::kOfferBytes.
  [[nodiscard]] std::size_t bytes() const { return value.bytes.size() + size_of(hints.clock); }
  friend bool operator==(const Offer&, const Offer&) = default;
};

// What became of an offer. DO NOT CHANGE the numbers.
enum class OfferFate : std::uint8_t {
  kUnknown = 0,  // the coordinator has lost the outcome, as in a restore
  kTaken = 1,    // it is the key's value
  kMerged = 2,   // the value includes it
  kLost = 3,     // another value won, as a whole or where their changes overlap
  kParked = 4,
  kRefused = 5,
  kSuperseded = 6,  // by a later write or report, so no round weighed it
};
// Empty for kUnknown.
[[nodiscard]] std::string_view to_text(OfferFate fate);

// An offer that a round could not use. An offer that merely lost to another one was used.
struct UnusedOffer {
  AgentId agent;
  Reason reason = Reason::kNone;  // kNone: no strategy could resolve the conflict
  std::string text;

  [[nodiscard]] std::string_view reason_name() const {
    return reason == Reason::kNone ? "unresolved" : to_text(reason);
  }
};

// True if a round over these keys and globs covers `key`. An empty list covers every key.
[[nodiscard]] bool matches_any(const std::vector<Key>& patterns, const Key& key);

// An offer that describes its total is one for a counter, unless it names a type.
[[nodiscard]] OfferHints with_implied_type(OfferHints hints);

// Both fail with kRejected.
[[nodiscard]] Status check_clock(const VectorClock& clock);
[[nodiscard]] Status check_offer(const Key& key, const Register& value, const OfferHints& hints);

// An observation time as a timestamp that keeps its microseconds. Fails for times before 1970.
[[nodiscard]] Result<Hlc> observed_at(std::int64_t unix_micros);

// DO NOT CHANGE the numbers.
enum class AnswerKind : std::uint8_t {
  kSame = 0,
  kBehind = 1,   // its replica has an older version, and catches up
  kDiffers = 2,  // same version, other content: that replica is damaged and gets repaired
  kAbsent = 3,
  kOffer = 4,
};
[[nodiscard]] std::string_view to_text(AnswerKind kind);

}  // namespace waggle
