#pragma once

// The values of Waggle's C++ API: plain structs, free to copy. Nothing here throws; whatever can
// fail gives Expected<T>, whose Failure says in `code` what the caller should do and in `text` what
// was expected, what came, and what to try next.

#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <expected>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

namespace waggle {

// One catalogue for library, program, wire and logs. The numbers never change.
enum class StatusCode : std::uint8_t {
  kCommitted = 0,     // done, stored and published
  kDuplicate = 1,     // done before; the outcome is the original one
  kConflict = 2,      // somebody else's write stands; read it and decide
  kParked = 3,        // waits for a person
  kStale = 4,         // of another history; read and write again
  kGap = 5,           // never seen by users of the library
  kOverloaded = 6,    // a bound was reached; wait and try again
  kUnavailable = 7,   // can't be done at present (nobody there, disk full); try again
  kUnknown = 8,       // may or may not have happened; read before you write again
  kRejected = 9,      // can never be done as asked
  kDenied = 10,       // not allowed
  kNotFound = 11,     // no such key, swarm or agent
  kTimeout = 12,      // the time given was over first
  kUnsupported = 13,  // of a newer Waggle
  kCorrupt = 14,      // stored bytes are damaged
  kInternal = 15,     // a failure of this side
};
[[nodiscard]] std::string_view name_of(StatusCode code);

struct ProposalView;
struct SyncResult;
struct WriteResult;
namespace realtime {
struct Answer;
}  // namespace realtime

struct Failure {
  StatusCode code = StatusCode::kInternal;
  std::string text;
  // If the call was answered with a refusal, one of these is the whole answer.
  std::shared_ptr<const WriteResult> write = {};
  std::shared_ptr<const SyncResult> round = {};
  std::shared_ptr<const ProposalView> proposal = {};
  std::shared_ptr<const realtime::Answer> update = {};
  std::string reply_json = {};  // of call()
  friend bool operator==(const Failure& a, const Failure& b) {
    return a.code == b.code && a.text == b.text;
  }
};
template <typename T>
using Expected = std::expected<T, Failure>;

// How safe a committed write is.
enum class Durability : std::uint8_t {
  kNone = 0,     // nothing was stored
  kMemory = 1,   // in the coordinator's memory only
  kWritten = 2,  // given to the operating system, not yet synced
  kDurable = 3,  // synced to disk
};
[[nodiscard]] std::string_view name_of(Durability level);

// A position in the history of a swarm's state. Revisions rise by one with each commit; they
// compare only within one epoch, which is drawn anew when a coordinator's store was restored.
struct StateVersion {
  std::uint64_t epoch = 0;  // 0: nothing is held yet
  std::uint64_t revision = 0;
  // "EPOCH@REVISION", as `waggle delta --since` takes it.
  [[nodiscard]] std::string text() const;
  friend bool operator==(const StateVersion&, const StateVersion&) = default;
};

// What each type means and when to choose it: docs/features/types.md.
enum class ItemType : std::uint8_t {
  kRegister = 1,
  kCounter = 2,
  kSet = 3,
  kMax = 4,
  kMin = 5,
  kOnceFlag = 6,
  kGrowCounter = 7,
  kResettableCounter = 8,
  kBoundedCounter = 9,
  kEnableFlag = 10,
  kDisableFlag = 11,
  kGrowSet = 12,
  kRemoveWinsSet = 13,
  kMultiRegister = 14,
  kMap = 15,
  kList = 16,
  kText = 17,
};
// "register", "counter", "set", ..., "shared-text".
[[nodiscard]] std::string_view name_of(ItemType type);
enum class ContentKind : std::uint8_t {
  kText = 1,
  kJson = 2,
  kBytes = 3,
  kSealed = 4,    // encrypted by its writer, and not opened here
  kDetached = 5,  // see ValueStub
};

// Stands for a detached value in a change, and for a value of more than 1 MiB everywhere. An item
// with a stub has bytes only if a get or list call has downloaded them; see SwarmAgent::get().
struct ValueStub {
  ContentKind content = ContentKind::kBytes;  // of the value itself
  std::uint64_t size = 0;                     // in bytes; of a sealed value, as it is stored
  std::string hash;                           // 32 hexadecimal digits
  std::string encoded;                        // opaque
  friend bool operator==(const ValueStub&, const ValueStub&) = default;
};

// What a max or min compares: all values of a key are of one kind.
using Comparable = std::variant<std::int64_t, std::uint64_t, double, std::string>;

// One of several values that were written at the same time, of a multi-register.
struct SiblingValue {
  ContentKind content = ContentKind::kText;
  std::string bytes;
  std::string writer;
};

// An exact amount for a counter, with up to 18 decimal places: Decimal("0.03").
struct Decimal {
  explicit Decimal(std::string digits = "0") : text(std::move(digits)) {}
  std::string text;
  friend bool operator==(const Decimal&, const Decimal&) = default;
};
// The amounts of a counter in which one of them has a fraction.
struct DecimalAmounts {
  Decimal total{};
  Decimal free{};
  std::map<std::string, Decimal> reserved = {};
};

// One key of a swarm's state, or one field of a map.
struct StateItem {
  std::string key;      // of a field: its name
  bool exists = false;  // false: absent, or in a change: deleted
  ItemType type = ItemType::kRegister;
  ContentKind content = ContentKind::kText;  // of a register
  std::string bytes;  // of a register, opaque to Waggle, or of a text; see also `stub`
  // Of content kSealed, which has no bytes for this reader: "sealed, key 035bd1d280d84b95", or why
  // the value can't be trusted.
  std::string sealed;
  std::int64_t number = 0;             // of a counter; a grow-counter beyond 2^63 - 1 says that
  bool on = false;                     // of a flag
  Comparable comparable;               // of a max or min
  std::vector<std::string> elements;   // of a set, sorted; of a list, in its order
  std::vector<SiblingValue> siblings;  // of a multi-register
  std::vector<StateItem> fields;       // of a map, by name and type
  std::uint64_t free = 0;              // of a bounded counter: what nobody reserved
  std::map<std::string, std::uint64_t> reserved;  // and who reserved how much
  std::uint64_t version = 0;       // revision of the commit that last changed it; 0: none did
  std::string writer;              // agent id; "~coordinator" for the result of a round
  std::int64_t commit_millis = 0;  // since 1970-01-01 UTC, by the coordinator's clock
  std::map<std::string, std::string> metadata;
  std::string receipt;   // hash of the key's newest receipt; empty: nothing was chosen yet
  bool pending = false;  // an own write that is not committed yet is counted in
  // Of a key of the class ephemeral: `version` counts the ephemeral changes since the coordinator's
  // start, not commits.
  bool ephemeral = false;
  // If set, `number`, `free` and `reserved` are rounded down.
  std::optional<DecimalAmounts> decimal = {};
  std::optional<ValueStub> stub = {};  // with content kDetached
};
struct ItemList {
  StateVersion at;
  bool pending = false;  // of any of them
  std::vector<StateItem> items;
};

struct WriteTicket {
  std::uint64_t number = 0;
  friend bool operator==(const WriteTicket&, const WriteTicket&) = default;
};
// The answer to one write. A group commits as a whole or not at all.
struct WriteResult {
  StatusCode code = StatusCode::kInternal;
  Durability level = Durability::kNone;
  std::uint64_t revision = 0;  // of its commit; else the head when it was judged
  bool changed = false;        // false: it was committed and there was nothing to change
  std::string key;             // of the entry that decided a conflict or a rejection
  std::string conflict;        // with a conflict: "version_mismatch", "concurrent_update", ...
  std::uint64_t parked = 0;    // with kParked: the number of what waits, `waggle conflict show`
  std::string reason;          // otherwise, where there is one: "type_mismatch", "too_large", ...
  std::optional<StateItem>
      standing;  // with a conflict: what stands there; empty: the key is absent
  std::string text;
  // The value of a refused put that could be neither committed nor parked.
  std::optional<StateItem> returned = {};
  std::uint64_t recipients = 0;  // of a broadcast or a repeated message
  std::string attempt_end = {};  // of a task's refused report: how the attempt has ended instead
  [[nodiscard]] bool ok() const {
    return code == StatusCode::kCommitted || code == StatusCode::kDuplicate;
  }
};

// ---- full synchronisation ----------------------------------------------------------------------

enum class SyncPriority : std::uint8_t { kNormal = 0, kHigh = 1, kCritical = 2 };

struct SyncOptions {
  // 0 selects the default: 5 s for kNormal, 10 s for kHigh, 30 s for kCritical, or the
  // coordinator's round_timeout (10 s) without a priority. A key's policy can extend that default.
  // A round lasts at most 10 minutes, and its reply can take 2 s longer.
  std::chrono::milliseconds timeout{0};
  std::optional<SyncPriority> priority = {};  // the order among waiting rounds
  bool dry_run = false;                       // commit nothing and consume no offer
  std::string area = {};  // ask only the agents in this region; see presence::region_name()
  // Waits within the timeout until this many members have offered. Otherwise the outcome is
  // kNoQuorum, nothing is committed and the offers remain.
  std::uint32_t min_offers = 0;
};

enum class SyncOutcome : std::uint8_t {
  kResolved = 0,   // offers were settled
  kUnchanged = 1,  // nothing was in question
  kMoved = 2,      // commits came in between, twice; the value stands
  kNoQuorum = 3,   // no value is held by enough; the value stands
  kNoAgents = 4,   // no member is attached
  kTimeout = 5,    // members were asked, and not one answered
  kPartial = 6,    // a missing answer could have changed the decision
  kParked = 7,     // left to a person: `waggle conflict ls`
  kRejected = 8,   // an offer could not be used: KeySync::unused says why
};
[[nodiscard]] std::string_view name_of(SyncOutcome outcome);

struct RejectedOffer {
  std::string agent;
  std::string reason;  // "type_mismatch", "unresolved", ...
  std::string text;
};
struct KeySync {
  std::string key;
  SyncOutcome outcome = SyncOutcome::kUnchanged;
  std::string strategy;
  std::uint64_t version = 0;  // of the key after the round
  std::string winner;         // the agent whose offer was taken; empty: nobody's
  std::uint32_t offers = 0;   // how the members answered
  std::uint32_t same = 0;
  std::uint32_t behind = 0;
  std::uint32_t absent = 0;
  std::uint32_t differs = 0;
  std::vector<RejectedOffer> unused = {};  // at most 16
  std::optional<StateItem> preview = {};   // dry run: the new value, if it is at most 4 KiB
  std::string text = {};  // a remark for people, for example that an agent's total fell
};
struct SyncResult {
  SyncOutcome outcome = SyncOutcome::kUnchanged;  // the worst of the keys
  std::uint64_t round = 0;
  std::uint64_t head = 0;      // revision after the round
  std::uint32_t expected = 0;  // members that were asked
  std::vector<std::string> answered;
  std::vector<std::string> missing;
  std::vector<std::string> late;  // answered only after being asked again
  std::chrono::milliseconds elapsed{0};
  std::vector<KeySync> keys;
  std::string text;
  std::vector<std::string> failed = {};  // the missing members whose handler failed
  // How many members each list leaves out, in a round that has too many to name.
  std::uint32_t more_answered = 0;
  std::uint32_t more_missing = 0;
  std::uint32_t more_late = 0;
  std::uint32_t more_failed = 0;
  [[nodiscard]] bool settled() const {
    return outcome == SyncOutcome::kResolved || outcome == SyncOutcome::kUnchanged;
  }
};

// A refused write, a round that is not settled() and a proposal that is not approved are Failures.
// unchecked() makes them values, for a caller that examines every answer. Its result is a Failure
// only if there was no answer:
//
//   if (auto round = unchecked(agent->synchronize({"plan"}))) log(round->outcome, round->missing);
[[nodiscard]] Expected<WriteResult> unchecked(Expected<WriteResult> write);
[[nodiscard]] Expected<SyncResult> unchecked(Expected<SyncResult> round);
// The reverse, for a result that a callback received. The calls that wait have applied it already.
[[nodiscard]] Expected<WriteResult> checked(Expected<WriteResult> write);
[[nodiscard]] Expected<SyncResult> checked(Expected<SyncResult> round);

// ---- catching up -------------------------------------------------------------------------------

// What changed between two positions: each key once, at its latest.
struct DeltaResult {
  StateVersion from;
  StateVersion to;
  bool snapshot = false;  // the whole state instead: nothing was held, or `from` is too old
  std::string text;       // why, where it is not plain
  std::vector<StateItem> changes;  // in the order of the commits; deleted keys have exists == false
  std::uint64_t bytes = 0;         // of the changes on the wire
};

}  // namespace waggle
