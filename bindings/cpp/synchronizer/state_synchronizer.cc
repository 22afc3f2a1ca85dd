#include <algorithm>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <waggle/presence_types.h>
#include <waggle/state_synchronizer.h>

#include "base/element.h"
#include "base/glob.h"
#include "base/mutex.h"
#include "base/status.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/synchronizer/key_rule.h"
#include "bindings/cpp/synchronizer/memory_provider_parts.h"
#include "bindings/cpp/synchronizer/simulations.h"
#include "bindings/cpp/synchronizer/synchronizer_parts.h"
#include "bindings/cpp/synchronizer/voting_algorithm.h"
#include "client/patch_key.h"
#include "client/request_client.h"
#include "consensus/limits.h"
#include "coordinator/options.h"
#include "coordinator/schedules/schedule_document.h"
#include "features/presence/checks.h"
#include "protocol/writes/request_metadata.h"
#include "protocol/writes/shape.h"
#include "runtime/io/addresses/endpoint.h"
#include "runtime/io/blocked_signals.h"
#include "runtime/io/watched_files.h"
#include "runtime/monitoring/health_checks.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle {
namespace {

Status add_sync_schedule(const SyncSchedule& one, CoordinatorOptions& options) {
  const Result<Schedule> schedule = schedule_of(one);
  return schedule ? add_schedule(*schedule, options.schedules) : to_status(schedule);
}

Status add_anonymizers(const std::map<std::string, presence::Anonymizer>& anonymizers,
                       CoordinatorOptions& options) {
  for (const auto& [name, anonymizer] : anonymizers) {
    if (Status valid = presence::check_anonymizer(name, anonymizer); !valid) return valid;
    options.anonymizers[name] = std::make_shared<const presence::Anonymizer>(anonymizer);
  }
  return {};
}

using std::chrono::milliseconds;

std::string no_swarm(const std::string& swarm) {
  return fmt::format("there is no swarm '{}' here", swarm);
}

static_assert(static_cast<int>(Compress::kZstd) == static_cast<int>(Packing::kZstd));

// Null: there are none.
Result<AccessRulesPtr> to_access(const std::vector<AccessGrant>& grants, const Policies& policies) {
  if (grants.empty()) return nullptr;
  auto rules = std::make_shared<AccessRules>();
  for (const AccessGrant& grant : grants) {
    AccessRule rule{.agents = grant.agents, .swarms = grant.swarms, .keys = grant.keys};
    for (const std::string& name : grant.roles) {
      const VotingRole* role = policies.role(name);
      if (role == nullptr)
        return failed(Code::kRejected,
                      fmt::format("access: there is no role '{}' among `roles`", name));
      rule.members.insert(rule.members.end(), role->agents.begin(), role->agents.end());
    }
    for (const std::string& word : grant.allow) {
      const std::optional<Act> act = act_of(word);
      if (!act)
        return failed(Code::kRejected,
                      fmt::format("access: '{}' is not a permission; expected some of {}", word,
                                  act_names()));
      rule.allow.push_back(*act);
    }
    if (Status added = rules->add(std::move(rule)); !added)
      return std::unexpected(std::move(added.error()));
  }
  return rules;
}

Status take_limits(const AgentLimit& limit, CoordinatorRuntimeOptions& options) {
  const auto outside = [](const char* name, const char* expected) {
    return failed(Code::kRejected, fmt::format("limit.{}: expected {}", name, expected));
  };
  if (limit.burst.count() <= 0) return outside("burst", "a duration above 0");
  if (limit.value_bytes == 0 || limit.value_bytes > kLargeValueBytes)
    return outside("value_bytes", "1 to 1 GiB");
  if (limit.history > limits::kHistoryVersions) return outside("history", "at most 64");
  if (limit.queue_bytes <= limits::kFrameBytes) return outside("queue_bytes", "more than 4 MiB");
  AgentLimits& core = options.core.limits;
  core.messages = limit.messages_per_second;
  core.writes = limit.writes_per_second;
  core.bytes = limit.bytes_per_second;
  core.burst_millis = limit.burst.count();
  core.rounds = limit.rounds;
  core.keys = limit.keys;
  core.value_bytes = limit.value_bytes;
  core.history = limit.history;
  options.peer_queue_bytes = limit.queue_bytes;
  return {};
}

Result<CoordinatorRuntimeOptions> to_options(const SynchronizerConfig& config) {
  CoordinatorRuntimeOptions options;
  options.listen = config.listen;
  options.allow_remote = config.allow_remote;
  Result<LocalUsers> users = LocalUsers::named(config.allowed_users);
  if (!users) return std::unexpected(users.error());
  options.users = *std::move(users);
  if (config.key.empty() != config.authorized_keys.empty())
    return failed(Code::kRejected, "key and authorized_keys: expected both or none");
  options.key = config.key;
  options.authorized_keys = config.authorized_keys;
  options.data = config.data;
  options.store_key = config.store_key;
  options.sync = config.sync;
  options.accept_rollback = config.accept_rollback;
  options.disk_reserve_bytes = config.disk_reserve_bytes;
  options.memory_budget_bytes = config.memory_budget_bytes.value_or(UINT64_MAX);
  if (config.round_timeout.count() <= 0 || config.heartbeat.count() <= 0)
    return failed(Code::kRejected, "round_timeout and heartbeat must be above 0");
  options.core.round_timeout_millis = config.round_timeout.count();
  options.core.beat.interval_millis = bounded(config.heartbeat).count();
  if (const Status limits = take_limits(config.limit, options); !limits)
    return std::unexpected(limits.error());
  if (const Status added = add_mergers(config.mergers, options.core.policies); !added)
    return std::unexpected(added.error());
  std::vector<Policy> policies;
  for (const KeyRule& rule : config.rules) {
    Policy policy = to_policy(rule.resolve);
    const Result<std::string> prefix = policy_prefix(rule.prefix);
    if (!prefix) return std::unexpected(prefix.error());
    policy.prefix = *prefix;
    if (rule.type) policy.type = static_cast<ValueType>(*rule.type);
    if (rule.timeout) policy.timeout_millis = rule.timeout->count();
    if (rule.priority) policy.priority = static_cast<Priority>(*rule.priority);
    policy.history = rule.history;
    policy.amend_millis = rule.amend.count();
    if (rule.parked_for) policy.parked_millis = rule.parked_for->count();
    policy.ephemeral = rule.ephemeral;
    if (rule.time_to_live) policy.live_millis = rule.time_to_live->count();
    policy.elements_max = rule.elements_max;
    policy.late_write = rule.apply_late_writes ? LateWrite::kApply : LateWrite::kConflict;
    policy.packing = static_cast<Packing>(rule.compress);
    policy.vote_permille = rule.vote_permille;
    for (const std::string& voter : rule.voters) policy.voters.insert(AgentId(voter));
    policy.min_voters = rule.min_voters;
    policy.claim_grace_millis = rule.claim_grace.count();
    policy.sealed = rule.sealed;
    policy.signed_writes = rule.signed_writes;
    policy.detach = rule.detach;
    if (!rule.inherits_guards) policy.waived = {true, true, true, true, true};
    if (Status set = set_validation(rule, policy); !set) return std::unexpected(set.error());
    if (policy.uses(Strategy::kCustom) && !policy.merger.empty() &&
        options.core.policies.merger(policy.merger) == nullptr)
      return failed(Code::kRejected, fmt::format("the rule for '{}' names the merger '{}', which "
                                                 "is not among `mergers`",
                                                 policy.prefix, policy.merger));
    policies.push_back(std::move(policy));
  }
  if (Status added = options.core.policies.add_all(std::move(policies)); !added)
    return std::unexpected(std::move(added.error()));
  for (const VotingRoleRule& rule : config.roles) {
    VotingRole role;
    for (const std::string& agent : rule.agents) role.agents.insert(AgentId(agent));
    if (rule.weight) {
      if (!(*rule.weight >= 0 && *rule.weight <= limits::kVoteWeight))
        return failed(Code::kRejected,
                      fmt::format("the role '{}': expected a weight from 0 to 1000, got {}",
                                  rule.name, *rule.weight));
      role.weight = to_thousandths(*rule.weight);
    }
    if (Status added = options.core.policies.add_role(rule.name, std::move(role)); !added)
      return std::unexpected(std::move(added.error()));
  }
  if (Status added = add_algorithms(config.algorithms, options.core.algorithms); !added)
    return std::unexpected(std::move(added.error()));
  for (const auto& [category, simulation] : config.simulations) {
    Result<realtime::SimulationPtr> checked = to_authority(category, simulation);
    if (!checked) return std::unexpected(checked.error());
    options.core.simulations[category] = *checked;
  }
  if (Status added = add_anonymizers(config.anonymizers, options.core); !added)
    return std::unexpected(std::move(added.error()));
  for (const SyncSchedule& one : config.schedules)
    if (Status added = add_sync_schedule(one, options.core); !added)
      return std::unexpected(added.error());
  Result<AccessRulesPtr> access = to_access(config.access, options.core.policies);
  if (!access) return std::unexpected(std::move(access.error()));
  options.core.access = std::move(*access);
  return options;
}

std::string as_text(const Comparable& value) {
  if (const auto* text = std::get_if<std::string>(&value)) return *text;
  if (const auto* real = std::get_if<double>(&value)) return fmt::to_string(*real);
  if (const auto* natural = std::get_if<std::uint64_t>(&value)) return fmt::to_string(*natural);
  return fmt::to_string(std::get<std::int64_t>(value));
}

// What a MemoryProvider shows of an item: the bare value; what holds several, one a line.
std::string as_text(const StateItem& item) {
  std::string lines;
  switch (item.type) {
    case ItemType::kRegister:
    case ItemType::kText:
      return item.bytes;
    case ItemType::kCounter:
    case ItemType::kGrowCounter:
    case ItemType::kResettableCounter:
    case ItemType::kBoundedCounter:
      return item.decimal ? item.decimal->total.text : std::to_string(item.number);
    case ItemType::kMax:
    case ItemType::kMin:
      return as_text(item.comparable);
    case ItemType::kOnceFlag:
    case ItemType::kEnableFlag:
    case ItemType::kDisableFlag:
      return item.on ? "true" : "false";
    case ItemType::kSet:
    case ItemType::kGrowSet:
    case ItemType::kRemoveWinsSet:
    case ItemType::kList:
      for (const std::string& element : item.elements)
        lines.append(object_in(element).value_or(element)).append("\n");
      return lines;
    case ItemType::kMultiRegister:
      for (const SiblingValue& sibling : item.siblings) lines += sibling.bytes + "\n";
      return lines;
    case ItemType::kMap:
      for (const StateItem& field : item.fields) lines += field.key + "\t" + as_text(field) + "\n";
      return lines;
  }
  return lines;
}

// Reloads the authorized keys when they change, until the result is destroyed.
std::jthread follow_keys(WatchedFiles& keys, CoordinatorRuntime& runtime) {
  return std::jthread([&](const std::stop_token& stop) {
    const std::chrono::milliseconds interval(WatchedFiles::kPollInterval.count);
    Mutex mutex;
    MutexLock lock(mutex);
    std::condition_variable_any stopped;
    while (!stopped.wait_for(lock, stop, interval, [&] { return stop.stop_requested(); }))
      if (keys.poll()) std::ignore = keys.load([&] { return runtime.reload(); });
  });
}

}  // namespace

