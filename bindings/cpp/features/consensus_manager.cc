#include <algorithm>
#include <cmath>
#include <thread>
#include <utility>

#include <fmt/format.h>
#include <waggle/agent.h>
#include <waggle/consensus.h>
#include <waggle/state_synchronizer.h>

#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/features/proposal_view.h"
#include "bindings/cpp/features/proposed_values.h"
#include "consensus/limits.h"
#include "consensus/proposal.h"
#include "protocol/sessions/instance.h"
#include "runtime/io/random.h"

namespace waggle {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr milliseconds kAnswer = std::chrono::seconds(10);
constexpr milliseconds kGrace = std::chrono::seconds(5);  // for the outcome behind its time
constexpr milliseconds kLook(5);
constexpr milliseconds kRemoteLook(50);

const std::map<std::string, VotingRule, std::less<>>& built_in() {
  static const std::map<std::string, VotingRule, std::less<>> kRules = {
      {"quorum", {}},
      {"supermajority", {.threshold = 0.66}},
      {"strong", {.threshold = 0.75}},
      {"unanimous", {.threshold = 1}},
      {"cast", {.of_cast = true, .participation = 0.5}},
      {"independent", {.groups = 2}}};
  return kRules;
}

Result<Json> share(std::string_view name, double value, double most = 1) {
  if (!std::isfinite(value) || value < 0 || value > most)
    return failed(Code::kRejected,
                  fmt::format("{}: expected a number from 0 to {}, got {}", name, most, value));
  return Json(Json::Number{fmt::format("{}", value)});
}

// The document of a draft. Errors: kRejected.
Result<std::string> document_of(const ProposalDraft& draft, const VotingRule& rule,
                                milliseconds open_for) {
  Json::Object out;
  out["title"] = draft.title;
  if (!draft.body_json.empty()) {
    Result<Json> body = parse_json_document(draft.body_json);
    if (!body) return std::unexpected(std::move(body.error()));
    out["body"] = *std::move(body);
  }
  if (rule.algorithm.empty()) {
    for (const auto& [name, value] :
         {std::pair{"threshold", rule.threshold}, std::pair{"participation", rule.participation},
          std::pair{"cap", rule.group_cap}}) {
      Result<Json> number = share(name, value);
      if (!number) return std::unexpected(std::move(number.error()));
      out[name] = *std::move(number);
    }
    out["of"] = rule.of_cast ? "cast" : "electorate";
    out["groups"] = rule.groups;
  } else {
    out["algorithm"] = rule.algorithm;
  }
  out["changes"] = !rule.final_votes;
  if (rule.byzantine_faults) out["byzantine"] = *rule.byzantine_faults;
  out["timeout_ms"] = open_for.count();
  Json::Array options;
  for (const ProposedOption& option : draft.options) {
    Json::Object one{{"name", option.name}};
    if (!option.writes.empty()) {
      Result<Json> writes = writes_of(option.writes);
      if (!writes) return std::unexpected(std::move(writes.error()));
      one["writes"] = *std::move(writes);
    }
    options.emplace_back(std::move(one));
  }
  if (!options.empty()) {
    out["options"] = std::move(options);
    out["method"] = to_text(static_cast<ChoiceMethod>(draft.choose_by));
  }
  if (!draft.supersedes.empty()) out["supersedes"] = draft.supersedes;
  if (!draft.area.empty()) out["area"] = draft.area;
  for (const auto& [key, version] : draft.depends_on) out["depends_on"].set(key, version);
  if (!draft.electorate.empty()) out["electorate"] = json_texts(draft.electorate);
  if (!draft.roles.empty()) out["roles"] = json_texts(draft.roles);
  for (const auto& [agent, weight] : draft.weights) {
    Result<Json> number = share("weights", weight, limits::kVoteWeight);
    if (!number) return std::unexpected(std::move(number.error()));
    out["weights"].set(agent, *std::move(number));
  }
  for (const auto& [agent, label] : draft.labels) out["labels"].set(agent, label);
  if (!draft.writes.empty()) {
    Result<Json> writes = writes_of(draft.writes);
    if (!writes) return std::unexpected(std::move(writes.error()));
    out["writes"] = *std::move(writes);
  }
  return to_json(std::move(out));
}

}  // namespace

