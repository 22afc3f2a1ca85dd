#pragma once

// A coordinator within your process: it orders the commits of its swarms, makes them durable, tells
// every agent, and brings those who were away up to date. What `waggle serve` runs, as an object.
//
//   auto hive = StateSynchronizer::open({});                    // in memory, any free port
//   auto agent = SwarmAgent::open({.coordinator = (*hive)->endpoint(), ...});
//   auto result = (*hive)->synchronize_state("bees", "nest", std::chrono::seconds(10));
//
// connect() gives the same calls on a coordinator that runs elsewhere.
//
// It runs on threads of its own. Thread-safe; all calls but endpoint() and stop() wait for its
// answer and are refused with kRejected within a callback of an agent, whose thread may be needed
// for it. A swarm begins with its first member or write; asking about another gives kNotFound.

#include <chrono>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include <waggle/conflict_resolver.h>
#include <waggle/consensus.h>
#include <waggle/decisions.h>
#include <waggle/group.h>
#include <waggle/memory_provider.h>
#include <waggle/presence_types.h>
#include <waggle/realtime_types.h>
#include <waggle/tasks.h>
#include <waggle/types.h>

namespace waggle {

// Of values of 512 bytes and more on their way to readers, where it saves more than 30 %; with both
// also against the version that the reader has.
enum class Compress : std::uint8_t { kAuto, kNone, kLz4, kZstd };

// Rules for the keys that begin with a prefix; the longest that fits counts.
struct KeyRule {
  std::string prefix;  // empty: the default
  // For registers; counters and sets always merge.
  ResolverRule resolve = {.strategy = ResolveBy::kDefault};
  std::optional<ItemType> type = {};                      // fixed for all keys of the prefix
  std::optional<std::chrono::milliseconds> timeout = {};  // of a round
  std::optional<SyncPriority> priority = {};
  // So long after a round a late answer may still change its outcome, where nobody wrote the key.
  std::chrono::milliseconds amend{0};
  std::optional<std::uint32_t> history =
      {};  // earlier versions kept: 0..64; 16 with kMerge, else 0
  std::optional<std::chrono::milliseconds> parked_for = {};  // then a conflict is dismissed
  // Keeps the keys in memory only, until their writer's session ends or `time_to_live` passes. Of
  // the other settings, only `sealed`, `schema` and `validate` apply. See SwarmAgent::ephemeral().
  bool ephemeral = false;
  std::optional<std::chrono::milliseconds> time_to_live =
      {};                                          // without a write; then it is deleted
  std::optional<std::uint64_t> elements_max = {};  // of a set, map, list or text
  // A write of an absent key by an agent that was away for longer than deletions are remembered is
  // a conflict, or applied.
  bool apply_late_writes = false;
  // Above 500: its keys are written by proposals only, approved by at least so many of 1000 of all
  // members, or of `voters` where they are named. With kQuorum, `voters` are those of its rounds.
  std::uint32_t vote_permille = 0;
  std::vector<std::string> voters = {};
  std::chrono::milliseconds claim_grace{0};  // a claim stays so long without its holder
  Compress compress = Compress::kAuto;
  // Takes only values that their writer encrypted with a group key, which this process does not
  // have (AgentConfig::group_keys); nothing that merges them. Allowed for ephemeral keys too.
  bool sealed = false;
  // The text of a JSON Schema (draft 2020-12 or 7) that every value must match. Empty: none.
  std::string schema = {};
  // Checks the key and the value that it would have, after the schema. A Failure or an exception
  // refuses the write. It runs on the coordinator's thread, perhaps more than once for a write, so
  // it must be quick and deterministic, and must not call the coordinator or an agent.
  std::function<Expected<void>(const StateItem&)> validate = {};
  // Makes `schema` check strings whose "format" is date, date-time, email, uri or uuid.
  bool check_formats = false;
  // With kQuorum: a round decides nothing while its roster has fewer voters.
  std::uint32_t min_voters = 0;
  // Keeps registers of any size on disk only, as WriteGroup::detach() does. They are not merged.
  bool detach = false;
  // Takes only registers that their writer has signed, which needs SynchronizerConfig::key.
  bool signed_writes = false;
  // A rule inherits `sealed`, `signed_writes`, `schema`, `validate`, `vote_permille` and `voters`
  // from shorter prefixes, unless it sets them itself. If this is false, it has only its own.
  bool inherits_guards = true;
};

// Agents that vote with one weight, under a name that proposals use (ProposalDraft::roles).
struct VotingRoleRule {
  std::string name;
  std::vector<std::string> agents;
  // 0 to 1000; of an agent with several roles the largest counts. None: 1; of "primary-expert" 3,
  // "expert" 2, "manager" 1.5.
  std::optional<double> weight = {};
};

// What some agents may do with some keys. Without a grant everybody who is let in may everything;
// with one, nobody may what none grants. Calls of this process may everything.
struct AccessGrant {
  std::vector<std::string> agents;          // ids or patterns of them; "*": everybody
  std::vector<std::string> roles = {};      // of SynchronizerConfig::roles
  std::vector<std::string> swarms = {"*"};  // patterns
  std::vector<std::string> keys = {"*"};    // patterns
  std::vector<std::string> allow = {};      // read, write, propose, vote, claim, sync, administer
};

// What each agent may do, so that one that lost its mind harms no other. Beyond: its writes wait
// and what it asks is answered `overloaded`, both with the time to come back. 0: no limit. Your own
// calls of a StateSynchronizer are not counted.
struct AgentLimit {
  std::uint64_t messages_per_second = 50'000;
  std::uint64_t writes_per_second = 250'000;  // a message may carry many
  std::uint64_t bytes_per_second = std::uint64_t{256} << 20;
  std::chrono::milliseconds burst = std::chrono::seconds(2);  // that brings what may come at once
  std::uint32_t rounds = 32;                                  // synchronisations that are not over
  std::uint64_t keys = 0;  // live ones of a swarm that it wrote last; then it makes no new one
  std::size_t value_bytes = std::size_t{1} << 30;   // 1 to 1 GiB; above 1 MiB only for registers
  std::uint32_t history = 64;                       // earlier versions of a key, at most; 0: none
  std::size_t queue_bytes = std::size_t{16} << 20;  // that wait for it, when it reads too slowly
};

// A periodic sync round, or with `task` a recurring task; see docs/features/recurring-tasks.md.
// Rounds of one schedule never overlap.
struct SyncSchedule {
  std::string name;
  std::string swarm = {};
  std::vector<std::string> keys = {"*"};  // keys or globs
  std::chrono::milliseconds every{0};
  SyncPriority priority = SyncPriority::kNormal;
  std::uint32_t min_offers = 0;        // see SyncOptions
  std::string cron = {};               // instead of `every`, such as "30 9 * * mon-fri"
  std::string time_zone = "UTC";       // of `cron`
  std::optional<TaskDraft> task = {};  // without `id`, `after` and `not_before`
  bool overlap = false;                // adds the task even while an earlier one is open
};

struct SynchronizerConfig {
  std::string listen = "tcp://127.0.0.1:*";  // `*`: any free port; or ipc:///path
  bool allow_remote = false;  // listening beyond this machine without keys is refused without it
  // With a secret key of `waggle keys new` every connection is encrypted, and only keys in the file
  // of `waggle keys authorize` are let in, each for the agent that it names. Files, both or none.
  std::string key = {};
  std::string authorized_keys = {};
  std::string data = {};  // the store's directory; empty: in memory
  // A secret key's file, as above: the store's files are encrypted. Always the same one, or none.
  std::string store_key = {};
  bool sync = true;              // false: acknowledged writes may be lost by a power failure
  bool accept_rollback = false;  // open although acknowledged commits are missing: a new epoch
  std::uint64_t disk_reserve_bytes = std::uint64_t{256} << 20;  // below it writes are refused
  std::chrono::milliseconds round_timeout = std::chrono::seconds(10);
  // How often agents and coordinator hear of each other. Who is silent for nine of them is gone:
  // its claims end, and its id is free. That is the lease: 45 s.
  std::chrono::milliseconds heartbeat = std::chrono::seconds(5);
  AgentLimit limit = {};
  std::vector<KeyRule> rules = {};
  std::vector<VotingRoleRule> roles = {};
  std::vector<AccessGrant> access = {};
  std::vector<CustomMerger> mergers = {};        // that rules may name
  std::vector<VotingAlgorithm> algorithms = {};  // that proposals may name
  std::vector<SyncSchedule> schedules = {};
  // Announces this coordinator on the local network, for agents whose coordinator is "auto".
  bool beacon = false;
  std::uint16_t beacon_port = 4600;  // UDP
  // By category: makes this coordinator the real-time authority in every swarm.
  std::map<std::string, realtime::Simulation> simulations = {};
  // By the name that entities give as presence::Privacy::anonymizer.
  std::map<std::string, presence::Anonymizer> anonymizers = {};
  // If set, writes that grow the state are deferred while the whole process uses more memory.
  // 0 stands for three quarters of its cgroup's limit, or of the machine's memory.
  std::optional<std::uint64_t> memory_budget_bytes = {};
  // Without keys, a local endpoint serves only this process's user, root, and these Unix users:
  // names, numeric ids, or "*" for everyone.
  std::vector<std::string> allowed_users = {};
};

// How to reach a running coordinator. The texts are as in AgentConfig.
struct CoordinatorAddress {
  std::string coordinator = {};
  std::string key = {};
  std::string coordinator_key = {};
  std::vector<std::string> group_keys = {};
  // For connecting, and for the answers to call() and history(). Other calls wait up to 30 s.
  std::chrono::milliseconds timeout = std::chrono::seconds(10);
};

// Empty texts match everything.
struct HistoryFilter {
  std::string key = {};
  std::string prefix = {};
  std::string by = {};                      // the writer
  std::optional<std::uint64_t> since = {};  // after this revision; none: from the oldest kept
  std::uint64_t limit = 0;  // stops at the end of the commit that reaches it; 0: no limit
};
// One change of one key.
struct PastWrite {
  std::uint64_t revision = 0;
  std::string key;
  std::string operation;  // such as "put"
  bool deleted = false;
  std::string writer;
  std::int64_t committed_millis = 0;  // since the Unix epoch
  std::uint64_t parent_version = 0;   // that it replaced; 0: the key was absent
};

// Times are RFC 3339 timestamps, or empty if there is none.
struct ScheduleStatus {
  std::string name;
  std::string swarm;
  bool paused = false;
  bool running = false;  // a round is in progress
  std::uint64_t runs = 0;
  std::string last_run;
  std::string last_outcome;  // a round's, or "added", "skipped", "refused" or "suspended"
  std::string text;          // explains that outcome
  std::string next_run;
};

struct AgentPresence {
  std::string agent;
  bool observer = false;
  bool attached = false;  // takes part in rounds
  std::string health;     // "healthy", "degraded", "critical", "failed"
  StateVersion cursor;
  std::chrono::milliseconds heard_ago{0};
};

struct TopologyInfo {
  std::uint64_t agent_count = 0;           // members that are attached
  std::vector<AgentPresence> agents = {};  // those members
};

class StateSynchronizer {
 public:
  // Failures: kRejected for a configuration that can't be, kDenied for listening beyond this
  // machine, kUnavailable when the address or the directory is in use, kCorrupt for a damaged
  // store.
  [[nodiscard]] static Expected<std::unique_ptr<StateSynchronizer>> open(
      const SynchronizerConfig& config);
  // For a coordinator that runs elsewhere, such as `waggle serve`. Its calls need the permissions
  // of `key`, and reconnect by themselves. stop() only disconnects, and reload_keys() is rejected.
  // Failures: kUnavailable if it does not answer, kDenied if it does not admit the key.
  [[nodiscard]] static Expected<std::unique_ptr<StateSynchronizer>> connect(
      const CoordinatorAddress& address);
  // stop().
  ~StateSynchronizer();
  StateSynchronizer(const StateSynchronizer&) = delete;
  StateSynchronizer& operator=(const StateSynchronizer&) = delete;