// ---- opening and closing -----------------------------------------------------------------------

Expected<std::unique_ptr<StateSynchronizer>> StateSynchronizer::open(
    const SynchronizerConfig& config) {
  Result<CoordinatorRuntimeOptions> options = to_options(config);
  if (!options) return failure_of(options);
  if (const Status usable = check_can_open_store(config.data); !usable) return failure_of(usable);
  std::shared_ptr<WatchedFiles> keys;
  if (!config.key.empty()) {
    keys = std::make_shared<WatchedFiles>(std::vector{config.authorized_keys});
    options->counters = [keys] { return StatusCounters{{kAccessFilesFailing, keys->failing()}}; };
  }
  const BlockedSignals blocked;
  Result<std::unique_ptr<CoordinatorRuntime>> runtime = CoordinatorRuntime::open(*options);
  if (!runtime) return failure_of(runtime);
  auto parts = std::make_unique<Parts>();
  parts->runtime = std::move(*runtime);
  parts->endpoint = parts->runtime->endpoint();
  parts->level = parts->runtime->level();
  parts->clients.emplace(cli::ClientOptions{
      .coordinator = parts->endpoint,
      .swarm = {},
      .timeout_millis = kAnswerMillis,
      .open_port = [&open = *parts->runtime](const SwarmId&) { return open.local_port(); }});
  if (config.beacon) {
    auto beacon =
        start_beacon(parts->runtime->endpoint(), parts->runtime->fingerprint(), config.beacon_port);
    if (!beacon) return failure_of(beacon);
    parts->beacon = *std::move(beacon);
  }
  parts->thread = std::thread([parts = parts.get(), keys] {
    const std::jthread following = keys ? follow_keys(*keys, *parts->runtime) : std::jthread();
    parts->running_on = std::this_thread::get_id();
    Status ended = parts->runtime->run();
    parts->running_on = std::thread::id();
    const std::lock_guard lock(parts->mutex);
    parts->ended = std::move(ended);
    parts->stopped = true;
    parts->beacon.reset();
  });
  if (!config.data.empty())
    parts->exit_hook.set(/*has_store=*/true, {}, [&open = *parts](auto /*deadline*/) {
      open.stop();
      open.runtime->close_store();
    });
  return std::unique_ptr<StateSynchronizer>(new StateSynchronizer(std::move(parts)));
}

