// Opens a SwarmAgent, ends its session, and reports the state of its link.

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <waggle/agent.h>

#include "bindings/cpp/agent/agent_desk.h"
#include "bindings/cpp/agent/interval.h"
#include "bindings/cpp/agent/offers.h"
#include "bindings/cpp/agent/subscription_options.h"
#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/features/proposal_view.h"
#include "ops/executor/agent_events.h"
#include "protocol/keys/decision_keys.h"
#include "runtime/agent/agent_runtime.h"
#include "runtime/io/blocked_signals.h"

namespace waggle {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kGoodbyeTime = std::chrono::seconds(1);

}  // namespace

std::string_view name_of(LinkState state) {
  return to_text(static_cast<Link>(state));
}

// ---- host --------------------------------------------------------------------------------------

struct SwarmHost::Parts {
  ForkCheck fork;
  std::shared_ptr<AgentLoop> loop = std::make_shared<AgentLoop>();
};

SwarmHost::SwarmHost() {
  const BlockedSignals blocked;
  parts_ = std::make_unique<Parts>();
}

SwarmHost::~SwarmHost() {
  if (parts_->fork.inherited()) std::ignore = parts_.release();
}

// ---- opening and closing -----------------------------------------------------------------------

namespace {

// Tells of claims "leader/NAME" when their holder or token changes. The agent's thread.
class Leaders {
 public:
  static constexpr std::string_view kKeys = "~claim/leader/";
  explicit Leaders(std::function<void(const LeaderChange&)> tell) : tell_(std::move(tell)) {}
  void look(const StateChange& change) {
    if (change.cleared) forget_cleared(change);
    for (const StateItem& item : change.items) {
      if (!item.key.starts_with(kKeys)) continue;
      LeaderChange now{.name = item.key.substr(kKeys.size())};
      const auto holder = item.metadata.find("holder");
      const auto token = item.metadata.find("token");
      if (item.exists && holder != item.metadata.end() && token != item.metadata.end()) {
        now.leader = holder->second;
        now.token = std::strtoull(token->second.c_str(), nullptr, 10);
      }
      const std::uint64_t known = std::exchange(tokens_[now.name], now.token);
      if (now.token == 0) tokens_.erase(now.name);
      if (known != now.token) tell_(now);
    }
  }

 private:
  void forget_cleared(const StateChange& change) {
    std::erase_if(tokens_, [&](const auto& leader) {
      const std::string key = std::string(kKeys) + leader.first;
      if (std::ranges::count(change.items, key, &StateItem::key) > 0) return false;
      tell_({.name = leader.first});
      return true;
    });
  }

  std::function<void(const LeaderChange&)> tell_;
  std::map<std::string, std::uint64_t> tokens_;  // of the names that have a leader
};

}  // namespace

Expected<std::unique_ptr<SwarmAgent>> SwarmAgent::open(const AgentConfig& config,
                                                       AgentEvents events) {
  if (Expected<void> may = may_block("open()"); !may) return std::unexpected(may.error());
  if (const Status usable = check_can_open_store(config.data); !usable) return failure_of(usable);
  const BlockedSignals blocked;
  AgentRuntimeOptions options;
  options.coordinator = config.coordinator;
  options.key = config.key;
  options.coordinator_key = config.coordinator_key;
  Result<std::vector<std::string>> group_keys = group_keys_or_default(config.group_keys);
  if (!group_keys) return failure_of(group_keys);
  options.group_keys = *std::move(group_keys);
  options.store_key = config.store_key;
  options.swarm = SwarmId(config.swarm);
  options.agent = AgentId(config.agent);
  options.role = config.observer ? Role::kObserver : Role::kMember;
  options.data = config.data;
  options.start_from_head = config.start_from_head;
  options.accept_new_store = config.accept_new_store;
  options.hands_over_changes = events.on_change != nullptr;
  options.on_state_request = to_handler(std::move(events.on_state_request));
  const auto warnings = std::make_shared<AgentWarnings>(config.agent, std::move(events.on_warning));
  warnings->adapt(events);
  auto partial = to_partial_replica(config, events);
  if (!partial) return failure_of(partial);
  options.partial = *std::move(partial);
  auto parts = std::make_unique<Parts>();
  parts->id = config.agent;
  parts->direct = {.coordinator = config.coordinator,
                   .swarm = config.swarm,
                   .key = config.key,
                   .coordinator_key = config.coordinator_key,
                   .group_keys = options.group_keys,
                   .acts_for = options.agent};
  parts->clients.emplace(parts->direct);
  parts->role = options.role;
  parts->partial = options.partial.has_value();
  parts->drain_timeout = config.drain_timeout;
  parts->claim_timeout = Millis{bounded(config.claim_timeout).count()};
  parts->batches = config.interval.has_value();
  parts->has_group_keys = !options.group_keys.empty();
  if (config.interval) options.interval = to_interval_options(*config.interval);
  std::shared_ptr<Leaders> leaders;
  if (events.on_leader) {
    leaders = std::make_shared<Leaders>(std::move(events.on_leader));
    events.on_change = [leaders, user = std::move(events.on_change)](const StateChange& change) {
      if (user) user(change);
      leaders->look(change);
    };
  }
  if (events.on_proposal || events.on_choice) {
    parts->answers =
        std::make_shared<ProposalAnswers>(config.agent, std::move(events.on_proposal),
                                          std::move(events.on_choice), events.on_warning);
    events.on_change = [answers = parts->answers,
                        user = std::move(events.on_change)](const StateChange& change) {
      if (user) user(change);
      answers->look(change);
    };
  }
  parts->desk = std::make_shared<AgentDesk>(std::move(events), warnings, config.coordinator);
  parts->desk->adapt(options);
  std::shared_ptr<AgentLoop> loop =
      config.host ? config.host->parts().loop : std::make_shared<AgentLoop>();
  Result<std::unique_ptr<AgentRuntime>> runtime = AgentRuntime::open(
      options, std::move(loop),
      [desk = parts->desk](const Delivery& delivery) { desk->deliver(delivery); },
      [&](AgentRuntime& opened, std::size_t writes) { parts->desk->connect(opened, writes); });
  if (!runtime) return failure_of(runtime);
  parts->runtime = std::move(*runtime);
  const bool stored = !config.data.empty();
  parts->exit_hook.set(
      stored, config.drain_timeout,
      [&open = *parts, stored](auto deadline) {
        open.desk->release_held_calls();
        // Without a store it only needs an embedded coordinator for longer, and stays usable.
        if (!stored) return open.desk->drain(deadline);
        open.close(deadline);
        open.runtime->stop({Code::kUnavailable, "the process is exiting"});
      },
      [&desk = *parts->desk] { return desk.would_lose_work(); });
  std::unique_ptr<SwarmAgent> agent(new SwarmAgent(std::move(parts)));
  if (leaders)
    agent->parts_->show_standing(
        fmt::format("{}*", Leaders::kKeys),
        [leaders](const StateChange& standing) { leaders->look(standing); });
  if (const std::shared_ptr<ProposalAnswers> answers = agent->parts_->answers) {
    answers->set_agent(agent.get());
    if (!config.start_from_head)
      agent->parts_->show_standing(
          fmt::format("{}*", kProposalKeys),
          [answers](const StateChange& standing) { answers->look(standing); });
  }
  return agent;
}

