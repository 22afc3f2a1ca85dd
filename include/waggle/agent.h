#pragma once

// One agent of a swarm, within your process. It holds a copy of the shared state, keeps it equal to
// the coordinator's, and carries your writes there exactly once:
//
//   auto agent = SwarmAgent::open({.swarm = "bees", .agent = "scout-1"});
//   (*agent)->put("flower/7", "blue");          // at once in this agent's view, and on its way
//   auto item = (*agent)->get("flower/7");      // item->pending until the coordinator committed it
//
// Writes never wait for the network. While no coordinator answers they are kept in order, and sent
// when it is back. With `data`, they survive a crash once wait_stored() has returned. Reads come
// from the copy, your own writes included.
//
// Thread-safe, unless said otherwise. Callbacks run on the host's thread, in the order of the
// revisions, and must not block; they may write. A blocking call within a callback is refused with
// kRejected, since the thread that it waits for is the one it runs on; blocking calls are those
// that take a timeout, reads, claims and rounds. An exception that leaves a callback becomes a
// warning. The first callbacks may run before open() has returned; the destructor waits for one
// that runs, so don't hold a lock there that a callback takes.

#include <chrono>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include <waggle/consensus.h>
#include <waggle/group.h>
#include <waggle/handles.h>
#include <waggle/interval.h>
#include <waggle/offers.h>
#include <waggle/scoped.h>
#include <waggle/subscriptions.h>
#include <waggle/types.h>

namespace waggle {

struct AwaitQuery;
class RunningTasks;
struct QueryResult;

namespace tree {
struct Call;
struct Node;
}  // namespace tree
namespace presence {
struct Call;
struct Response;
struct WatchEvent;
}  // namespace presence
namespace realtime {
struct Call;
struct Change;
struct Response;
}  // namespace realtime

// One network context and one thread for any number of agents of a process. Outlives them by
// itself: each holds a share.
class SwarmHost {
 public:
  SwarmHost();
  ~SwarmHost();
  SwarmHost(const SwarmHost&) = delete;
  SwarmHost& operator=(const SwarmHost&) = delete;

  struct Parts;
  [[nodiscard]] Parts& parts() { return *parts_; }