Expected<std::unique_ptr<StateSynchronizer>> StateSynchronizer::connect(
    const CoordinatorAddress& address) {
  Result<std::vector<std::string>> group_keys = group_keys_or_default(address.group_keys);
  if (!group_keys) return failure_of(group_keys);
  auto parts = std::make_unique<Parts>();
  parts->endpoint = coordinator_or_default(address.coordinator);
  parts->clients.emplace(cli::ClientOptions{address.coordinator,
                                            {},
                                            bounded(address.timeout).count(),
                                            address.key,
                                            address.coordinator_key,
                                            *std::move(group_keys)});
  const Expected<Level> level = parts->with_client<Level>(
      "default", "connect()", [](RequestClient& client) { return client.welcome().level; });
  if (!level) return std::unexpected(level.error());
  parts->level = *level;
  return std::unique_ptr<StateSynchronizer>(new StateSynchronizer(std::move(parts)));
}

StateSynchronizer::StateSynchronizer(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
StateSynchronizer::~StateSynchronizer() {
  if (!parts_->exit_hook.release()) std::ignore = parts_.release();
}

Expected<void> StateSynchronizer::Parts::check_thread(std::string_view call) const {
  if (running_on != std::this_thread::get_id()) return {};
  const InCallback in_callback;
  return may_block(call);
}

Expected<void> StateSynchronizer::Parts::check_running() {
  const std::lock_guard lock(mutex);
  if (!stopped) return {};
  return failure(StatusCode::kUnavailable,
                 ended ? "the synchronizer was stopped" : "it ended: " + ended.error().text);
}

Expected<void> StateSynchronizer::stop() {
  if (Expected<void> may = parts_->check_thread("stop()"); !may) return may;
  parts_->stop();
  parts_->clients->close_idle();
  const std::lock_guard lock(parts_->mutex);
  parts_->stopped = true;
  if (!parts_->ended) return failure_of(parts_->ended);
  return {};
}

Expected<void> StateSynchronizer::reload_keys() {
  if (!parts_->runtime)
    return failure(StatusCode::kRejected, "a coordinator in another process reloads its own keys");
  if (Status read = parts_->runtime->reload(); !read) return failure_of(read);
  return {};
}

std::string StateSynchronizer::endpoint() const {
  return parts_->endpoint;
}
Durability StateSynchronizer::durability() const {
  return static_cast<Durability>(parts_->level);
}
std::string StateSynchronizer::notice() const {
  return parts_->runtime ? parts_->runtime->notice() : std::string();
}

// ---- full synchronisation ----------------------------------------------------------------------

Expected<SyncResult> StateSynchronizer::Parts::synchronize(const std::string& swarm,
                                                           const SyncRequest& request,
                                                           std::string_view what) {
  const Expected<SyncReport> report = with_client<SyncReport>(
      swarm, what, [&](RequestClient& client) { return client.synchronise(request); });
  if (!report) return std::unexpected(report.error());
  return checked(to_result(*report));
}

Expected<SyncResult> StateSynchronizer::synchronize_state(const std::string& swarm,
                                                          const std::string& key,
                                                          milliseconds timeout) {
  return synchronize_state(swarm, std::vector<std::string>{key}, SyncOptions{.timeout = timeout});
}

Expected<SyncResult> StateSynchronizer::synchronize_state(const std::string& swarm,
                                                          const std::vector<std::string>& keys,
                                                          const SyncOptions& options) {
  auto request = round_with<SyncRequest>(options);
  request.keys = to_keys(keys);
  return parts_->synchronize(swarm, request, "synchronize_state()");
}

Expected<SyncResult> StateSynchronizer::synchronize_swarm(const std::string& swarm,
                                                          const SyncOptions& options) {
  auto request = round_with<SyncRequest>(options);
  request.all = true;
  return parts_->synchronize(swarm, request, "synchronize_swarm()");
}

// ---- the state ---------------------------------------------------------------------------------

namespace {

// When commits come in between the pages of a list: the keys as they were at one revision.
Result<ItemList> list_at_once(RequestClient& client, const std::string& pattern) {
  const std::string_view glob = pattern.empty() ? "*" : std::string_view(pattern);
  Result<RequestClient::Delta> state =
      client.delta({}, std::string(glob_prefix(glob)), true, kAnswerMillis);
  if (!state) return std::unexpected(std::move(state.error()));
  ItemList items;
  items.at = to_version(state->to);
  for (const Change& change : state->changes)
    if (glob_match(glob, change.key.value()))
      items.items.push_back(to_item(change.key, change.record.get()));
  std::ranges::sort(items.items, {}, &StateItem::key);
  return items;
}

}  // namespace

Expected<QueryResult> StateSynchronizer::Parts::query(const std::string& swarm,
                                                      std::string_view what, const Ask& ask) {
  return with_client<QueryResult>(
      swarm, what, [&](RequestClient& client) { return client.query(ask, kAnswerMillis); });
}

Expected<WriteResult> StateSynchronizer::Parts::write(
    const std::string& swarm, std::string_view what,
    const std::function<Result<Outcome>(RequestClient&)>& send) {
  const Expected<Outcome> outcome = with_client(swarm, what, send);
  if (!outcome) return std::unexpected(outcome.error());
  WriteResult result = to_result(*outcome);
  if (result.standing) unloaded.note(swarm, *result.standing);
  return checked(std::move(result));
}

Expected<StateItem> StateSynchronizer::get_state(const std::string& swarm, const std::string& key,
                                                 std::uint64_t at_least) {
  return parts_->unloaded.load(
      swarm, parts_->find(swarm, key, at_least),
      [&](const std::string& name, std::ostream& out) { return get_stream(swarm, name, out); });
}

Expected<StateItem> StateSynchronizer::Parts::find(const std::string& swarm, const std::string& key,
                                                   std::uint64_t at_least) {
  const Expected<QueryResult> result =
      query(swarm, "get_state()", GetQuery{{Key(key)}, Revision(at_least)});
  if (!result) return std::unexpected(result.error());
  if (result->changes.empty())
    return failure(StatusCode::kInternal, "the reply does not contain the requested key");
  return to_item(result->changes.front().key, result->changes.front().record.get());
}

Expected<StateItem> StateSynchronizer::get_stream(const std::string& swarm, const std::string& key,
                                                  std::ostream& out) {
  for (ReadAttempts attempts;;) {
    Expected<StateItem> item = parts_->find(swarm, key);
    if (!item) return item;
    item = parts_->with_client<StateItem>(swarm, "get_stream()", [&](RequestClient& client) {
      return copy_value(*std::move(item), out, client.sealing().keys() != nullptr,
                        [&](const Stub& stub, const ValueSink& sink) {
                          return client.read_value(Key(key), stub, attempts.watch(sink),
                                                   kAnswerMillis);
                        });
    });
    if (item) parts_->unloaded.note(swarm, *item, /*loaded=*/true);
    if (item || !attempts.may_repeat({static_cast<Code>(item.error().code), {}})) return item;
  }
}

Expected<ItemList> StateSynchronizer::list_state(const std::string& swarm,
                                                 const std::string& pattern, bool stubs_only) {
  return parts_->unloaded.list(
      swarm, stubs_only, [&] { return parts_->list(swarm, pattern); },
      [&](const std::string& key, std::ostream& out) { return get_stream(swarm, key, out); });
}

Expected<ItemList> StateSynchronizer::Parts::list(const std::string& swarm,
                                                  const std::string& pattern) {
  return with_client<ItemList>(swarm, "list_state()",
                               [&](RequestClient& client) -> Result<ItemList> {
                                 ItemList items;
                                 ListQuery page;
                                 page.glob = pattern;
                                 while (true) {
                                   Result<QueryResult> result = client.query(page, kAnswerMillis);
                                   if (!result) return std::unexpected(std::move(result.error()));
                                   const StateVersion at = to_version(result->at);
                                   if (!items.items.empty() && at != items.at)
                                     return list_at_once(client, pattern);
                                   items.at = at;
                                   for (StateItem& item : to_items(result->changes))
                                     items.items.push_back(std::move(item));
                                   if (!result->more || result->changes.empty()) return items;
                                   page.after = result->changes.back().key;
                                 }
                               });
}

Expected<StateVersion> StateSynchronizer::get_state_version(const std::string& swarm) {
  return parts_->query(swarm, "get_state_version()", GetQuery{})
      .transform([](const QueryResult& result) { return to_version(result.at); });
}

Expected<std::uint64_t> StateSynchronizer::get_state_version(const std::string& swarm,
                                                             const std::string& key) {
  return parts_->find(swarm, key).transform([](const StateItem& item) {
    return item.exists ? item.version : 0;
  });
}

namespace {

// Positions, and what a removal or a reset takes away, are those of the newest state.
bool speaks_of_what_stands(const Entry& entry) {
  return !std::holds_alternative<PutOp>(entry.op) && !std::holds_alternative<DeleteOp>(entry.op) &&
         !std::holds_alternative<IncrOp>(entry.op) && !std::holds_alternative<SetAddOp>(entry.op);
}

}  // namespace

Expected<WriteResult> StateSynchronizer::write(const std::string& swarm, const WriteGroup& group) {
  for (const Entry& entry : group.parts().entries)
    if (std::holds_alternative<ExpectUnchanged>(entry.expect))
      return failure(StatusCode::kRejected,
                     "if_unchanged() needs an agent's replica; "
                     "give if_version()");
  return parts_->write(swarm, "write()", [&](RequestClient& client) -> Result<Outcome> {
    Result<std::vector<Entry>> entries = entries_of(group, [&](const Key& key, ValueSource source) {
      return client.store_value(key, std::move(source), kAnswerMillis);
    });
    if (!entries) return std::unexpected(std::move(entries.error()));
    if (Status safe = parts_->unloaded.admit(swarm, group); !safe)
      return std::unexpected(std::move(safe.error()));
    if (const auto entry = std::ranges::find_if(*entries, speaks_of_what_stands);
        entry != entries->end()) {
      const auto newest = client.query(GetQuery{{entry->key}, {}}, kAnswerMillis);
      if (!newest && newest.error().code != Code::kNotFound) return std::unexpected(newest.error());
    }
    return client.write(std::move(*entries), kAnswerMillis);
  });
}

Expected<WriteResult> StateSynchronizer::put_state(const std::string& swarm, const std::string& key,
                                                   const std::string& text) {
  return write(swarm, WriteGroup().put(key, text));
}

Expected<WriteResult> StateSynchronizer::patch_state(const std::string& swarm,
                                                     const std::string& key,
                                                     const std::string& patch) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  const Result<PatchForm> form = patch_form_of(patch);
  if (!form) return failure_of(form);
  return parts_->write(swarm, "patch_state()", [&](RequestClient& client) {
    return patch_key(client, {Key(key), patch, {}}, kAnswerMillis);
  });
}

