// `waggle propose`, `waggle vote`, `waggle proposal ls|show|watch|cancel`.

#include "consensus/proposal.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include <fmt/format.h>
#include <waggle/agent.h>

#include "base/limits.h"
#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "consensus/proposal_terms.h"
#include "ops/input/durations.h"
#include "ops/json/record_json.h"
#include "ops/presence/values.h"
#include "ops/queries/proposals.h"
#include "ops/queries/records.h"
#include "protocol/messages/rounds.h"

namespace waggle::cli {
namespace {

using std::chrono::milliseconds;
constexpr milliseconds kLookMillis(200);

// Approved, and what it was to write could not be written.
bool not_applied(const Arguments& proposal) {
  return proposal.has("applied") && *proposal.find("applied") == Json(false);
}

int exit_of(const FoundProposal& found) {
  switch (found.proposal.state) {
    case BallotState::kOpen:
      return kExitDone;
    case BallotState::kApproved:
      return not_applied(Arguments(found.document)) ? exit_code(RoundOutcome::kPartial) : kExitDone;
    case BallotState::kTimeout:
      return exit_code(Code::kTimeout);
    default:
      return exit_code(Code::kConflict);
  }
}

std::string headline(const Arguments& proposal) {
  std::string text = fmt::format("{}: {}", proposal.text("id"), proposal.text("state"));
  if (proposal.has("chosen")) text += ": " + printable(proposal.text("chosen"), 128);
  if (not_applied(proposal)) text += ", but not applied: " + proposal.text("not_applied");
  return text;
}

int report_outcome(const CommandLine& line, const FoundProposal& found) {
  const int code = exit_of(found);
  if (line.json) return print_json(proposal_json(found)) ? code : kExitFailure;
  return print_line(headline(Arguments(proposal_json(found)))) ? code : kExitFailure;
}

int await_outcome(const CommandLine& line, const ClientOptions& options, RequestClient& client,
                  const std::string& id) {
  while (true) {
    const Result<FoundProposal> found = find_proposal(client, id, options);
    if (!found) return fail(found.error(), line.json);
    if (found->proposal.state != BallotState::kOpen) return report_outcome(line, *found);
    std::this_thread::sleep_for(kLookMillis);
  }
}

// For an agent that is running. `document` is the proposal, which a signed vote covers.
Result<Outcome> vote_as_client(RequestClient& client, const Config& config, const AgentId& voter,
                               Entry vote, std::string_view document) {
  const Result<LinkKeysPtr> keys = read_link_keys(config.key, config.coordinator_key);
  if (!keys) return std::unexpected(keys.error());
  if (*keys != nullptr) {
    vote.metadata[kTermsName] = proposal_terms(document);
    client.sign_as(voter, (*keys)->own);
  }
  return client.write({std::move(vote)}, config.timeout_millis);
}

// Joins under the voter's id, with its data directory.
Result<Outcome> vote_as_member(const CommandLine& line, const Config& config, const AgentId& voter,
                               const Entry& vote) {
  const milliseconds time(config.timeout_millis);
  auto agent = SwarmAgent::open({.coordinator = config.coordinator,
                                 .swarm = config.swarm,
                                 .agent = voter.value(),
                                 .data = expand_home(line.arguments.text("data")),
                                 .start_from_head = true,
                                 .key = config.key,
                                 .coordinator_key = config.coordinator_key,
                                 .group_keys = config.group_keys,
                                 .drain_timeout = {}},
                                {.on_warning = [](const std::string&) {}});  // the result says it
  const auto failure = [](const Failure& error) {
    return failed(static_cast<Code>(error.code), error.text);
  };
  if (!agent) return failure(agent.error());
  if (const auto attached = (*agent)->wait_attached(time); !attached)
    return failure(attached.error());
  WriteGroup group;
  if (const auto& put = std::get<PutOp>(vote.op); put.content == ContentType::kJson) {
    group.put_json(vote.key.value(), put.bytes);
  } else {
    group.put(vote.key.value(), put.bytes);
  }
  for (const auto& [name, value] : vote.metadata) group.metadata(name, value);
  const auto result = (*agent)->commit(group, time);
  (void)(*agent)->leave();
  if (!result) return failure(result.error());
  Outcome outcome;
  outcome.code = static_cast<Code>(result->code);
  outcome.revision = Revision(result->revision);
  outcome.changed = result->changed;
  outcome.text = result->text;
  return outcome;
}

}  // namespace

int run_vote(const CommandLine& line, const Config& config, const Request& request) {
  const std::string id = request.arguments.text("proposal_id");
  const AgentId& voter = request.agent;
  if (const Status shape = check_agent_id(voter.value()); !shape)
    return fail_usage("--id: " + shape.error().text, line.json);
  ClientOptions options = client_options(config);
  options.acts_for = voter;
  const auto client = connect_client(options);
  if (!client) return fail(client.error(), line.json);
  const auto found = find_document(**client, "proposal", kProposalKeys, id, options);
  // An agent may be allowed to vote without reading the proposal. Only a signed vote needs it.
  if (!found && found.error().code != Code::kDenied) return fail(found.error(), line.json);

  const Register choice = vote_in_words(line.arguments.text("vote"));
  Entry vote{vote_key(id, voter), {}, PutOp{choice.content, choice.bytes}, {}};
  if (const std::string reason = line.arguments.text("reason"); !reason.empty())
    vote.metadata["reason"] = reason;
  const Result<QueryResult> roster = (*client)->agents(voter, config.timeout_millis);
  const bool running = roster && std::ranges::any_of(roster->agents, [&](const AgentInfo& one) {
                         return one.agent == voter && one.attached;
                       });
  const Result<Outcome> outcome =
      running ? vote_as_client(**client, config, voter, vote, found ? found->text : "")
              : vote_as_member(line, config, voter, vote);
  if (!outcome) return fail(outcome.error(), line.json);
  if (exit_code(outcome->code) != 0) return fail({outcome->code, outcome->text}, line.json);
  if (!line.json) return kExitDone;
  Json out;
  out.set("id", id).set("agent", voter.value()).set("vote", line.arguments.text("vote"));
  out.set("revision", outcome->revision.value()).set("changed", outcome->changed);
  return print_json(out) ? kExitDone : kExitFailure;
}

int print_proposals(const Invocation& call, const Arguments& reply) {
  std::vector<std::vector<std::string>> rows = {{"PROPOSAL", "STATE", "BY", "OPENED", "TITLE"}};
  for (const Arguments& proposal : items_of(reply, "proposals"))
    rows.push_back({proposal.text("id"),
                    proposal.text("state") + (not_applied(proposal) ? ", not applied" : ""),
                    writer_word(AgentId(proposal.text("by"))),
                    wall_text(proposal.integer("opened_at")),
                    printable(proposal.text("title"), 60)});
  return print_table(
      rows, fmt::format("no proposal {} in swarm '{}'",
                        call.arguments.flag("all") ? "exists" : "is open", call.options.swarm));
}

int print_proposal(const Invocation&, const Arguments& reply) {
  const Json* votes = reply.find("votes");
  std::string text = headline(reply) + "\n" + printable(reply.text("title"), 1024) + "\n";
  if (const Json* body = reply.find("body")) text += printable(body->dump(), 2000) + "\n";
  text += fmt::format("by {}, opened {}, for {}\n", writer_word(AgentId(reply.text("by"))),
                      wall_text(reply.integer("opened_at")),
                      duration_text(reply.integer("timeout_ms")));
  for (const char* name :
       {"options", "method", "algorithm", "threshold", "of", "participation", "groups", "cap",
        "byzantine", "writes", "depends_on", "tally", "reasons", "refused", "equivocators"})
    if (const Json* value = reply.find(name))
      text += fmt::format("{}: {}\n", name, printable(value->dump(), 2000));
  std::vector<std::vector<std::string>> rows = {{"AGENT", "WEIGHT", "LABEL", "VOTE"}};
  for (const auto& [agent, facts] : reply.find("electorate")->members()) {
    const Arguments voter(facts);
    const Json* vote = votes != nullptr ? votes->find(agent) : nullptr;
    rows.push_back({agent, fmt::format("{}", number_from(voter, "weight").value_or(1)),
                    voter.has("label") ? printable(voter.text("label"), 64) : "-",
                    vote == nullptr           ? "-"
                    : vote->text() != nullptr ? *vote->text()
                                              : printable(vote->dump(), 200)});
  }
  text += table(rows);
  return print(text) ? kExitDone : kExitFailure;
}

int run_propose(const Invocation& call) {
  const Result<Reply> reply = call.executor.execute(call.request);
  const bool waits = call.line.arguments.flag("wait");
  if (!reply || !reply->ok() || (call.line.json && !waits))
    return print_reply(reply, call.line.json);
  const std::string id = call.arguments.text("proposal_id");
  if (!waits) return print_line(id) ? kExitDone : kExitFailure;
  if (!call.line.json) say("proposed as " + id);
  return await_outcome(call.line, call.options, call.client, id);
}

int proposal_watch(const CommandLine& line, const Config& config) {
  const std::string id = line.arguments.text("proposal_id");
  if (const Status shape = check_proposal_id(id); !shape)
    return fail_usage(shape.error().text, line.json);
  const auto client = dial(config);
  if (!client) return fail(client.error(), line.json);
  return await_outcome(line, client_options(config), **client, id);
}

}  // namespace waggle::cli
