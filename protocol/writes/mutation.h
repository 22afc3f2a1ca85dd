#pragma once

// A mutation is one request to change state: a group of one or more entries that commits as a whole
// or not at all. It is identified by (agent, incarnation, seq), so that sending it again after a
// lost answer changes nothing, and carries what its writer had seen, so that the coordinator can
// tell a concurrent write from an informed one.

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "base/hlc.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/status.h"
#include "crdt/op.h"
#include "crdt/rules/author.h"
#include "crdt/rules/reason.h"
#include "protocol/values/record.h"
#include "protocol/writes/remote_write.h"
#include "protocol/writes/task_attempt.h"

namespace waggle {

// What the key's version must be for the entry to apply: compare-and-set.
struct ExpectVersion {
  Revision version;  // 0: the key must be absent (never written, or deleted)
  friend bool operator==(const ExpectVersion&, const ExpectVersion&) = default;
};
struct ExpectMine {  // the version made by the writer's own mutation of the same incarnation
  Seq seq;
  friend bool operator==(const ExpectMine&, const ExpectMine&) = default;
};
// As the writer saw it: nobody else has changed the key since. Unlike the other two it holds of a
// view with own writes that are not committed yet, so such a write is in the view at once.
struct ExpectUnchanged {
  friend bool operator==(const ExpectUnchanged&, const ExpectUnchanged&) = default;
};
using Expect = std::variant<std::monostate, ExpectVersion, ExpectMine, ExpectUnchanged>;

// The version that a key must have for a mutation to commit. The mutation need not write the key.
struct Dependency {
  Key key;
  Revision version;  // 0: the key must be absent
  friend bool operator==(const Dependency&, const Dependency&) = default;
};

// Stands for the coordinator's head at the time of the commit.
inline constexpr Revision kSeenEverything{limits::kNumberMax};

// What an entry says about its base, besides the revision; see docs/internals/writes.md.
struct BaseDetails {
  // A put or deletion of the whole key.
  struct Overwrite {
    Seq own_put = {};  // the writer's earlier one, which it knows even if Context leaves it out
    // The id of the writer's last offer or report for the key, if it has not read the key since.
    // This write supersedes that offer, or else starts from it.
    Hlc after_offer = {};
    friend bool operator==(const Overwrite&, const Overwrite&) = default;
  };
  // An edit whose positions count units that existed at this revision. They mean nothing in a text
  // or list that was created later.
  struct Positions {
    Revision counted_at;
    friend bool operator==(const Positions&, const Positions&) = default;
  };
  // A change of a part of the JSON in a register.
  struct DocumentPart {
    bool existed = false;  // so the write must not create the key
    // Of a JSON Patch: its targets as the writer saw them; resolver/patch_targets.h.
    std::vector<std::uint64_t> targets = {};
    friend bool operator==(const DocumentPart&, const DocumentPart&) = default;
  };
  using Subject = std::variant<std::monostate, Overwrite, Positions, DocumentPart>;

  // The version that the application has named. It overrides all else that the writer had seen, and
  // the writer's own later writes count as concurrent.
  std::optional<Revision> given = {};
  // The writer does not hold the key, but is connected. As for a replica that is up to date, its
  // write is later than all commits, an append goes to the real end, and with `saw_absent` a
  // deletion counts as seen.
  bool online = false;
  Subject subject = {};

  // Sets the subject to the first of these that says anything.
  void describe(Overwrite overwrite, DocumentPart part, Positions positions);
  // Each is empty for another subject.
  [[nodiscard]] Seq own_put() const { return part_of(&Overwrite::own_put); }
  [[nodiscard]] Hlc after_offer() const { return part_of(&Overwrite::after_offer); }
  [[nodiscard]] Revision counted_at() const { return part_of(&Positions::counted_at); }
  [[nodiscard]] bool of_document() const { return part_of(&DocumentPart::existed); }
  [[nodiscard]] std::span<const std::uint64_t> targets() const {
    const auto* part = std::get_if<DocumentPart>(&subject);
    return part != nullptr ? part->targets : std::span<const std::uint64_t>();
  }
  friend bool operator==(const BaseDetails&, const BaseDetails&) = default;

