#pragma once

// Asks a coordinator and waits for the answer: what `waggle state get|put`, `waggle sync` and the
// public StateSynchronizer do. A client has no broadcast leg, no heartbeat and no state; it says
// hello with a random writer id and asks.
//
// A write is sent again, under the same id and with the same seen_revision, until it is answered or
// the time is over, so it takes effect at most once; when the time is over after it was sent, the
// outcome is `unknown` (kTimeout with that text), never "failed".
//
// Who dials and asks has one time for both: what connecting took is taken off the time of the first
// question, all but a last moment and the time of a round. A timeout that measures silence starts
// again instead.
//
// A coordinator that ends this client, since its key is no longer authorized, ends each question
// with kDenied from then on.
//
// Not thread-safe: one thread at a time.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/status.h"
#include "client/sealing.h"
#include "client/transfer_options.h"
#include "client/value_stream.h"
#include "protocol/messages/queries.h"
#include "runtime/io/keys/keys.h"
#include "runtime/io/local_peers.h"

namespace waggle {

struct ClaimRequest;
struct ClaimResult;
struct CompactResult;
struct DeleteSwarmResult;
struct EphemeralEntry;
struct EphemeralRefusal;
struct PresenceRequest;
struct RealtimePacket;
struct SyncReport;
struct SyncRequest;
struct Welcome;

class MessagePort;  // client/message_port.h

class RequestClient {
 public:
  // Over a socket, without keys where `keys` is null. Errors: parse_dial(), kUnavailable when
  // nobody answers within the time (the text names the endpoint and what to try), kUnsupported for
  // another protocol version, kDenied when the coordinator does not let this key in, or any without
  // one. The client acts under the name `acts_for`, if its key allows that.
  [[nodiscard]] static Result<std::unique_ptr<RequestClient>> dial(
      const std::string& coordinator, const SwarmId& swarm, std::int64_t timeout_millis,
      const LinkKeysPtr& keys = {}, const AgentId& acts_for = {}, TransferOptions transfers = {});
  // Within the coordinator's process.
  [[nodiscard]] static Result<std::unique_ptr<RequestClient>> over(std::unique_ptr<LocalPort> port,
                                                                   const SwarmId& swarm,
                                                                   std::int64_t timeout_millis);
  // Over any port, on behalf of a remote caller.
  [[nodiscard]] static Result<std::unique_ptr<RequestClient>> over(
      std::unique_ptr<MessagePort> port, const SwarmId& swarm, std::int64_t timeout_millis,
      const AgentId& acts_for = {}, TransferOptions transfers = {});
  ~RequestClient();
  RequestClient(const RequestClient&) = delete;
  RequestClient& operator=(const RequestClient&) = delete;

  [[nodiscard]] const Welcome& welcome() const;
  // What the first question has of that time, for who waits in another way.
  [[nodiscard]] std::int64_t left_of(std::int64_t timeout_millis) const;

