#pragma once

// Sync rounds: the request, the answers and the report.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/hash.h"
#include "protocol/message.h"
#include "protocol/rounds/answer_delta.h"
#include "protocol/rounds/offer.h"
#include "protocol/rounds/round_options.h"
#include "protocol/values/record.h"

namespace waggle {

struct AskedKey {
  Key key;
  Revision version;  // 0: no live record
  Hash128 content;
};
// Broadcast, and by ROUTER to a member that stays silent.
struct StateRequest {
  static constexpr MessageKind kKind{15, "state_request"};
  SwarmId swarm;
  StartId start;
  BroadcastNo broadcast;  // 0 when sent by ROUTER
  RoundId round;
  Epoch epoch;
  Revision head;
  Hash128 digest;
  bool all = false;  // every key: `keys` is empty
  std::vector<AskedKey> keys;
  std::int64_t remaining_millis = 0;
  std::vector<Key> patterns = {};  // with `all`: only keys that match one of these are wanted
  // The timestamp of all offers that handlers make for this round. Sharing one keeps the result
  // independent of their speed, and lets a write during the round win.
  Hlc hlc = {};
  bool full = false;  // the coordinator could not use this member's delta
  // The round waits for offers, and a member's later answer replaces its earlier one.
  bool waits = false;
  bool dry_run = false;
};
struct Answer {
  Key key;
  AnswerKind kind = AnswerKind::kSame;
  Offer offer;  // with kOffer
};
struct StateResponse {
  static constexpr MessageKind kKind{16, "state_response"};
  SessionId session;
  RoundId round;
  AnswerKind rest = AnswerKind::kSame;  // for every asked key without an own answer
  std::vector<Answer> answers;
  std::optional<AnswerDelta> delta = {};  // empty: `answers` is the whole answer
  // Not an answer: the round reports the member as missing, but need not wait for it.
  bool handler_failed = false;
  bool incomplete = false;  // the agent left out offers of its handler that were invalid
};
struct OfferOutcome {
  Key key;
  Hlc hlc;  // Offer::id()
  bool took = false;
  Revision version;  // of the key now
  // Why no round may take it; none: one has weighed it.
  Reason reason = Reason::kNone;
  std::string text = {};
  OfferFate fate = OfferFate::kUnknown;
};
// Identifies an offer in a broadcast. The bits of kOfferTagOutcome are zero; the sender sets them
// to `fate << 1 | took`. DO NOT CHANGE: it is on the wire.
inline constexpr std::uint64_t kOfferTagOutcome = 0xf;
[[nodiscard]] inline std::uint64_t offer_tag(const AgentId& agent, const Key& key, Hlc id) {
  ByteWriter offer;
  offer.string(agent.value());
  offer.string(key.value());
  offer.fixed64(id.bits);
  return hash128(offer.view()).low & ~kOfferTagOutcome;
}
struct OfferResult {
  static constexpr MessageKind kKind{17, "offer_result"};
  SessionId session;
  RoundId round;
  std::vector<OfferOutcome> outcomes;
  // Offers that were taken and are not in `outcomes`, of the answer with this digest.
  std::vector<MergedOffers> merged = {};
  Hash128 digest = {};
};
struct SyncRequest : RoundOptions {
  static constexpr MessageKind kKind{18, "sync_request"};
  SessionId session;
  RequestId request;
  std::vector<Key> keys;
  bool all = false;
};
// DO NOT CHANGE the numbers. Codes: resolved, unchanged 0; moved, no_quorum, parked, rejected 4;
// no_agents 5; timeout 6; partial 8.
enum class RoundOutcome : std::uint8_t {
  kResolved = 0,
  kUnchanged = 1,
  kMoved = 2,
  kNoQuorum = 3,
  kNoAgents = 4,
  kTimeout = 5,
  kPartial = 6,
  kParked = 7,    // left to a person
  kRejected = 8,  // at least one offer could not be used
};
[[nodiscard]] std::string_view to_text(RoundOutcome outcome);
[[nodiscard]] int exit_code(RoundOutcome outcome);
struct KeyReport {
  Key key;
  RoundOutcome outcome = RoundOutcome::kUnchanged;
  std::string strategy;
  Revision version;  // of the key after the round
  AgentId winner;    // whose offer was taken; empty: nobody's
  std::uint32_t offers = 0;
  std::uint32_t same = 0;
  std::uint32_t behind = 0;
  std::uint32_t absent = 0;
  std::uint32_t differs = 0;
  std::uint32_t unused = 0;
  std::vector<UnusedOffer> unused_offers = {};  // the first limits::kUnusedOffersListed
  std::optional<Value> preview = {};  // dry run: the value that would be committed, if it is small
  std::string text = {};              // what else the caller should know, for people
};
struct SyncReport {
  static constexpr MessageKind kKind{19, "sync_report"};
  SessionId session;
  RequestId request;
  RoundId round;
  RoundOutcome outcome = RoundOutcome::kUnchanged;  // the worst of its keys
  Code code = Code::kCommitted;                     // kCommitted, or why no round was held
  std::string text;
  Revision head;
  std::uint32_t expected = 0;  // members of the roster
  std::vector<AgentId> answered;
  std::vector<AgentId> missing;
  std::vector<AgentId> late;  // answered only after being asked again
  std::int64_t elapsed_millis = 0;
  std::vector<KeyReport> keys;
  std::vector<AgentId> failed = {};  // the missing members whose handler failed
  // How many members each list leaves out. If any does, `text` has a remark that begins with
  // kAbridged and gives the totals.
  static constexpr const char* kAbridged = "not all members are listed";
  std::uint32_t more_answered = 0;
  std::uint32_t more_missing = 0;
  std::uint32_t more_late = 0;
  std::uint32_t more_failed = 0;
};

}  // namespace waggle
