// Operations on proposals and votes.

#include "ops/queries/proposals.h"

#include <utility>

#include "ops/input/op_fields.h"
#include "ops/presence/parameters.h"
#include "ops/table/documents.h"
#include "ops/table/rows.h"

namespace waggle::cli {
namespace {

Status check_proposal_argument(Request& request) {
  return check_proposal_id(request.arguments.text("proposal_id"));
}

Json proposal_options(const Arguments& arguments) {
  if (!arguments.has("write_choice")) return *arguments.find("options");
  Json options = Json::Array{};
  for (const std::string& name : arguments.texts("options")) {
    Json writes;
    writes.push(Json::object({{"key", arguments.text("write_choice")}, {"value", name}}));
    options.push(Json::object({{"name", name}, {"writes", writes}}));
  }
  return options;
}

Status build_propose(Request& request) {
  Arguments& arguments = request.arguments;
  Result<Json> proposal = draft_document(
      arguments, "proposal",
      {"threshold", "participation", "electorate", "roles", "weights", "labels", "byzantine",
       "algorithm", "cap", "writes", "method", "supersedes", "depends_on"});
  if (!proposal) return std::unexpected(proposal.error());
  if (arguments.has("write_choice") && !arguments.has("options"))
    return wrong(R"("write_choice" needs at least two values for "options")");
  if (arguments.has("options")) proposal->set("options", proposal_options(arguments));
  if (arguments.natural("groups") > 0) proposal->set("groups", arguments.natural("groups"));
  const Result<std::string> area = region_from(arguments);
  if (!area) return std::unexpected(area.error());
  if (!area->empty()) proposal->set("area", *area);
  if (arguments.flag("cast")) proposal->set("of", "cast");
  if (arguments.flag("final_votes")) proposal->set("changes", false);
  if (arguments.millis("open_for") > 0) proposal->set("timeout_ms", arguments.millis("open_for"));
  const std::string id = arguments.text("proposal_id");
  const std::string text = proposal->canonical();
  if (const auto valid = read_proposal(id, text); !valid) return std::unexpected(valid.error());
  set_document_write(request, proposal_key(id), PutOp{ContentType::kJson, text});
  return check_proposal_argument(request);
}

Status build_vote(Request& request) {
  Arguments& arguments = request.arguments;
  if (const bool* approves = arguments.find("vote")->boolean())
    arguments.set("vote", *approves ? "for" : "against");
  if (const std::string reason = arguments.text("reason"); !reason.empty()) {
    Arguments metadata =
        arguments.has("metadata") ? Arguments(*arguments.find("metadata")) : Arguments();
    if (metadata.has("reason") && metadata.text("reason") != reason)
      return wrong(R"("reason" differs from the reason in "metadata")");
    metadata.set("reason", reason);
    arguments.set("metadata", metadata.json());
  }
  const Json& vote = *arguments.find("vote");
  if (vote.text() == nullptr && vote.array() == nullptr)
    return wrong_type("vote", "for, against, abstain, or a list of options", vote);
  set_document_write(request, vote_key(request.arguments.text("proposal_id"), request.agent),
                     vote.text() != nullptr ? PutOp{ContentType::kText, *vote.text()}
                                            : PutOp{ContentType::kJson, vote.canonical()});
  return check_proposal_argument(request);
}

Status build_cancel(Request& request) {
  set_document_write(request, proposal_key(request.arguments.text("proposal_id")), DeleteOp{});
  return check_proposal_argument(request);
}

Result<Reply> call_cancel(ClientExecutor& executor, const Request& request) {
  const auto found =
      find_proposal(executor.client(), request.arguments.text("proposal_id"), executor.options());
  if (!found) return std::unexpected(found.error());
  return executor.run_command(request);
}

Result<Reply> call_proposal_list(ClientExecutor& executor, const Request& request) {
  const auto found =
      list_proposals(executor.client(), request.arguments.flag("all"), executor.options());
  if (!found) return std::unexpected(found.error());
  Json::Array proposals;
  for (const FoundProposal& proposal : *found) proposals.push_back(proposal_json(proposal));
  return Reply{Json::object({{"proposals", std::move(proposals)}})};
}

Result<Reply> call_proposal_show(ClientExecutor& executor, const Request& request) {
  const auto found = find_proposal_with_votes(
      executor.client(), request.arguments.text("proposal_id"), executor.options());
  if (!found) return std::unexpected(found.error());
  return Reply{proposal_json(*found)};
}

}  // namespace

std::vector<Operation> proposal_rows() {
  using enum ParameterType;
  const Parameter id = Parameter{"proposal_id", kString, "PROPOSAL", "Proposal id"}.required();
  return {
      {.name = "propose",
       .command = "propose",
       .summary = "Put a proposal to a vote",
       .effect = Effect::kWrite,
       .parameters = with_region_parameters(
           {{"title", kString, "TITLE", "Short description"},
            {"proposal", kDocument, "--file FILE",
             "The whole proposal as a JSON document, instead of separate options"},
            {"proposal_id", kString, "--id ID", "Proposal id; random by default"},
            Parameter{"body", kJson, "--body TEXT", "Details, as JSON or text"}
                .free_text()
                .may_be_empty(),
            {"threshold", kJson, "--threshold SHARE",
             "simple or majority, supermajority, strong, unanimous or a fraction [simple: 0.51]"},
            {"cast", kFlag, "--cast",
             "Apply the threshold to votes cast, not to the whole electorate"},
            {"participation", kNumber, "--participation SHARE",
             "Minimum fraction of the electorate that must vote"},
            {"electorate", kStrings, "--electorate AGENT,...", "Voters [all members]"},
            {"roles", kStrings, "--role ROLE,...",
             "Agents with these roles vote, with the role's weight"},
            {"weights", kNumberMap, "--weight AGENT=N", "Weight of an agent's vote [1]"},
            {"labels", kStringMap, "--label AGENT=TEXT", "An agent's group, such as its model"},
            {"groups", kNatural, "--groups N", "Require approval from N different groups"},
            {"byzantine", kNatural, "--byzantine N",
             "Tolerate N faulty voters; needs 3N+1 voters with keys"},
            {"algorithm", kString, "--algorithm NAME",
             "Custom voting algorithm registered with the coordinator"},
            {"cap", kNumber, "--cap SHARE", "Maximum share of the vote for one group"},
            {"writes", kWrites, "--write KEY=VALUE", "Values to write on approval"},
            dependencies_parameter(),
            {"options", kStrings, "--option NAME", "Options to choose between"},
            Parameter{"method", kString, "--method", "How to choose between options [approval]"}
                .one_of({"approval", "runoff"}),
            {"write_choice", kKey, "--write-choice KEY", "Write the winning option to this key"},
            {"supersedes", kString, "--supersedes ID", "Close this earlier proposal"},
            {"final_votes", kFlag, "--final-votes", "Do not let voters change their votes"},
            {"open_for", kDuration, "--for TIME", "Voting period [30s]"},
            Parameter{"wait", kFlag, "--wait", "Wait for the outcome"}.cli_only(),
            metadata_parameter()}),
       .example = R"({"title":"go north","threshold":"strong"})",
       .cli_example = "'which way' --option north --option south --write-choice route",
       .cli_help =
           "Prints the proposal id, or with --wait the outcome. --file - reads standard input.\n"
           "Exit codes with --wait: 0 approved; 4 rejected, no quorum, superseded or cancelled;\n"
           "6 timed out; 8 approved, but its writes failed.",
       .build = build_propose,
       .generated_id = "proposal_id"},
      {.name = "vote",
       .command = "vote",
       .summary = "Vote on a proposal",
       .effect = Effect::kWrite,
       .needs_agent = true,
       .parameters =
           {id,
            Parameter{
                "vote", kValue, "VOTE",
                "for, against, abstain, or the acceptable options; in a runoff, the best first"}
                .required(),
            Parameter{"agent", kString, "--id AGENT", "The voting agent"}.required().cli_only(),
            Parameter{"data", kString, "--data DIR", "The agent's data directory, if it has one"}
                .cli_only(),
            Parameter{"reason", kString, "--reason TEXT", "Reason to store with the vote"}
                .may_be_empty(),
            metadata_parameter()},
       .example = R"({"proposal_id":"move","vote":"for"})",
       .cli_example = "move for --id ada",
       .cli_help = "Separate options with commas.",
       .build = build_vote},
      {.name = "proposal_list",
       .command = "proposal ls",
       .summary = "List open proposals",
       .parameters = {{"all", kFlag, "--all", "Include closed proposals"}},
       .call = call_proposal_list,
       .touches = touches::proposals,
       .paged_by_offset = true},
      {.name = "proposal_show",
       .command = "proposal show",
       .summary = "Show a proposal, its votes and its outcome",
       .parameters = {id},
       .example = R"({"proposal_id":"move"})",
       .cli_example = "move",
       .build = check_proposal_argument,
       .call = call_proposal_show,
       .touches = touches::proposals},
      {.name = "cancel",
       .command = "proposal cancel",
       .summary = "Cancel an open proposal",
       .effect = Effect::kWrite,
       .parameters = {id},
       .example = R"({"proposal_id":"move"})",
       .cli_example = "move",
       .build = build_cancel,
       .call = call_cancel},
  };
}

}  // namespace waggle::cli