 private:
  std::unique_ptr<Parts> parts_;
};

struct AgentConfig {
  // tcp://HOST:PORT, ipc:///path, or "auto" to find a beacon. If it is empty, the agent uses
  // tcp://127.0.0.1:4600, unless another person's coordinator listens there.
  std::string coordinator = {};
  std::string swarm;             // 1..64 bytes, no white space, no '/'
  std::string agent;             // unique in its swarm
  std::string data = {};         // directory for unsent writes and the copy; empty: in memory
  std::string store_key = {};    // file of a secret key under which `data` is encrypted
  bool observer = false;         // reads only; in no synchronisation
  bool start_from_head = false;  // no StateChange for the state as it is found at the start
  // At a coordinator that lets in only keys it knows, both or none: files of this agent's secret
  // key and of the coordinator's public key, as `waggle keys new` makes them.
  std::string key = {};
  std::string coordinator_key = {};
  // Files of `waggle keys group`. Values of the keys that they are for are encrypted before they
  // leave this object and decrypted on their way back, so neither the coordinator nor `data` has
  // them plain; only put, patch and erase work on them. The first that is for a key encrypts.
  // If it is empty, WAGGLE_GROUP_KEYS or the user's configuration file names them.
  std::vector<std::string> group_keys = {};
  std::shared_ptr<SwarmHost> host = {};  // empty: one of its own
  // With subscriptions, or with `partial`, the agent holds only the subscribed keys.
  std::vector<Subscription> subscriptions = {};
  bool partial = false;
  std::uint64_t total_bandwidth = 0;  // bytes per second for all subscriptions; 0: no limit
  // Syncs in periodic batches. commit(), flush(), catch_up() and leave() still sync at once.
  std::optional<IntervalConfig> interval = {};
  // An agent with `data` stays offline if its coordinator has a new, unrelated store. With this, it
  // discards its replica instead and sends its queued writes to that store.
  bool accept_new_store = false;
  // How long the destructors of the agent and of a ScopedClaim wait for the coordinator's answers.
  std::chrono::milliseconds drain_timeout = std::chrono::seconds(2);
  // How long a call on a claim waits for the coordinator's answer, beyond its own `wait`.
  std::chrono::milliseconds claim_timeout = std::chrono::seconds(10);
};

enum class ChangeOrigin : std::uint8_t { kUpdate, kDelta, kSnapshot };
struct StateChange {
  StateVersion from;
  StateVersion to;
  ChangeOrigin origin = ChangeOrigin::kUpdate;
  std::uint64_t round = 0;  // of the synchronisation that made it; 0: none
  bool cleared = false;     // everything else is gone
  std::vector<StateItem> items;
};

// Ephemeral keys that changed; one that is gone does not exist in it. Not counted by a version: see
// SwarmAgent::ephemeral().
struct EphemeralChange {
  std::vector<StateItem> items;
};

enum class LinkState : std::uint8_t {
  kJoining,   // looks for its coordinator
  kAttached,  // live
  kLost,      // no answer; tries again by itself
  kBehind,    // the changes come faster than they can be fetched; keeps the old state meanwhile
  kEnded,     // for good: the id was taken over, refused or left; the text says why
};
[[nodiscard]] std::string_view name_of(LinkState state);
struct LinkStatus {
  LinkState state = LinkState::kJoining;
  StatusCode code = StatusCode::kCommitted;
  std::string text;  // why, for kLost and kEnded: "id_in_use: ..." when another process has the id
};

struct SettledWrite {
  WriteTicket ticket;  // number 0: written by an earlier process with the same `data`
  WriteResult result;
};
// A refused write whose outcome nobody received, or with the reason "lost" one that a restore has
// undone. `result.returned` has what it wrote.
struct KeptWrite {
  std::uint64_t number = 0;
  std::vector<std::string> keys;
  WriteResult result;
  std::string cannot_resend = {};  // why, if it cannot be sent again
};
struct OfferSettlement {
  std::string key;
  std::uint64_t round = 0;
  bool took = false;  // this agent's value is the value now
  std::uint64_t version = 0;
  std::string reason = {};  // why no round may take it: "not_allowed", "not_sealed", ...
  std::string text = {};    // with `reason`
  // "taken", "merged", "lost", "parked", "refused" or "superseded". Empty if the coordinator
  // has lost it, as in a restore.
  std::string outcome = {};
};
// What a catch-up cost, and what sending the whole state would have.
struct CatchUpReport {
  StateVersion from;
  StateVersion to;
  bool snapshot = false;
  std::uint64_t changes = 0;
  std::uint64_t bytes = 0;
  std::uint64_t state_bytes = 0;
};
// Of a catch-up that takes long. The expected size is an estimate, and may grow.
struct CatchUpProgress {
  std::uint64_t bytes_done = 0;
  std::uint64_t bytes_expected = 0;
};
// The coordinator's store was restored to before these acknowledged writes.
struct LostWrites {
  std::uint64_t count = 0;
  std::string text;
};

// A committed register of this agent's no longer stands, or was merged: a rule chose between it and
// a concurrent write, or a synchronisation or a person did. The copy has what stands now, so it may
// be amended. Not told: what was followed by a further write before this agent heard of it, or lies
// before an agent's first state; see the receipts of the key.
struct OverruledWrite {
  std::uint64_t version = 0;  // that it was committed as
  std::string rule;           // that chose, as in the receipt: "lww", "fww", "quorum(510)"
  StateItem now;
};

// A claim on a key, or on the keys that match a pattern (`*` stands for any text, '/' included, `?`
// for one byte): while it is held, only writes with its token are taken. An agent that holds the
// claim of a key brings the token by itself.
struct HeldClaim {
  std::string pattern;
  std::uint64_t token = 0;  // greater than that of every grant before
  std::chrono::milliseconds ttl{0};
  std::optional<std::string> checkpoint = {};  // how far the work of an earlier holder came
  std::optional<std::string> task_json = {};   // of a task: what it is (TaskBoard reads it)
  bool repeated = false;                       // this caller already held the claim
  std::map<std::string, std::string> results_json = {};  // of a task; see HeldTask
  std::vector<std::string> results_omitted = {};
  std::string fence = {};
};
struct ClaimOptions {
  std::chrono::milliseconds ttl{30'000};  // its time, from the grant and each renewal
  std::chrono::milliseconds wait{0};      // in line, where others hold it or wait
  bool renew = true;                      // by itself, for as long as this agent lives
  std::vector<std::string> can = {};      // of a task: what this agent is capable of
  // Callers that share the agent exclude each other. Empty: the calling thread.
  std::string caller = {};
  // A cancelled task keeps its place in its group until this agent releases or reports it.
  bool keep_place = false;
  std::stop_token stop = {};  // ends the wait early, with kTimeout
  unsigned batch = 0;         // of a task: see WantedTask::batch
};
// It ended without this agent's doing; what is written under it is refused.
struct LostClaim {
  std::string pattern;
  std::uint64_t token = 0;
  std::string text;  // why
};
// As this agent's copy has it.
struct ClaimState {
  bool held = false;
  std::string holder;  // agent id; "~client-..." for a command
  std::string label;   // what a command calls itself
  std::uint64_t token = 0;
  std::optional<std::string> checkpoint = {};
};

// Of a claim "leader/NAME".
struct LeaderChange {
  std::string name;
  std::string leader = {};  // agent id, "~client-..." for a command; empty: nobody leads
  std::uint64_t token = 0;  // the term: greater than that of every leader before; 0: nobody leads
};

// The copy differed from the coordinator's state at the same revision, which must never happen: a
// fault of this process's memory or disk, or of Waggle. The state is pulled anew.
struct DivergedCopy {
  std::uint64_t revision = 0;
};

// Any may be empty.
struct AgentEvents {
  std::function<void(const StateChange&)> on_change = {};
  std::function<void(const EphemeralChange&)> on_ephemeral = {};
  std::function<void(const SettledWrite&)> on_settled = {};
  std::function<void(const LinkStatus&)> on_link = {};
  std::function<void(const OfferSettlement&)> on_offer = {};
  std::function<void(const CatchUpReport&)> on_caught_up = {};
  std::function<void(const OverruledWrite&)> on_overruled = {};
  std::function<void(const LostClaim&)> on_claim_lost = {};
  // Handed over by another agent; renewed until it is released.
  std::function<void(const HeldClaim&)> on_claim_gained = {};
  // Who leads has changed, as this agent's copy has it; at the start too, where somebody leads.
  std::function<void(const LeaderChange&)> on_leader = {};
  // Once for each open proposal on which this agent may vote; what it returns is its vote, nothing:
  // it does not vote now. With `start_from_head` not of those that are open already. It is a
  // handler: see on_state_request.
  std::function<std::optional<Vote>(const ProposalView&)> on_proposal = {};
  // The same of a proposal with options; what it returns are those that this agent approves, or
  // ranks, the best first; none: it abstains; nothing: it does not vote now.
  std::function<std::optional<std::vector<std::string>>(const ProposalView&)> on_choice = {};
  std::function<void(const LostWrites&)> on_writes_lost = {};
  std::function<void(const DivergedCopy&)> on_diverged = {};
  // Answers each sync round with the application's current state. Unlike the other callbacks it
  // has its own thread and may block, which makes only this agent late. It must not destroy the
  // agent. If it throws, the agent does not answer. An invalid offer is left out.
  //
  // The calls of a handler run one at a time, but one that has run for 500 ms no longer delays the
  // next. Up to 16 run at once. The destructor waits for them.
  std::function<std::vector<StateOffer>(const RoundRequest&)> on_state_request = {};
  // A problem that belongs to no call: a refused write that neither wait() nor on_settled received
  // within 5 s, a loss whose callback is empty, a callback's exception, or what a closing agent
  // leaves behind. If this is empty or throws, the warning goes to standard error.
  std::function<void(const std::string&)> on_warning = {};
  std::function<void(const std::string& name)> on_subscription_expired = {};
  // Events of presence watches; see <waggle/presence.h>.
  std::function<void(const presence::WatchEvent&)> on_presence = {};
  // Changes in joined real-time categories; see <waggle/realtime.h>.
  std::function<void(const realtime::Change&)> on_realtime = {};
  // What an agent in interval mode does about a failed sync.
  std::function<void(const RecoveryEvent&)> on_recovery = {};
  // At most once a second.
  std::function<void(const CatchUpProgress&)> on_progress = {};
};

struct AgentStatus {
  LinkStatus link;
  StateVersion cursor;
  std::string digest;  // of the committed state at the cursor, 32 hexadecimal digits: equal at
                       // equal cursors, for every agent and the coordinator
  std::uint64_t keys = 0;
  std::uint64_t state_bytes = 0;
  std::uint64_t unsent = 0;  // writes without an answer yet
  std::map<std::string, std::uint64_t> counters;
};

struct ListOptions {
  std::string after = {};   // the last key of the previous page
  std::uint64_t limit = 0;  // 0: all keys
  bool reverse = false;
  bool keys_only = false;  // items have only `key` and `exists`, and do not count as received
  bool escape = false;     // a backslash in the pattern makes the next character literal
  std::uint64_t at_least = 0;
  std::chrono::milliseconds timeout = std::chrono::seconds(10);
  bool stubs_only = false;  // values of more than 1 MiB are not downloaded, and have no `bytes`
};

class SwarmAgent {
 public:
  // Does not wait for a coordinator. Failures: kRejected for an id, endpoint or directory that
  // can't be used; kUnavailable when another process has `data` open; kCorrupt for a damaged one.
  [[nodiscard]] static Expected<std::unique_ptr<SwarmAgent>> open(const AgentConfig& config,
                                                                  AgentEvents events = {});
  // Sends the queued writes, gives back prefetched tasks, and waits up to `drain_timeout` for the
  // answers. Only on_warning runs meanwhile. It does not wait in a callback or if the link is lost.
  // It then warns of unanswered writes, unreceived refusals, unsettled offers and held claims.
  // Unanswered writes stay in `data`, and may be lost without it. If a write or an offer is lost,
  // and neither leave() nor on_warning has reported that, the process exits with 6 instead of 0.
  //
  // It closes the connection without ending the session, so claims, entities and ephemeral keys
  // remain until they or the session expire. Another process can take the id at once. See leave().
  ~SwarmAgent();
  SwarmAgent(const SwarmAgent&) = delete;
  SwarmAgent& operator=(const SwarmAgent&) = delete;