std::string_view name_of(Vote vote) {
  return to_text(static_cast<Stance>(vote));
}

std::string_view name_of(ProposalState state) {
  return to_text(static_cast<BallotState>(state));
}

std::optional<ProposalView> view_of(const StateItem& item) {
  if (!item.exists || !item.key.starts_with(kProposalKeys)) return std::nullopt;
  const std::string id = item.key.substr(kProposalKeys.size());
  const Result<Proposal> proposal = recover_proposal(id, item.bytes);
  const Result<Json> document = parse_json_document(item.bytes);
  if (!proposal || !document) return std::nullopt;
  ProposalView view{.id = id,
                    .title = proposal->title,
                    .body_json = proposal->body ? to_json(*proposal->body) : "",
                    .by = proposal->by.value(),
                    .state = static_cast<ProposalState>(proposal->state),
                    .version = item.version};
  for (const auto& [agent, voter] : proposal->electorate) view.electorate.push_back(agent.value());
  for (const ProposalOption& option : proposal->options) view.options.push_back(option.name);
  view.choose_by = static_cast<ChooseBy>(proposal->method);
  if (proposal->chosen) view.chosen = view.options[*proposal->chosen];
  if (const Json* votes = document->find("votes"); votes && votes->object())
    for (const auto& [agent, choice] : *votes->object()) {
      if (const Result<Stance> stance = stance_of(choice.text() ? *choice.text() : ""))
        view.votes[agent] = static_cast<Vote>(*stance);
      if (view.options.empty()) continue;
      std::vector<std::string>& names = view.choices[agent];
      if (choice.array() == nullptr) continue;  // it abstained
      for (const Json& name : *choice.array())
        if (name.text() != nullptr) names.push_back(*name.text());
    }
  if (const Json* applied = document->find("applied"); applied && applied->boolean())
    view.applied = *applied->boolean();
  if (const Json* why = document->find("not_applied"); why && why->text())
    view.not_applied = *why->text();
  return view;
}

Register choice_value(const std::vector<std::string>& options) {
  if (options.empty()) return {ContentType::kText, std::string(to_text(Stance::kAbstain))};
  return {ContentType::kJson, to_json(json_texts(options))};
}

void ProposalAnswers::look(const StateChange& change) {
  SwarmAgent* agent = agent_;
  if (agent == nullptr) return;
  if (change.cleared)
    std::erase_if(asked_, [&](const std::string& key) {
      return std::ranges::count(change.items, key, &StateItem::key) == 0;
    });
  for (const StateItem& item : change.items) {
    if (!item.key.starts_with(kProposalKeys)) continue;
    std::optional<ProposalView> view = view_of(item);
    if (!view || view->state != ProposalState::kOpen) {
      asked_.erase(item.key);
      continue;
    }
    if (std::ranges::count(view->electorate, self_) == 0 &&
        std::ranges::count(view->electorate, owner_of_instance(AgentId(self_)).value()) == 0)
      continue;
    if (asked_.insert(item.key).second) ask(*agent, *std::move(view), item.bytes.size());
  }
}

std::optional<Register> ProposalAnswers::Handlers::vote_on(const ProposalView& proposal) const {
  const InCallback in_callback;
  if (proposal.options.empty() && on_proposal) {
    if (const std::optional<Vote> vote = on_proposal(proposal))
      return Register{ContentType::kText, std::string(name_of(*vote))};
  } else if (!proposal.options.empty() && on_choice) {
    if (const auto choice = on_choice(proposal)) return choice_value(*choice);
  }
  return std::nullopt;
}

