#pragma once

// Durable writes and what becomes of them.

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/time.h"
#include "crdt/stub.h"
#include "protocol/call.h"
#include "protocol/writes/mutation.h"

namespace waggle {

struct WriteStart;

// What the application of an HTTP member says about a write that it has numbered.
struct RemoteCall {
  // What the application had seen of one key.
  struct Base {
    Cursor seen{};
    bool absent = false;
    bool unread = false;   // `seen` is only the latest revision that it had heard of
    bool counted = false;  // the positions of an edit count units that existed at `seen`
    std::optional<Register> document{};  // of a JSON value, the members that a JSON Patch names
  };

  RemoteWrite write{};
  std::vector<Base> bases{};         // by entry; without any, it acts on the latest values
  std::optional<Instant> made_at{};  // none: it was made during this membership's connection
  std::optional<Cursor> lost_at{};   // see Mutation::resends
};
using RemoteCallPtr = std::shared_ptr<const RemoteCall>;

struct WriteCommand {
  static constexpr CommandKind kKind{0};
  RequestId request;
  std::vector<Entry> entries;
  // Positions count in the state at this cursor, with the agent's own writes; its epoch 0: the one
  // that the agent follows. None: in what the application last received. Only for edits of texts
  // and lists.
  std::optional<Cursor> as_of{};
  FenceToken
      fence{};  // of the claim to write under; 0: of the own one that covers the keys, if any
  std::shared_ptr<WriteStart> start{};  // see agent/writing/write_start.h
  TaskAttempt attempt{};
  RemoteCallPtr remote{};
  CallerId caller{};
};
// A write that is made of what the view holds, so that nothing comes in between.
struct UpdateCommand {
  static constexpr CommandKind kKind{1};
  RequestId request;
  Key key;
  // Of what the view holds, null where that is nothing. Called on the agent's thread; must
  // not block or throw. Errors: told as CommandFailed.
  std::function<Result<std::vector<Entry>>(const Record*)> make;
  FenceToken fence{};  // see WriteCommand
  // If ExpectUnchanged refuses the write, call `make` again with the current value.
  bool retry = false;
  bool shows_value = false;  // `make` passes the value to the application
  // What `make` does, if it is one of these. The agent can then rebuild the write after an earlier
  // one is refused.
  bool appends = false;
  std::string patch{};  // see resolver/update.h
  // For an agent that does not hold the key: its record, or null, as the coordinator had it then.
  RecordPtr fetched{};
  std::optional<Cursor> fetched_at{};
  TaskAttempt attempt{};
  RemoteCallPtr remote{};
  CallerId caller{};
  // Set if the coordinator can apply the patch. It replaces `make`, unless the value is signed.
  std::shared_ptr<const Entry> as_patch{};
};
// The write is in the outbox (durable with a data directory) and in the view. For refused work that
// is sent again, `request` is 0, and the view shows it only once the replica has it.
struct WriteQueued {
  static constexpr DeliveryKind kKind{2};
  RequestId request;
  Incarnation incarnation;
  Seq seq;
  std::int64_t claim_millis = 0;  // of a task's report: its claim can last this long
};
// The final answer to a write, once for each write; `request` is 0 when an earlier process wrote
// it.
struct WriteSettled {
  static constexpr DeliveryKind kKind{4};
  RequestId request;
  Incarnation incarnation;
  Seq seq;
  Outcome outcome;
  // The key that a sealed `outcome.returned` was written to, where `outcome.key` is a dependency.
  Key returned_key{};
  bool takes_in_unseen = false;  // it was made of a value that the application has not received
  OwnThrough queued_as{};        // see Intent
};
// A refused write that no caller has received, or one that a restore has lost. `settled` hands back
// what it wrote.
struct KeptRefusal {
  std::uint64_t number = 0;
  WriteSettled settled{};
  std::vector<std::pair<Key, std::string>> operations{};  // the verb for each key
  std::string obstacle{};  // why it cannot be sent again, if that is known
};
// Lists the kept refusals, unless it asks for something else.
struct RefusedCommand {
  static constexpr CommandKind kKind{18};
  RequestId request;
  std::uint64_t dismiss = 0;
  OwnThrough keep{};  // a recent refusal that has not reached its caller after all
  std::optional<std::uint64_t> resend{};  // that one, or with 0 all that can be sent
};
struct RefusedListed {
  static constexpr DeliveryKind kKind{29};
  RequestId request;
  std::vector<KeptRefusal> writes{};  // all, or those that the command has affected
};
// The coordinator waits for the bytes of these queued values before it takes the write. Repeated
// until it has them; see runtime/agent/agent_values.h.
struct UploadWanted {
  static constexpr DeliveryKind kKind{31};
  OwnThrough write;
  std::vector<std::pair<Key, Stub>> values{};
};
// The write is refused with this error, because its bytes cannot be uploaded.
struct UploadFailedCommand {
  static constexpr CommandKind kKind{19};
  OwnThrough write;
  Error error;
};
// A committed register of this agent's id no longer stands, or was merged: a rule chose between it
// and a concurrent write, or a round, or a person did. Told once the view has what stands now, so
// that it may be amended. Not told: what is followed by a further write before this agent hears of
// it, or before this agent first holds a state; the key's receipts have it.
struct WriteOverruled {
  static constexpr DeliveryKind kKind{16};
  Key key;
  Incarnation incarnation;
  Seq seq;
  Revision version;  // that it was committed as
  RecordPtr now;     // with its choice
};
// The coordinator's store was restored to before these acknowledged writes.
struct WritesLost {
  static constexpr DeliveryKind kKind{11};
  std::vector<OwnThrough> writes;
  std::string text;
  std::vector<Revision> direct{};  // see ReceivedCommand::committed

  [[nodiscard]] std::size_t count() const { return writes.size() + direct.size(); }
};

}  // namespace waggle