  // As it was opened with.
  [[nodiscard]] const std::string& id() const;

  // ---- writing: never waits for the network. Failures: kRejected, and kOverloaded when 65,536
  // commands or 100,000 unanswered writes wait. The outcome comes by wait() or on_settled; it is
  // kOverloaded where the unanswered writes have more than 256 MiB.
  Expected<WriteTicket> put(std::string_view key, std::string_view text);
  Expected<WriteTicket> put_json(std::string_view key, std::string_view json);
  Expected<WriteTicket> put_bytes(std::string_view key, std::string_view bytes);
  // Writes the rest of a stream, up to 1 GiB. This blocks, like any write of more than 1 MiB, until
  // the value is queued in `data`, or uploaded if there is none. If the stream can seek, a call
  // that is repeated after a failure resumes the upload.
  Expected<WriteTicket> put_stream(std::string_view key, std::istream& in,
                                   ContentKind content = ContentKind::kBytes);
  Expected<WriteTicket> incr(std::string_view key, std::int64_t amount = 1);
  Expected<WriteTicket> add(std::string_view key, std::string_view element);
  Expected<WriteTicket> remove(std::string_view key, std::string_view element);
  Expected<WriteTicket> erase(std::string_view key);
  Expected<WriteTicket> write(const WriteGroup& group);
  // A change of a JSON register, made of this agent's view when it is written: an object that is
  // merged into the document and removes with null (RFC 7396), or a list of operations (RFC 6902).
  // If another agent changes the key meanwhile, the parts that it left alone apply, and the key's
  // policy decides the others. The rules differ only for a sealed or signed value, whose patch is a
  // concurrent put under kPolicy even if no part is contested. A patch that does not
  // fit is a kRejected outcome.
  enum class PatchRule : std::uint8_t { kUnchanged, kPolicy };
  Expected<WriteTicket> patch(std::string_view key, std::string_view patch,
                              PatchRule rule = PatchRule::kUnchanged);
  // A write that is made of what this agent's view holds of a key. `make` runs once, on the host's
  // thread, so nothing comes between what it is given and what it writes; it must not block. What
  // it throws or returns as a failure is the outcome. It cannot put a key that it gets as a stub.
  Expected<WriteTicket> update(std::string_view key,
                               std::function<Expected<WriteGroup>(const StateItem&)> make);
  // The outcome of a write. A refusal is a Failure with `write`. Other failures: kTimeout: not
  // answered yet; it stays on its way, so wait again. kNotFound: no such ticket, or more than 4,096
  // others were answered since.
  [[nodiscard]] Expected<WriteResult> wait(WriteTicket ticket, std::chrono::milliseconds timeout);
  // Writes and waits. It fails like write() and wait().
  [[nodiscard]] Expected<WriteResult> commit(const WriteGroup& group,
                                             std::chrono::milliseconds timeout);
  // Waits until every write so far is answered. If writes were refused since the last flush(), and
  // neither wait() nor on_settled received that, it fails with the first of them.
  // Like wait(), it lets `data` store the writes before it fails with kTimeout.
  [[nodiscard]] Expected<void> flush(std::chrono::milliseconds timeout);
  // Waits until every write so far is synced to `data` or answered, which needs no coordinator. It
  // reports a refused write like flush(). Other failures: kRejected without `data`, kUnknown if
  // that directory has failed, and kTimeout.
  [[nodiscard]] Expected<void> wait_stored(std::chrono::milliseconds timeout);