void ProposalAnswers::ask(SwarmAgent& agent, ProposalView proposal, std::size_t bytes) {
  const Key key = vote_key(proposal.id, AgentId(self_));
  const auto run = [&agent, key, handlers = handlers_,
                    view = std::move(proposal)](const std::stop_token&) -> HandlerPool::Completion {
    const std::optional<Register> vote = handlers->vote_on(view);
    if (!vote) return {};
    return [&agent, key, value = *vote] {
      static_cast<void>(value.content == ContentType::kJson
                            ? agent.put_json(key.value(), value.bytes)
                            : agent.put(key.value(), value.bytes));
    };
  };
  const bool idle = calls_.unfinished() == 0;
  if (calls_.add({run, bytes}) > 0 && on_warning_)
    on_warning_("the vote callback cannot keep up, so the oldest proposals get no vote");
  // A prompt call does not overlap the other callbacks, which may share data with it.
  if (idle) calls_.wait_until_idle(kHandlerPatience);
}

// ---- the manager -------------------------------------------------------------------------------

ConsensusManager::ConsensusManager(SwarmAgent& agent) : agent_(&agent), algorithms_(built_in()) {}
ConsensusManager::ConsensusManager(StateSynchronizer& synchronizer, std::string swarm)
    : synchronizer_(&synchronizer), swarm_(std::move(swarm)), algorithms_(built_in()) {}
ConsensusManager::~ConsensusManager() = default;

Expected<WriteResult> ConsensusManager::put(
    const std::string& key, std::string_view text, bool json,
    const std::map<std::string, std::string>& metadata) const {
  WriteGroup group;
  if (json) {
    group.put_json(key, text);
  } else {
    group.put(key, text);
  }
  for (const auto& [name, value] : metadata) group.metadata(name, value);
  return commit(group);
}

Expected<WriteResult> ConsensusManager::commit(const WriteGroup& group) const {
  return agent_ != nullptr ? agent_->commit(group, kAnswer) : synchronizer_->write(swarm_, group);
}

Expected<std::string> ConsensusManager::own_vote_key(std::string_view id) const {
  if (const Status shape = check_proposal_id(id); !shape) return failure_of(shape);
  if (agent_ == nullptr) return failure(StatusCode::kRejected, "only an agent's manager can vote");
  return vote_key(id, AgentId(agent_->id())).value();
}

Expected<std::string> ConsensusManager::propose(const ProposalDraft& proposal,
                                                const VotingRule& rule, milliseconds open_for) {
  std::string id = proposal.id.empty() ? to_hex(random_seed()) : proposal.id;
  Result<std::string> document = document_of(proposal, rule, open_for);
  if (!document) return failure_of(document);
  if (Result<Proposal> read = read_proposal(id, *document); !read) return failure_of(read);
  if (const Expected<void> written =
          without_value(put(proposal_key(id).value(), *document, true, {}));
      !written)
    return std::unexpected(still_on_its_way(written.error(), id));
  return id;
}

Expected<ProposalView> ConsensusManager::request_consensus(const ProposalDraft& proposal,
                                                           std::string_view algorithm,
                                                           milliseconds timeout) {
  VotingRule rule;
  {
    const std::lock_guard lock(mutex_);
    const auto found = algorithms_.find(algorithm);
    if (found != algorithms_.end()) {
      rule = found->second;
    } else {
      rule.algorithm = algorithm;  // of the coordinator, which refuses it if it has none
    }
    ++stats_[std::string(algorithm)].requested;
  }
  const auto began = steady_clock::now();
  Expected<std::string> id = propose(proposal, rule, timeout);
  if (!id) return std::unexpected(std::move(id.error()));
  Expected<ProposalView> decided = wait_decided(*id, bounded(timeout) + kGrace);
  if (!decided) return decided;
  const std::lock_guard lock(mutex_);
  AlgorithmStats& stats = stats_[std::string(algorithm)];
  ++stats.outcomes[decided->state];
  stats.waited += std::chrono::duration_cast<milliseconds>(steady_clock::now() - began);
  if (decided->state == ProposalState::kApproved && decided->applied.value_or(true)) return decided;
  return std::unexpected(Failure{
      .code =
          decided->state == ProposalState::kTimeout ? StatusCode::kTimeout : StatusCode::kConflict,
      .text = fmt::format("the outcome of proposal '{}' is {}{}{}", *id, name_of(decided->state),
                          decided->applied == false ? ", but its writes were not applied: " : "",
                          decided->not_applied),
      .proposal = std::make_shared<ProposalView>(*decided)});
}