  [[nodiscard]] Result<QueryResult> query(Ask ask, std::int64_t timeout_millis);
  // Reads all pages of an AgentsQuery. The timeout applies to each.
  [[nodiscard]] Result<QueryResult> agents(const AgentId& owner, std::int64_t timeout_millis);
  // Waits up to `query.wait_millis`, also across a restart of the coordinator. The result has the
  // code kTimeout if some of its tasks are still running.
  [[nodiscard]] Result<QueryResult> await(AwaitQuery query, std::int64_t timeout_millis);
  // `seen`: the state that the write speaks of, where that is not the newest this client was told
  // of; positions in texts and lists are those of it. It never counts for more than is known.
  [[nodiscard]] Result<Outcome> write(std::vector<Entry> entries, std::int64_t timeout_millis,
                                      const std::optional<Cursor>& seen = std::nullopt,
                                      MutationKind kind = MutationKind::kPlain);
  // Like a write() of each entry in turn, but hundreds share a round trip. Passes each outcome to
  // `take`, in order. After an error, the entries without an outcome may or may not be applied.
  [[nodiscard]] Status write_each(std::span<const Entry> entries, std::int64_t timeout_millis,
                                  const std::function<void(const Entry&, const Outcome&)>& take);
  // Reads the source, and returns what to put: the value itself, or the stub of a large one, which
  // it has uploaded. Here and below, the timeout applies to each message.
  [[nodiscard]] Result<Register> store_value(const Key& key, ValueSource source,
                                             std::int64_t timeout_millis);
  // Streams the detached value of a record of that key, and returns its content type. Without group
  // keys, a sealed value comes as it is stored.
  [[nodiscard]] Result<ContentType> read_value(const Key& key, const Stub& stub,
                                               const ValueSink& sink, std::int64_t timeout_millis,
                                               ByteRange range = {});
  // The two transfers alone, of a value's chunks as they are stored.
  [[nodiscard]] Result<Stub> upload(const Key& key, ValueSource& chunks,
                                    std::int64_t timeout_millis);
  // It reads ahead up to the end of `range`.
  [[nodiscard]] FetchChunk fetcher(const Key& key, const Stub& stub, std::int64_t timeout_millis,
                                   ByteRange range = {});
  // An ephemeral key, which lives for the time to live of its policy: a client has no session that
  // stays. Gives the refusal; nothing: it was taken. Errors: there was no answer.
  [[nodiscard]] Result<std::optional<EphemeralRefusal>> write_ephemeral(
      EphemeralEntry entry, std::int64_t timeout_millis);
  // While `stop` says true, what waits ends with kUnavailable, "interrupted". Asked every 100 ms,
  // or when `fd` is readable.
  // An interrupted claim() or await() is withdrawn, and a claim that was granted to it returned.
  void stop_when(std::function<bool()> stop, int fd = -1);
  // The newest state that this client was told of, which is what its writes have seen; another
  // client of the same caller may tell it more.
  [[nodiscard]] const Cursor& known() const;
  void learn(const Cursor& known);
  // All further writes say that they are made under the claim of that token; 0: of none.
  void write_under(FenceToken fence);
  // All further writes are part of this attempt. Returns the previous one.
  TaskAttempt work_for(TaskAttempt attempt);
  // Signs the registers of all further writes as `writer`.
  void sign_as(AgentId writer, SecretKeyPtr key);
  [[nodiscard]] bool signs(const Key& key) const;  // and the key's policy may require that
  // From now on values that these keys are for are sealed and opened here; null: none are.
  void seal_with(GroupKeysPtr keys);
  [[nodiscard]] const Sealing& sealing() const;
  // Takes a claim for a time, whatever becomes of this client, and renews, releases or hands over
  // one whose token it names. Waits in line as long as `request` says; `waits` is told the place.
  // The result may be a refusal. A request that has a number is the same as an earlier one of that
  // number, else it gets one. Errors: there was no answer.
  [[nodiscard]] Result<ClaimResult> claim(
      ClaimRequest request, std::int64_t timeout_millis,
      const std::function<void(const ClaimResult&)>& waits = {});
  // Why the coordinator has revoked the claim with this token, if it has said so. Does not wait.
  // The notice needs a live session, so a holder must also renew its claim.
  [[nodiscard]] std::optional<std::string> claim_ended(FenceToken token);
  // Waits for as long as the round may last.
  [[nodiscard]] Result<SyncReport> synchronise(const SyncRequest& request);
  [[nodiscard]] Result<CompactResult> compact(Revision floor, std::int64_t timeout_millis,
                                              bool history = false);
  // Fills in the session and the request id, and returns the payload of the reply.
  [[nodiscard]] Result<std::string> ask_presence(PresenceRequest request,
                                                 std::int64_t timeout_millis);
  // Deletes this client's swarm. Without `force`, attached agents or claims give kConflict.
  [[nodiscard]] Result<DeleteSwarmResult> delete_swarm(bool force, std::int64_t timeout_millis);