void SwarmAgent::Parts::show_standing(const std::string& glob,
                                      const std::function<void(const StateChange&)>& look) {
  ReadCommand read;
  read.request = runtime->next_request();
  read.glob = glob;
  read.internal = true;
  read.at_least = Revision(1);  // what the first revision brings is a change to everybody
  read.timeout_millis = bounded(milliseconds::max()).count();
  desk->expect(read.request, [look](const Delivery& answer) {
    if (const auto* done = get_if<ReadDone>(&answer)) {
      StateChange standing;
      standing.to = to_version(done->at);
      standing.items = to_items(done->changes);
      look(standing);
    }
  });
  // Nothing else was posted yet.
  static_cast<void>(runtime->post(std::move(read)));
}

const std::string& SwarmAgent::id() const {
  return parts_->id;
}

SwarmAgent::SwarmAgent(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

Expected<void> SwarmAgent::leave(milliseconds timeout) {
  if (Expected<void> may = may_block("leave()"); !may) return may;
  const AgentDesk::Deadline deadline = deadline_after(timeout);
  parts_->send_waiting_writes();
  parts_->desk->wait_handed_over(deadline);
  if (parts_->desk->release_held_calls()) {
    parts_->send_waiting_writes();
    parts_->desk->wait_handed_over(deadline_after(kGoodbyeTime));
  }
  parts_->desk->await_offers(deadline);
  if (!parts_->runtime->post(LeaveCommand{}))
    return failure(StatusCode::kOverloaded, "the agent's command queue is full; retry later");
  // The goodbye itself takes no time that counts.
  if (Expected<void> ended =
          parts_->desk->wait_ended(std::max(deadline, deadline_after(kGoodbyeTime)));
      !ended)
    return ended;
  std::set<Key> offers;
  parts_->desk->run_as_callback([&] { offers = parts_->desk->report_unsettled(); });
  const auto check_the_rest = [&]() -> Expected<void> {
    if (Expected<void> fine = parts_->desk->check_refusals(); !fine || offers.empty()) return fine;
    return failure(StatusCode::kUnknown, cli::unsettled_offers_text(offers));
  };
  const std::size_t open = parts_->desk->wait_handed_over(deadline);  // over: nothing changes it
  if (open == 0) return check_the_rest();
  if (const Error failed = parts_->runtime->stopped(); !failed.text.empty())
    return failure(StatusCode::kUnknown,
                   fmt::format("{} writes were not answered: {}", open, failed.text));
  if (parts_->runtime->keeps_writes()) return check_the_rest();
  return failure(StatusCode::kUnknown,
                 fmt::format("{} writes were not answered, and are not kept without `data`, or "
                             "if that directory is gone; they may or may not be committed",
                             open));
}

// ---- the link ----------------------------------------------------------------------------------

Expected<CatchUpReport> SwarmAgent::catch_up(milliseconds timeout) {
  return parts_->ask_for<CaughtUp>(CatchUpCommand{}, timeout, "catch_up()").transform(to_report);
}

Expected<void> SwarmAgent::wait_attached(milliseconds timeout) {
  if (Expected<void> may = may_block("wait_attached()"); !may) return may;
  return parts_->desk->wait_attached(deadline_after(timeout));
}

Expected<AgentStatus> SwarmAgent::status() {
  const auto done = parts_->ask_for<StatusDone>(StatusCommand{}, "status()");
  if (!done) return std::unexpected(done.error());
  AgentStatus status;
  status.link = parts_->desk->link();
  status.cursor = to_version(done->cursor);
  status.digest = to_hex(done->digest);
  status.keys = done->keys;
  status.state_bytes = done->state_bytes;
  status.unsent = done->outbox;
  for (const NamedCount& count : done->counters) status.counters[count.name] = count.count;
  return status;
}

}  // namespace waggle