Expected<void> ConsensusManager::record_vote(std::string_view id, Vote vote,
                                             const std::map<std::string, std::string>& metadata) {
  return without_value(own_vote_key(id).and_then(
      [&](const std::string& key) { return put(key, name_of(vote), false, metadata); }));
}

Expected<void> ConsensusManager::record_choice(std::string_view id,
                                               const std::vector<std::string>& options,
                                               const std::map<std::string, std::string>& metadata) {
  const Register value = choice_value(options);
  return without_value(own_vote_key(id).and_then([&](const std::string& key) {
    return put(key, value.bytes, value.content == ContentType::kJson, metadata);
  }));
}

Expected<void> ConsensusManager::cancel(std::string_view id) {
  if (const Status shape = check_proposal_id(id); !shape) return failure_of(shape);
  return without_value(commit(WriteGroup().erase(proposal_key(id).value())));
}

Expected<ProposalView> ConsensusManager::proposal(std::string_view id) const {
  if (const Status shape = check_proposal_id(id); !shape) return failure_of(shape);
  const std::string key = proposal_key(id).value();
  Expected<StateItem> item =
      agent_ != nullptr ? agent_->get(key) : synchronizer_->get_state(swarm_, key);
  if (!item) return std::unexpected(std::move(item.error()));
  if (std::optional<ProposalView> view = view_of(*item)) return *std::move(view);
  return failure(StatusCode::kNotFound, fmt::format("there is no proposal '{}'", id));
}

Expected<std::vector<ProposalView>> ConsensusManager::open_proposals() const {
  const std::string glob = fmt::format("{}*", kProposalKeys);
  Expected<ItemList> list =
      agent_ != nullptr ? agent_->list(glob) : synchronizer_->list_state(swarm_, glob);
  if (!list) return std::unexpected(std::move(list.error()));
  std::vector<ProposalView> open;
  for (const StateItem& item : list->items)
    if (std::optional<ProposalView> view = view_of(item);
        view && view->state == ProposalState::kOpen)
      open.push_back(*std::move(view));
  return open;
}

Expected<ProposalView> ConsensusManager::wait_decided(std::string_view id,
                                                      milliseconds timeout) const {
  const auto deadline = steady_clock::now() + bounded(timeout);
  for (milliseconds pause = kLook;; pause = std::min(2 * pause, agent_ ? kLook : kRemoteLook)) {
    Expected<ProposalView> view = proposal(id);
    // Until the copy has what was just committed.
    const bool absent = !view && view.error().code == StatusCode::kNotFound;
    if (!absent && (!view || view->state != ProposalState::kOpen)) return view;
    if (steady_clock::now() >= deadline) {
      if (absent) return view;
      return failure(StatusCode::kTimeout, fmt::format("the proposal '{}' is still open", id));
    }
    std::this_thread::sleep_for(pause);
  }
}

Expected<void> ConsensusManager::register_algorithm(std::string name, VotingRule rule) {
  if (name.empty() || built_in().contains(name))
    return failure(StatusCode::kRejected,
                   fmt::format("'{}' is not a valid name for a custom algorithm", name));
  Result<std::string> document =
      document_of({.title = "as it would be"}, rule, std::chrono::seconds(30));
  if (!document) return failure_of(document);
  if (Result<Proposal> read = read_proposal("x", *document); !read) return failure_of(read);
  const std::lock_guard lock(mutex_);
  algorithms_.insert_or_assign(std::move(name), rule);
  return {};
}

std::map<std::string, ConsensusManager::AlgorithmStats> ConsensusManager::get_algorithm_stats()
    const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

}  // namespace waggle