  // Reads the authorized keys again at once, which otherwise happens within two seconds of a
  // change. The sessions of removed keys end. An invalid line is a failure, but the others apply.
  Expected<void> reload_keys();
  // Where agents dial, with the port that was taken.
  [[nodiscard]] std::string endpoint() const;
  // What a commit's acknowledgement means.
  [[nodiscard]] Durability durability() const;
  // What people should know about how it was opened; may be empty.
  [[nodiscard]] std::string notice() const;

  // ---- full synchronisation: ask every member, resolve, commit, publish. A round that is not
  // settled() is a Failure with `round`.
  [[nodiscard]] Expected<SyncResult> synchronize_state(const std::string& swarm,
                                                       const std::string& key,
                                                       std::chrono::milliseconds timeout);
  [[nodiscard]] Expected<SyncResult> synchronize_state(const std::string& swarm,
                                                       const std::vector<std::string>& keys,
                                                       const SyncOptions& options = {});
  // Every key of the swarm.
  [[nodiscard]] Expected<SyncResult> synchronize_swarm(const std::string& swarm,
                                                       const SyncOptions& options = {});

  // ---- the state: as it is committed, linearizable.
  // What changed since a version of this swarm; from version {} the whole state.
  [[nodiscard]] Expected<DeltaResult> delta_sync(const std::string& swarm,
                                                 const StateVersion& since);
  // Passes that delta and each later one to `on_delta`, on this thread, until `stop` is requested.
  // It outlasts outages, and returns the last version. After a restore, a delta may be a
  // `snapshot`. Failures: kNotFound if the swarm of `since` is gone, kDenied, kRejected if
  // `on_delta` throws.
  [[nodiscard]] Expected<StateVersion> follow(
      const std::string& swarm, StateVersion since,
      const std::function<void(const DeltaResult&)>& on_delta, const std::stop_token& stop);
  // Oldest first. Failures: kStale if the log no longer reaches back to `since`.
  [[nodiscard]] Expected<std::vector<PastWrite>> history(const std::string& swarm,
                                                         const HistoryFilter& filter = {});
  // Failures: kStale when `at_least` is above the head. For large values, see SwarmAgent::get().
  [[nodiscard]] Expected<StateItem> get_state(const std::string& swarm, const std::string& key,
                                              std::uint64_t at_least = 0);
  // As SwarmAgent::get_stream(). To write a stream, use WriteGroup::put_stream().
  [[nodiscard]] Expected<StateItem> get_stream(const std::string& swarm, const std::string& key,
                                               std::ostream& out);
  // For large values, see SwarmAgent::list().
  [[nodiscard]] Expected<ItemList> list_state(const std::string& swarm,
                                              const std::string& pattern = "*",
                                              bool stubs_only = false);
  [[nodiscard]] Expected<StateVersion> get_state_version(const std::string& swarm);
  // 0: no such key.
  [[nodiscard]] Expected<std::uint64_t> get_state_version(const std::string& swarm,
                                                          const std::string& key);
  // A refusal is a Failure with `write`. kTimeout:
  // it is unknown whether the write was applied. What was put has seen what any call of this object
  // was told before; positions, removals and resets are of the newest state.
  [[nodiscard]] Expected<WriteResult> put_state(const std::string& swarm, const std::string& key,
                                                const std::string& text);
  [[nodiscard]] Expected<WriteResult> write(const std::string& swarm, const WriteGroup& group);
  // A change of a JSON register, as SwarmAgent::patch() has it: made of what is committed, and made
  // anew where somebody else wrote in between.
  [[nodiscard]] Expected<WriteResult> patch_state(const std::string& swarm, const std::string& key,
                                                  const std::string& patch);
  // Deletes one key, or everything in one commit.
  [[nodiscard]] Expected<WriteResult> clear_state(const std::string& swarm, const std::string& key);
  [[nodiscard]] Expected<WriteResult> clear_state(const std::string& swarm);
  // Like clear_state(swarm), which is denied if any key requires a vote, but deletes those too.
  [[nodiscard]] Expected<WriteResult> force_clear_state(const std::string& swarm);