 private:
  template <typename Field, typename Alternative>
  [[nodiscard]] Field part_of(Field Alternative::* field) const {
    const auto* held = std::get_if<Alternative>(&subject);
    return held != nullptr ? held->*field : Field();
  }
};

struct Entry {
  Key key;
  Expect expect;
  Op op;
  Metadata metadata;
  std::optional<Signature> signature = {};  // of a put
  // The writer held this key's range at Context::seen and had no such key, apart from its own
  // pending writes. This tells a new key from one whose deletion has been compacted.
  bool saw_absent = false;
  // The writer had seen this key up to here, if that is later than Context::seen. A blind write
  // names kSeenEverything.
  Revision seen = {};
  std::vector<Dependency> dependencies = {};
  BaseDetails base = {};
  // The mutation is refused from this long after its timestamp on; see expiry_of().
  std::optional<std::int64_t> expires_millis = {};
  friend bool operator==(const Entry&, const Entry&) = default;
};

// What the writer had seen when it wrote.
struct Context {
  Epoch epoch;                          // 0: had never held a state; seen is 0 then
  Revision seen;                        // its cursor
  std::vector<OwnThrough> own_through;  // its own mutations in its view, per incarnation
  // The newest revision of that epoch that it had heard of, be it of the welcome: it tells a new
  // writer from a repetition. 0: `seen`.
  Revision heard = {};
  friend bool operator==(const Context&, const Context&) = default;
};

// How a mutation depends on its writer's earlier ones. The numbers are stored.
enum class MutationKind : std::uint8_t {
  kPlain = 0,
  kAppend = 1,     // its edit goes to the end of what its writer had seen
  kComputed = 2,   // the agent computed its values from the view, as for a patch
  kWithdrawn = 3,  // only uses up its sequence number: its condition never holds
};

struct Mutation {
  Incarnation incarnation;
  Seq seq;
  Context context;
  Hlc hlc;
  std::vector<Entry> entries;
  FenceToken fence = {};  // of the claim that its keys are written under
  MutationKind kind = MutationKind::kPlain;
  // Set if it repeats refused work. For a write that a restore has lost, this is its first commit,
  // without the epoch if the store went back within that epoch. Otherwise it is zero.
  std::optional<Cursor> resends = {};
  TaskAttempt attempt = {};  // whose work has made it
  RemoteWrite remote = {};

  // The token that tells whether it is part of a running task.
  [[nodiscard]] FenceToken work_token() const { return attempt ? attempt.token : fence; }
  [[nodiscard]] bool was_lost() const { return resends && resends->revision; }
  friend bool operator==(const Mutation&, const Mutation&) = default;
};

// The wall-clock time from which the entry is refused, if it has one.
[[nodiscard]] std::optional<std::int64_t> expiry_of(const Mutation& mutation, const Entry& entry);
// Changes the timestamp, but not the time at which the mutation expires.
void restamp(Mutation& mutation, Hlc hlc);

// True if one of the lines of writes reaches this write.
[[nodiscard]] bool includes_write(const std::vector<OwnThrough>& lines, const OwnThrough& write);
[[nodiscard]] bool has_dependencies(const std::vector<Entry>& entries);

// The revision at which the writer had seen the entry's key, in the epoch of the context.
[[nodiscard]] inline Revision revision_seen(const Mutation& mutation, const Entry& entry) {
  if (entry.base.given) return *entry.base.given;
  return entry.seen > mutation.context.seen ? entry.seen : mutation.context.seen;
}

// The final or passing answer to one mutation.
struct Outcome {
  Code code = Code::kInternal;
  Level level = Level::kNone;
  Revision revision;     // of its commit; else the head when it was stepped
  bool changed = false;  // a commit was made (a remove of what is not there makes none)
  Reason reason = Reason::kNone;
  ConflictKind conflict = ConflictKind::kNone;
  std::uint16_t recipients = 0;  // of a broadcast or a repeated message
  Key key;                       // the entry that decided a conflict or a rejection
  RecordPtr committed;           // the record that stands, with a conflict; null: the key is absent
  Seq expected;                  // with a gap: the seq to send next
  ConflictId parked;             // with parked: the conflict that waits
  std::uint64_t coordinator_wall_millis = 0;  // with clock_ahead
  std::int64_t retry_millis = 0;  // with overloaded: not before; 0: on the writer's own timer
  std::string text;
  // The value of a refused put that could not be parked. The writer may have no other copy.
  std::optional<Register> returned = {};
  // Of a worker's final report that was refused: how its attempt has ended instead.
  AttemptEnd attempt_end = AttemptEnd::kNone;

  // Final outcomes consume the seq and are durable with it; the others consume nothing.
  [[nodiscard]] bool final() const {
    return code == Code::kCommitted || code == Code::kConflict || code == Code::kParked ||
           code == Code::kRejected || code == Code::kDenied;
  }
};
// Makes a commit that dropped some of its write's changes a conflict, which is how the application
// must see it. Returns false for any other outcome.
bool report_partial_loss(Outcome& outcome);
[[nodiscard]] bool operator==(const Outcome& a, const Outcome& b);
// True if `next` can join a run of `length` commits that begins with `first`: both say only that a
// write was committed, and its revision is the next one.
[[nodiscard]] bool continues_run(const Outcome& first, std::uint64_t length, const Outcome& next);

// Estimates of the bytes on the wire, for cutting what is joined.
[[nodiscard]] std::size_t wire_size(const Mutation& mutation);
[[nodiscard]] std::size_t wire_size(const Outcome& outcome);

}  // namespace waggle