  // ---- reading: from the copy, this agent's own writes on top. With `at_least` it waits until the
  // copy holds that revision, which the WriteResult of any agent names (read your writes). Before
  // the first state arrives, it waits unless this agent wrote the key. Failures: kTimeout.
  // For a value of more than 1 MiB, the item has a `stub`, and get() downloads its `bytes`. It
  // fails if it cannot, and with kRejected above 64 MiB; use get_stream() then. Callbacks,
  // `WriteResult::standing` and `stubs_only` give such a value without its bytes. Until the key has
  // been read whole or replaced, a put other than put_stream() then fails with kRejected.
  [[nodiscard]] Expected<StateItem> get(
      std::string_view key, std::uint64_t at_least = 0,
      std::chrono::milliseconds timeout = std::chrono::seconds(10));
  // Writes a register's value to `out`, and returns its item without `bytes`. The value can have
  // any size. The timeout limits each silence.
  // Failures: kNotFound for an absent key; kUnavailable offline. `out` may then hold a part.
  [[nodiscard]] Expected<StateItem> get_stream(
      std::string_view key, std::ostream& out, std::uint64_t at_least = 0,
      std::chrono::milliseconds timeout = std::chrono::seconds(10));
  // Sorted by key. In the pattern `*` stands for any text, `?` for one byte. Of a list only the sum
  // of `pending` is known. It downloads large values like get(), up to 64 MiB in all. For only
  // their sizes and hashes, set ListOptions::stubs_only.
  [[nodiscard]] Expected<ItemList> list(
      std::string_view pattern = "*", std::uint64_t at_least = 0,
      std::chrono::milliseconds timeout = std::chrono::seconds(10));
  // One page of such a listing. A page with fewer than `limit` items is the last.
  [[nodiscard]] Expected<ItemList> list(std::string_view pattern, const ListOptions& options);
  // Calls `on_change` with each later change of the keys that match, until the result is destroyed.
  // Only those items count as received. For the current values, call list() afterwards. Clearing
  // the swarm arrives as deletions or as `cleared`. Ephemeral keys arrive with zero `from` and
  // `to`. In a partial replica this call blocks, and fails with kRejected unless a subscription
  // covers the pattern.
  [[nodiscard]] Expected<ScopedWatch> watch(std::string_view pattern,
                                            std::function<void(const StateChange&)> on_change);

