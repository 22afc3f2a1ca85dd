#include "cluster/node.h"

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

#include "base/mutex.h"
#include "cluster/balancer.h"
#include "cluster/capacity.h"
#include "cluster/node_health.h"
#include "cluster/node_setup.h"
#include "cluster/port_prober.h"
#include "cluster/public_endpoint.h"
#include "cluster/security.h"
#include "cluster/shard_outages.h"
#include "cluster/shard_replica.h"
#include "runtime/io/system_clock.h"
#include "runtime/server/server_keys.h"

namespace waggle::cluster {
namespace {

constexpr Millis kViewInterval{100};
constexpr Millis kTargetReportDelay{50};
constexpr Millis kPlacementWait{1'000};
constexpr std::int64_t kReportsPerLease = 5;

bool shows_outage(const HealthCheck& check) {
  return check.name == "joins" ? check.status != CheckStatus::kOk : check.stops_service();
}

class ClusterNode final : public Node {
 public:
  explicit ClusterNode(NodeContext context)
      : node_(std::move(context)),
        endpoint_(node_),
        database_(node_.database, Connection::Notifications::kListen),
        catalog_(database_),
        rules_(node_.runtime.core.access) {}

  Status join(const Endpoint& listen);

  std::string name() const override { return node_.cluster.node; }
  std::string cluster_id() const override { return node_.database.cluster_id; }
  std::string endpoint() const override { return endpoint_.bound(); }
  std::string fingerprint() const override { return node_.keys->fingerprint(); }
  std::size_t authorized() const override { return node_.keys->admission().size(); }
  Backend backend() override;
  Status run() override;
  void stop() override { stop_.request_stop(); }
  Status reload() override;
  Status revoke(const std::vector<IdentityPtr>& ended) override;
  Status set_access(AccessRulesPtr rules) override;
  void set_rules_digest(const Hash128& digest) override;

 private:
  ShardReplica& first_replica();
  NodeRow describe() const;
  void add_observations(ReplicaStates& states) const;
  Status record_guards(const NodeRow& self);
  Result<ClusterView> exchange_state();
  void watch_outages(const Result<ClusterView>& view);
  void start_new_shards(const ClusterView& view);
  void move_shards(const ClusterView& view);
  void adopt_schedules(const ClusterView& view);
  void leave();
  Result<std::unique_ptr<LocalPort>> connect(const SwarmId& swarm, const IdentityPtr& who);
  bool owns(const SwarmId& swarm) const;
  Observation observe() const;

  NodeContext node_;
  PublicEndpoint endpoint_;
  Connection database_;
  Catalog catalog_;
  std::stop_source stop_;
  PortProber prober_{node_};
  NodeRow reported_;
  Instant next_report_;
  MoveConfirmer confirmer_;
  std::size_t scheduled_shards_ = 0;  // the most shards since the schedules were last placed

  mutable Mutex mutex_;
  AccessRulesPtr rules_ WAGGLE_GUARDED_BY(mutex_);
  SettingDigests digests_ WAGGLE_GUARDED_BY(mutex_) = node_.cluster.digests;
  ShardOutages outages_ WAGGLE_GUARDED_BY(mutex_);
  std::map<std::int64_t, ShardReplica> replicas_ WAGGLE_GUARDED_BY(mutex_);
};

Status ClusterNode::join(const Endpoint& listen) {
  if (Status bound = endpoint_.listen(listen); !bound) return bound;
  if (node_.cluster.node.empty())
    node_.cluster.node = node_.advertised(endpoint()).substr(std::string_view("tcp://").size());
  node_.readiness = std::make_unique<Readiness>(
      name(), std::bind_front(measure_memory, node_.runtime.memory_budget_bytes));
  Status done = check_running_versions(catalog_, describe());
  // Shard 0 always exists, so its copy shows whether the directory is free and of this cluster.
  if (done) done = first_replica().open_copy();
  if (done) done = claim_name(catalog_, describe(), node_.lease());
  if (!done) return done;
  const Result<std::string> shortage = check_capacity(catalog_, node_.cluster.shards, 1);
  if (!shortage) return std::unexpected(shortage.error());
  if (!shortage->empty()) node_.alarm(*shortage);
  done = finish_admission(database_, node_, describe());
  if (done) done = DatabaseOrigin::create_table(database_);
  if (done) done = catalog_.ensure_shards(node_.cluster.shards);
  if (done && node_.runtime.accept_rollback) {
    done = catalog_.accept_rollback();
    if (done) node_.alarm("rollback accepted: every shard starts a new epoch");
  }
  if (!done) return done;
  node_.directory->update(exchange_state());
  prober_.start(listen);
  return node_.directory->check_database();
}

Status ClusterNode::run() {
  Directory& directory = *node_.directory;
  database_.abandon_on(stop_.get_token());
  endpoint_.serve();
  first_replica().start();
  for (bool was_up = true;; database_.await_notification(kViewInterval)) {
    const Result<ClusterView> view = exchange_state();
    if (stop_.stop_requested()) break;
    directory.update(view);
    watch_outages(view);
    if (std::exchange(was_up, view.has_value()) != view.has_value())
      view ? node_.inform("the database is available again") : node_.alarm(view.error().text);
    if (!view) continue;
    start_new_shards(*view);
    move_shards(*view);
    adopt_schedules(*view);
  }
  leave();
  return {};
}

ShardReplica& ClusterNode::first_replica() {
  const MutexLock lock(mutex_);
  return replicas_.try_emplace(0, node_, 0, rules_).first->second;
}

NodeRow ClusterNode::describe() const {
  NodeRow self{name(), node_.advertised(endpoint())};
  self.ports = prober_.findings();
  self.version = own_version();
  const MutexLock lock(mutex_);
  for (const auto& [shard, replica] : replicas_) self.replicas[shard] = replica.state();
  self.digests = {{"policies", to_hex(digests_.policies)},
                  {"schemas", to_hex(digests_.schemas)},
                  {"schedules", to_hex(digests_.schedules)},
                  {"access_rules", to_hex(digests_.access_rules)}};
  const bool has_keys = node_.keys->secret() != nullptr;
  self.digests["authorized_keys"] =
      to_hex(has_keys ? node_.keys->admission().key_table()->digest : 0);
  return self;
}

void ClusterNode::add_observations(ReplicaStates& states) const {
  const MutexLock lock(mutex_);
  for (auto& [shard, state] : states)
    replicas_.at(shard).with_owner([&report = state](ShardOwner& owner) {
      const Observation seen = owner.runtime().backend().observe();
      if (seen.ready) report.bytes = seen.state_bytes;
      for (const HealthCheck& check : seen.checks)
        if (shows_outage(check)) report.failing = check.evidence + ". " + check.remedy;
    });
  node_.readiness->apportion_memory(states);
}

// Without the database nothing is known about the shards, and another check fails.
void ClusterNode::watch_outages(const Result<ClusterView>& view) {
  const MutexLock lock(mutex_);
  if (view)
    outages_.update(*view, name(), monotonic_now());
  else
    outages_ = {};
}

Status ClusterNode::record_guards(const NodeRow& self) {
  const Digests guards = guards_in(self.digests);
  if (Status recorded = catalog_.record_guards(self.name, guards, false); !recorded)
    return recorded;
  const auto lacking = catalog_.lacking_guards(self.name, guards);
  if (!lacking) return to_status(lacking);
  node_.readiness->set_lacking_guards(lacking->empty() ? "" : lacks_guards_text(*lacking));
  return {};
}

// The report is a replicated write, so it also notices a primary that only answers reads.
Result<ClusterView> ClusterNode::exchange_state() {
  NodeRow self = describe();
  const auto fitness = [](const auto& replica) {
    return std::tuple(replica.second.role, replica.second.problem.empty(), replica.second.obstacle);
  };
  if (!std::ranges::equal(self.replicas, reported_.replicas, {}, fitness, fitness) ||
      self.ports != reported_.ports || self.digests != reported_.digests ||
      monotonic_now() >= next_report_) {
    add_observations(self.replicas);
    if (const Status recorded = record_guards(self); !recorded)
      return std::unexpected(recorded.error());
    if (const Status written = catalog_.report(self, settings_of(node_), node_.lease()); !written)
      return std::unexpected(written.error());
    reported_ = std::move(self);
    next_report_ = monotonic_now() + Millis{node_.lease().count / kReportsPerLease};
  }
  if (const Status followed = node_.origin->follow(database_); !followed)
    return std::unexpected(followed.error());
  return catalog_.read_view();
}

void ClusterNode::start_new_shards(const ClusterView& view) {
  const MutexLock lock(mutex_);
  for (const ShardRow& shard : view.shards) {
    const auto [replica, added] = replicas_.try_emplace(shard.id, node_, shard.id, rules_);
    if (added) replica->second.start();
  }
}

void ClusterNode::move_shards(const ClusterView& view) {
  const auto plan = plan_moves(view);
  // The owners are waiting for this node's next report.
  if (std::ranges::any_of(plan, [&](const auto& move) { return move.second == name(); }))
    next_report_ = std::min(next_report_, monotonic_now() + kTargetReportDelay);
  const auto moves = confirmer_.confirm(view, plan);
  const MutexLock lock(mutex_);
  for (const ShardRow& shard : view.shards) {
    ShardReplica& replica = replicas_.at(shard.id);
    replica.depose_before(shard.term);
    if (moves.contains(shard.id)) replica.hand_over(shard.term, moves.at(shard.id));
  }
}

// The configured schedules of a removed shard go to other shards, which load them in a new term.
void ClusterNode::adopt_schedules(const ClusterView& view) {
  scheduled_shards_ = std::max(scheduled_shards_, view.shards.size());
  if (scheduled_shards_ == view.shards.size() || view.move.active() ||
      !std::ranges::all_of(view.shards, &ShardRow::served))
    return;
  for (const Schedule& schedule : node_.runtime.core.schedules) {
    const Result<Placement> placement = catalog_.pin(schedule.swarm);
    const ShardRow* const shard = placement ? view.find_shard(placement->shard) : nullptr;
    if (shard == nullptr) return;
    const MutexLock lock(mutex_);
    ShardReplica& replica = replicas_.at(shard->id);
    bool missing = false;
    replica.with_owner(
        [&](ShardOwner& owner) { missing = !owner.runs_schedules_of(schedule.swarm); });
    if (missing) replica.hand_over(shard->term, name());
  }
  scheduled_shards_ = view.shards.size();
}

// The shards are released to any node, because a chosen successor might be shutting down too.
void ClusterNode::leave() {
  database_.abandon_on({});
  // Leaving the list first keeps other nodes from handing shards to this one. The row would expire.
  if (node_.directory->check_database()) {
    (void)record_guards(describe());  // they may have changed since the last report
    (void)catalog_.remove_node(name());
  }
  std::map<std::int64_t, ShardReplica> stopping;
  {
    const MutexLock lock(mutex_);
    stopping.swap(replicas_);
  }
  for (auto& [shard, replica] : stopping) replica.stop();
}

Status ClusterNode::reload() {
  return node_.keys->reload(std::bind_front(&ClusterNode::revoke, this));
}

Status ClusterNode::revoke(const std::vector<IdentityPtr>& ended) {
  const MutexLock lock(mutex_);
  // Revoking fails only if the term is ending, and its sessions with it.
  for (const auto& [shard, replica] : replicas_)
    replica.with_owner([&](ShardOwner& owner) { (void)owner.runtime().revoke(ended); });
  return {};
}

Status ClusterNode::set_access(AccessRulesPtr rules) {
  const MutexLock lock(mutex_);
  rules_ = std::move(rules);
  for (auto& [shard, replica] : replicas_) replica.set_access(rules_);
  return {};
}

void ClusterNode::set_rules_digest(const Hash128& digest) {
  const MutexLock lock(mutex_);
  digests_.access_rules = digest;
}

Backend ClusterNode::backend() {
  return {[this](const SwarmId& swarm, const IdentityPtr& who) { return connect(swarm, who); },
          [this] { return observe(); }, [this](const SwarmId& swarm) { return owns(swarm); }};
}

bool ClusterNode::owns(const SwarmId& swarm) const {
  Directory& directory = *node_.directory;
  if (!directory.check_database()) return false;
  const std::optional<std::int64_t> shard = directory.peek(swarm, kPlacementWait);
  bool owned = false;
  const MutexLock lock(mutex_);
  if (shard && replicas_.contains(*shard))
    replicas_.at(*shard).with_owner([&](ShardOwner&) { owned = true; });
  return owned;
}

Result<std::unique_ptr<LocalPort>> ClusterNode::connect(const SwarmId& swarm,
                                                        const IdentityPtr& who) {
  if (stop_.stop_requested()) return LocalPeers().open();  // a closed port
  Directory& directory = *node_.directory;
  if (const Status up = directory.check_database(); !up) return std::unexpected(up.error());
  // The forwarder waits for lookups and takeovers, and can reach this node's own shards too.
  const std::optional<Result<Placement>> found = directory.route(swarm);
  if (found && !*found) return std::unexpected(found->error());
  std::optional<Result<std::unique_ptr<LocalPort>>> port;
  const MutexLock lock(mutex_);
  if (found && replicas_.contains((*found)->shard))
    replicas_.at((*found)->shard).with_owner([&](ShardOwner& owner) {
      port = owner.runtime().backend().connect(swarm, who);
    });
  const bool serving = port && *port && !(**port)->closed();
  return serving ? *std::move(port) : endpoint_.open_port(who);
}

Observation ClusterNode::observe() const {
  Observation all =
      observe_node(describe().replicas, *node_.directory->view(), node_.directory->check_lookups());
  all.wall_millis = SystemClock().now().wall_millis;
  all.ready = !stop_.stop_requested();
  endpoint_.add_metrics(all.metrics);
  const MutexLock lock(mutex_);
  all.checks.insert(all.checks.end(), outages_.checks().begin(), outages_.checks().end());
  for (const auto& [shard, replica] : replicas_) {
    const MetricLabels labels = {{"shard", std::to_string(shard)}};
    replica.with_owner(
        [&](ShardOwner& owner) { all.merge(owner.runtime().backend().observe(), labels); });
  }
  return all;
}

}  // namespace

Result<std::unique_ptr<Node>> Node::open(const ClusterOptions& cluster,
                                         const CoordinatorRuntimeOptions& runtime) {
  const auto listen = parse_listen(runtime.listen, runtime.allow_remote || !runtime.key.empty());
  if (!listen) return std::unexpected(listen.error());
  Result<NodeContext> context = prepare_node(cluster, runtime, *listen);
  if (!context) return std::unexpected(context.error());
  auto node = std::make_unique<ClusterNode>(std::move(*context));
  if (const Status joined = node->join(*listen); !joined) return std::unexpected(joined.error());
  return node;
}

}  // namespace waggle::cluster