Expected<WriteResult> StateSynchronizer::clear_state(const std::string& swarm,
                                                     const std::string& key) {
  return write(swarm, WriteGroup().erase(key));
}

namespace {

Expected<WriteResult> clear_swarm(auto& parts, const std::string& swarm, const Metadata& metadata) {
  return parts.write(swarm, "clear_state()", [&](RequestClient& client) {
    // Else clearing it would begin it.
    const Result<QueryResult> found = client.query(StatusQuery{}, kAnswerMillis);
    if (!found) return Result<Outcome>(std::unexpected(found.error()));
    if (std::ranges::none_of(found->swarms,
                             [&](const SwarmInfo& one) { return one.swarm.value() == swarm; }))
      return Result<Outcome>(failed(Code::kNotFound, no_swarm(swarm)));
    return client.write({Entry{Key(), {}, ClearOp{}, metadata}}, kAnswerMillis);
  });
}

}  // namespace

Expected<WriteResult> StateSynchronizer::clear_state(const std::string& swarm) {
  return clear_swarm(*parts_, swarm, {});
}

Expected<WriteResult> StateSynchronizer::force_clear_state(const std::string& swarm) {
  return clear_swarm(*parts_, swarm, {{kForceMetadata, "true"}});
}

// ---- members -----------------------------------------------------------------------------------