  // ---- one key in the words of its type; see waggle/handles.h
  [[nodiscard]] AgentCounter counter(std::string key);
  [[nodiscard]] AgentGrowCounter grow_counter(std::string key);
  [[nodiscard]] AgentResettableCounter resettable_counter(std::string key);
  [[nodiscard]] AgentBoundedCounter bounded_counter(std::string key);
  [[nodiscard]] AgentSet set(std::string key);
  [[nodiscard]] AgentGrowSet grow_set(std::string key);
  [[nodiscard]] AgentRemoveWinsSet remove_wins_set(std::string key);
  [[nodiscard]] AgentFlag flag(std::string key);
  [[nodiscard]] AgentDisableFlag disable_flag(std::string key);
  [[nodiscard]] AgentOnce once(std::string key);
  [[nodiscard]] AgentMax max(std::string key);
  [[nodiscard]] AgentMin min(std::string key);
  [[nodiscard]] AgentMulti multi(std::string key);
  [[nodiscard]] AgentMap map(std::string key);
  [[nodiscard]] AgentList list_of(std::string key);
  [[nodiscard]] AgentText text(std::string key);
  // Of a prefix whose rule says ephemeral: presence, positions, what this agent is doing now.
  [[nodiscard]] AgentEphemeral ephemeral(std::string key);