  // All chunks from a cursor, pulled until complete. `reset`: it can't be served from there; with
  // `or_snapshot` the whole state is pulled instead and `snapshot` says so.
  struct Delta {
    Cursor from;
    Cursor to;
    bool snapshot = false;
    bool reset = false;
    std::string text;
    std::vector<Change> changes;
    std::uint64_t bytes = 0;       // wire_size of the changes
    std::optional<Revision> rest;  // set if more pages follow: ask from `to`, with this as `page`
  };
  // With `page`, which is 0 for the first, it stops after a few MiB. A key that changes meanwhile
  // comes again in a later page, and any page may begin a new snapshot. `backlog` is the
  // backlog_base() of `since`.
  [[nodiscard]] Result<Delta> delta(const Cursor& since, const std::string& prefix,
                                    bool or_snapshot, std::int64_t timeout_millis,
                                    std::optional<Revision> page = {}, Revision backlog = {});
  // Passes such pages to `take` until the last one, or until it returns false. The coordinator
  // prepares the next page meanwhile. With `rest` as `backlog`, a later call continues.
  [[nodiscard]] Status each_delta_page(Cursor since, const std::string& prefix, bool or_snapshot,
                                       std::int64_t timeout_millis, Revision backlog,
                                       const std::function<bool(Delta)>& take);
  // EPOCH@REV, a short prefix of the epoch, @REV or REV of the present epoch.
  // A cursor that `resumes` a copy gets an unknown epoch if it predates the access rules.
  [[nodiscard]] Result<Cursor> parse_cursor(const std::string& text, bool resumes = false) const;
  // Errors: kStale for a state that this client has not heard of.
  [[nodiscard]] Status check_known(const Cursor& cursor) const;
  // Sends the packet that `make` builds for the next sequence number. Returns the reply's payload.
  [[nodiscard]] Result<std::string> ask_realtime(
      const std::function<RealtimePacket(std::uint64_t)>& make, std::int64_t timeout_millis);

 private:
  struct Parts;
  struct DeltaPull;
  // The log names this process's user and device only for its own writes.
  enum class Writes : std::uint8_t { kOwn, kOfRemoteCaller };
  [[nodiscard]] static Result<std::unique_ptr<RequestClient>> join(
      std::unique_ptr<MessagePort> port, const SwarmId& swarm, std::int64_t timeout_millis,
      const AgentId& acts_for, TransferOptions transfers, Writes writes);
  explicit RequestClient(std::unique_ptr<Parts> parts);
  [[nodiscard]] Result<Delta> pull_delta(DeltaPull& pull, const Cursor& since, Revision base);
  // Returns the final outcomes of the first entries; perhaps of none.
  [[nodiscard]] Result<std::vector<Outcome>> write_together(std::span<const Entry> entries,
                                                            std::int64_t timeout_millis);
  // Uploads the large values that the entries put, and leaves their stubs.
  [[nodiscard]] Status store_large_values(std::vector<Entry>& entries, std::int64_t timeout_millis);
  std::unique_ptr<Parts> parts_;
};

// A delta has only the latest change of each key, so a reader that stops within it holds no state
// that the swarm ever had: it lacks the earlier values of the keys that are still to come. Its
// cursor is written EPOCH.BASE@REVISION, and is valid only while that epoch lasts. BASE is the head
// at which its snapshot began (see DeltaRequest::base), or else 1. With base 0, these are a plain
// cursor.
[[nodiscard]] std::string backlog_cursor(const Cursor& cursor, Revision base);
[[nodiscard]] Revision backlog_base(std::string_view cursor);
// Reads either form, unless its epoch is shortened or left out.
[[nodiscard]] std::optional<Cursor> parse_full_cursor(std::string_view text);

}  // namespace waggle