Expected<std::vector<AgentPresence>> StateSynchronizer::agents(const std::string& swarm) {
  const Expected<QueryResult> result = parts_->with_client<QueryResult>(
      swarm, "agents()", [](RequestClient& client) { return client.agents({}, kAnswerMillis); });
  if (!result) return std::unexpected(result.error());
  std::vector<AgentPresence> agents;
  for (const AgentInfo& info : result->agents)
    agents.push_back({.agent = info.agent.value(),
                      .observer = info.role == Role::kObserver,
                      .attached = info.attached,
                      .health = std::string(to_text(info.health)),
                      .cursor = to_version(info.cursor),
                      .heard_ago = milliseconds(info.heard_millis_ago)});
  return agents;
}

Expected<std::string> StateSynchronizer::digest(const std::string& swarm) {
  const Expected<QueryResult> result = parts_->query(swarm, "digest()", StatusQuery{});
  if (!result) return std::unexpected(result.error());
  for (const SwarmInfo& info : result->swarms)
    if (info.swarm.value() == swarm) return to_hex(info.digest);
  return failure(StatusCode::kNotFound, no_swarm(swarm));
}

std::unique_ptr<MemoryProvider> StateSynchronizer::memory(const std::string& swarm) {
  auto parts = std::make_unique<MemoryProvider::Parts>();
  const auto blame = [failure = parts->window_failure](const Failure& why) {
    // A swarm that is not there yet is an empty one.
    if (why.code != StatusCode::kNotFound) *failure = Error{static_cast<Code>(why.code), why.text};
  };
  NamespaceStore::SynchronizedState window;
  window.retrieve = [this, swarm, blame](const std::string& key) -> std::optional<std::string> {
    const Expected<StateItem> item = parts_->find(swarm, key);
    if (!item) blame(item.error());
    if (!item || !item->exists) return std::nullopt;
    if (item->content == ContentKind::kSealed) {
      blame({StatusCode::kDenied, fmt::format("'{}' can't be read here: {}", key, item->sealed)});
      return std::nullopt;
    }
    if (!item->stub) return as_text(*item);
    std::ostringstream whole;
    const Expected<StateItem> read = get_stream(swarm, key, whole);
    if (!read) blame(read.error());
    return read ? std::optional(std::move(whole).str()) : std::nullopt;
  };
  window.list_keys = [this, swarm, blame](const std::string& pattern) {
    std::vector<std::string> keys;
    const Expected<ItemList> list = parts_->list(swarm, pattern);
    if (!list) blame(list.error());
    if (list)
      for (const StateItem& item : list->items) keys.push_back(item.key);
    return keys;
  };
  // In memory: nothing that could fail.
  parts->memory = std::make_unique<NamespaceStore>(std::move(window));
  return std::make_unique<MemoryProvider>(std::move(parts));
}

}  // namespace waggle