  // ---- claims: who may write which keys for a time
  // A claim "leader/NAME" is a leader's: who holds it leads, and on_leader tells everybody whenever
  // that changes. Failures: kConflict when others hold it or wait,
  // kTimeout when they still do at the end of `wait`, kRejected for a pattern that matches all.
  // "~path/src/parser" claims files of a repository; see docs/features/files.md.
  // Where no coordinator answers, each call fails with kTimeout after AgentConfig::claim_timeout.
  [[nodiscard]] Expected<HeldClaim> claim(std::string_view pattern, ClaimOptions options = {});
  // Like claim(), but the result releases the claim when it is destroyed. It rejects tasks.
  [[nodiscard]] Expected<ScopedClaim> hold(std::string_view pattern,
                                           const ClaimOptions& options = {});
  // Takes one claim on up to 100 paths of a repository: all of them, or none. Renew, release or
  // hand it over by the `pattern` of the result. It fails like claim().
  [[nodiscard]] Expected<HeldClaim> claim_paths(const std::vector<std::string>& paths,
                                                const ClaimOptions& options = {});
  // Of one that this agent holds; the checkpoint, if one is given, is for whoever holds it next,
  // be it because this agent died. Failures: kDenied when it is not held any more.
  [[nodiscard]] Expected<HeldClaim> renew_claim(std::string_view pattern,
                                                std::optional<std::string> checkpoint = {});
  // Without a checkpoint the work is done, and nothing is left for the next holder.
  Expected<void> release_claim(std::string_view pattern,
                               std::optional<std::string> checkpoint = {});
  // Failures: kNotFound when no such agent is attached; the claim stays then.
  Expected<void> hand_over_claim(std::string_view pattern, std::string_view to,
                                 std::optional<std::string> checkpoint = {});
  [[nodiscard]] Expected<ClaimState> claim_state(std::string_view pattern);