  // ---- conflicts that wait for a person, and receipts of what rules chose
  [[nodiscard]] Expected<std::vector<WaitingConflict>> conflicts(const std::string& swarm,
                                                                 const std::string& pattern = "*");
  // An ordinary commit. kRejected: it is settled already.
  [[nodiscard]] Expected<WriteResult> settle(const std::string& swarm,
                                             const WaitingConflict& conflict,
                                             const ConflictChoice& choice);
  // Oldest first; without a key, of all keys. At least the newest 256 of a key are kept.
  [[nodiscard]] Expected<std::vector<ChoiceReceipt>> receipts(const std::string& swarm,
                                                              const std::string& key = {});

  [[nodiscard]] Expected<std::vector<AgentPresence>> agents(const std::string& swarm);
  // Without a swarm, these three cover all swarms.
  // Failures: kDenied if the list would be incomplete; call("schedule_list") gives the rest.
  [[nodiscard]] Expected<std::vector<ScheduleStatus>> schedules(const std::string& swarm = {});
  [[nodiscard]] Expected<TopologyInfo> get_topology_info(const std::string& swarm = {});
  // Sends a message to all members except `from_agent`, and returns how many got it.
  Expected<std::uint64_t> broadcast_message(const std::string& from_agent,
                                            const std::string& message_json,
                                            const std::string& swarm = {});
  // The digest of a swarm's state, as AgentStatus has it.
  [[nodiscard]] Expected<std::string> digest(const std::string& swarm);
  // Namespaces of your own in memory, and `synchronized_state` as a window on this swarm. It must
  // not be used after the synchronizer is gone.
  [[nodiscard]] std::unique_ptr<MemoryProvider> memory(const std::string& swarm);

  // Like SwarmAgent::call(), for the operations that need no agent.
  Expected<std::string> call(const std::string& swarm, std::string_view operation,
                             std::string_view arguments_json = "{}");

  // Takes no more, finishes what is decided, persists, closes. Calls that wait end with
  // kUnavailable. Agents keep their writes and come back to whoever serves the same data next.
  // Returns why it ended before, when it did.
  Expected<void> stop();

 private:
  struct Parts;
  explicit StateSynchronizer(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace waggle