  // ---- rounds
  // This agent's candidate for a register, answered when a synchronisation asks; not part of the
  // state until one takes it. Replaces an earlier one. Lost when the process ends.
  Expected<void> offer(std::string_view key, std::string_view text);
  Expected<void> offer(const StateOffer& offer);
  Expected<void> withdraw(std::string_view key);
  // One full synchronisation: the coordinator asks every member, resolves, commits and publishes.
  // A round that is not settled() is a Failure with `round`.
  [[nodiscard]] Expected<SyncResult> synchronize(const std::vector<std::string>& keys,
                                                 SyncOptions options = {});
  [[nodiscard]] Expected<SyncResult> synchronize_all(SyncOptions options = {});

  // ---- subscriptions, for a partial replica. Reading outside them fails with kRejected.
  // Replaces a subscription of the same name. While connected, waits until its keys have arrived.
  Expected<void> subscribe(const Subscription& subscription);
  Expected<void> unsubscribe(std::string_view name);
  [[nodiscard]] Expected<std::vector<SubscriptionStatus>> subscriptions();

  // ---- refused writes that nobody received, which stay in `data` until they are dismissed
  [[nodiscard]] Expected<std::vector<KeptWrite>> refused_writes();
  // Fails with kNotFound if no such write is kept.
  Expected<void> dismiss_refused(std::uint64_t number);
  // Moves that write to the outbox, or without a number all that can be sent again, and returns
  // them. Each keeps its base and time, and is kept again if it is refused. flush() waits for them.
  // Failures: kNotFound; kRejected if the named write cannot be sent again.
  Expected<std::vector<KeptWrite>> resend_refused(std::optional<std::uint64_t> number = {});

  // ---- any operation of docs/reference/operations.md, such as "revert" or "health"
  // Takes a JSON object, waits, and returns the JSON reply. It keeps its order with other calls. A
  // refusal is a Failure with `reply_json`. After kTimeout, a queued write stays on its way.
  Expected<std::string> call(std::string_view operation, std::string_view arguments_json = "{}",
                             std::chrono::milliseconds timeout = std::chrono::seconds(10));

  // ---- the link
  // Pulls what is missing now, whatever the broadcast says.
  [[nodiscard]] Expected<CatchUpReport> catch_up(std::chrono::milliseconds timeout);
  // Waits until it is attached and holds all that was committed until then.
  [[nodiscard]] Expected<void> wait_attached(std::chrono::milliseconds timeout);
  [[nodiscard]] Expected<AgentStatus> status();
  // Waits until all writes are answered, unless the link is lost, and ends the session. That frees
  // its id, claims, entities and ephemeral keys at once. What was not answered within `timeout`
  // stays in `data`; without `data` it is given up, which is the failure kUnknown, as is an
  // unsettled offer. It reports a refused write like flush(), after it has left. Nothing can be
  // written afterwards.
  Expected<void> leave(std::chrono::milliseconds timeout = std::chrono::seconds(2));

 private:
  friend class AgentHandle;
  friend class Mailbox;
  friend class NodeTree;
  friend class Presence;
  friend class Realtime;
  friend class TaskBoard;
  friend class TaskScope;
  struct Parts;
  Expected<StateItem> get_for_field(std::string_view key, std::vector<std::string> field,
                                    std::uint64_t at_least = 0,
                                    std::chrono::milliseconds timeout = std::chrono::seconds(10));
  Expected<WriteTicket> append(const std::string& key, std::vector<std::string> field,
                               std::vector<std::string> inserted, ItemType type);
  Expected<std::shared_ptr<const QueryResult>> await(const AwaitQuery& query);
  RunningTasks& running_tasks();
  Expected<WriteTicket> edit_tree(tree::Call call);
  Expected<std::vector<tree::Node>> read_tree(tree::Call call);
  Expected<WriteTicket> write_ephemeral(const std::string& key, std::optional<ContentKind> content,
                                        std::string bytes);
  Expected<std::shared_ptr<const presence::Response>> call_presence(presence::Call call);
  using RealtimeResult = Expected<std::shared_ptr<const realtime::Response>>;
  RealtimeResult call_realtime(realtime::Call call);
  Expected<void> post_realtime(realtime::Call call,
                               std::function<void(const RealtimeResult&)> done);
  explicit SwarmAgent(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace waggle
