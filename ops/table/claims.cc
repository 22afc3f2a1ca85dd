// Operations on claims.

#include "features/claims/claims.h"

#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/text.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_list.h"
#include "features/tasks/limits.h"
#include "ops/input/durations.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "ops/queries/inspection.h"
#include "ops/queries/records.h"
#include "ops/table/rows.h"
#include "protocol/calls/claims.h"

namespace waggle::cli {
namespace {

// An agent makes these checks itself, and knows its own tokens.
Status check_client_claim(const ClaimCommand& claim, const Arguments& arguments) {
  if (Status valid = check_claim_pattern(claim.pattern); !valid) return valid;
  if (claim.verb != ClaimVerb::kTake && !claim.token)
    return wrong(R"("token" is required: give the claim's fencing token)");
  if (claim.can.size() > limits::kTaskCan)
    return wrong(fmt::format(R"("can": expected at most {} capabilities)", limits::kTaskCan));
  if (arguments.has("to"))
    if (Status valid = check_agent_id(claim.to.value()); !valid) return valid;
  return arguments.has("ttl") ? check_claim_time(claim.ttl_millis) : Status();
}

Status name_claim(ClaimRequest& claim, const Arguments& arguments) {
  if (arguments.has("path")) {
    if (arguments.has("pattern")) return wrong(R"("path" excludes "pattern")");
    return set_claimed_paths(claim, arguments.texts("path"));
  }
  if (!arguments.has("pattern"))
    return wrong(R"(the field "pattern" is missing; for files, give "path")");
  return set_claimed_name(claim, arguments.text("pattern"));
}

Status complete_claim(Request& request, ClaimCommand claim) {
  const Arguments& arguments = request.arguments;
  claim.token = FenceToken(arguments.natural("token"));
  claim.ttl_millis = arguments.millis("ttl");
  claim.wait_millis = arguments.millis("wait");
  claim.renews = !arguments.has("renew") || arguments.flag("renew");
  claim.to = AgentId(arguments.text("to"));
  claim.can = arguments.texts("can");
  claim.caller = arguments.text("caller");
  claim.outlives_session = arguments.flag("survive_rejoin");
  claim.keeps_place = arguments.flag("keep_place");
  claim.draining = arguments.flag("draining");
  claim.ahead = arguments.flag("ahead");
  if (claim.ahead && (request.agent.empty() || !arguments.has("batch")))
    return wrong(R"("ahead" needs an agent and "batch")");
  // Only an agent can keep the further tasks.
  if (!request.agent.empty())
    claim.count = static_cast<std::uint32_t>(
        std::min<std::uint64_t>(arguments.natural("batch"), limits::kTasksPerRequest));
  if (const Json* checkpoint = arguments.find("checkpoint"))
    claim.checkpoint = checkpoint->text() != nullptr
                           ? Register{ContentType::kText, *checkpoint->text()}
                           : Register{ContentType::kJson, checkpoint->canonical()};
  request.command = claim;
  return request.agent.empty() ? check_client_claim(claim, arguments) : Status();
}

template <ClaimVerb kVerb>
Status build_claim(Request& request) {
  ClaimCommand claim;
  claim.verb = kVerb;
  if (Status named = name_claim(claim, request.arguments); !named) return named;
  return complete_claim(request, std::move(claim));
}

Result<Reply> call_claim_list(ClientExecutor& executor, const Request& request) {
  Json all = Json::Array{};
  const auto add = [&](const Change& change) {
    const std::optional<Claim> claim = claim_of(change.key, *change.record);
    const std::optional<Register> checkpoint = checkpoint_of(change.record.get());
    if (!claim && !checkpoint && !stopping_claim_of(change.key, *change.record)) return;
    Json one;
    one.set("pattern", pattern_of(change.key.value())).set("held", claim.has_value());
    if (claim) {
      add_holder(one, *claim);
      one.set("ttl_ms", claim->ttl_millis);
      if (!claim->part_of.empty()) one.set("part_of", claim->part_of);
    } else {
      const auto ended = change.record->metadata.find("ended");
      if (ended != change.record->metadata.end()) one.set("ended", ended->second);
    }
    one.set("since", wall_text(change.record->commit_wall_millis));
    if (checkpoint) one.set("checkpoint", value_json(*checkpoint));
    all.push(std::move(one));
  };
  const std::string glob = std::string(kClaimKeys) + request.arguments.text("glob");
  if (const auto valid = each_record(executor.client(), glob, executor.options(), add); !valid)
    return std::unexpected(valid.error());
  Json reply = Json::object({{"claims", std::move(all)}});
  if (const Status added = add_claim_waiters(executor, request.arguments.text("glob"), reply);
      !added)
    return std::unexpected(added.error());
  return Reply{std::move(reply)};
}

}  // namespace

Status set_claim_command(Request& request, ClaimVerb verb, std::string pattern) {
  ClaimCommand claim;
  claim.verb = verb;
  claim.pattern = std::move(pattern);
  return complete_claim(request, std::move(claim));
}

std::vector<Parameter> acquiring(std::vector<Parameter> own) {
  using enum ParameterType;
  own.insert(
      own.end(),
      {Parameter{"ttl", kDuration, "--ttl TIME", "The claim expires after this time unless renewed"}
           .defaults_to("30s"),
       Parameter{"wait", kDuration, "--wait TIME", "How long to wait if none is available"}
           .defaults_to("0s"),
       Parameter{"renew", kFlag, "", "An agent renews the claim while it runs"}.defaults_to(true),
       Parameter{"caller", kString, "", "Your name, if several callers share this agent"},
       Parameter{"as", kString, "--as NAME",
                 "Holder name [HOST:PID; for files, WAGGLE_AGENT or the worktree]"}
           .cli_only()});
  return own;
}

std::vector<Operation> claim_rows() {
  using enum ParameterType;
  const Parameter pattern = {
      "pattern", kString, "PATTERN",
      "A key or a pattern: * matches any text, ? one byte; ~task/ID for a task"};
  const Parameter path = {
      "path", kNames, "--path PATH",
      "Files instead of keys: git patterns from the repository's root, all or none"};
  const Parameter ttl = {"ttl", kDuration, "--ttl TIME", "New time to live; unchanged by default"};
  const Parameter checkpoint =
      Parameter{"checkpoint", kValue, "--checkpoint TEXT", "Progress to pass to the next holder"}
          .may_be_empty();
  return {
      {.name = "claim",
       .command = "claim take",
       .summary = "Claim exclusive write access to keys or files",
       .effect = Effect::kWrite,
       .parameters = acquiring(
           {pattern, path, {"checkpoint", kValue, "", "Progress to store with the claim"}}),
       .example = R"({"pattern":"route/*","wait":"10s"})",
       .cli_example = "'route/*' --ttl 1m --wait 10s",
       .cli_help =
           "Prints the fencing token. Until the claim is released or expires, writes to its keys\n"
           "need --token or WAGGLE_FENCE_TOKEN.",
       .build = build_claim<ClaimVerb::kTake>,
       .names_claim = true},
      {.name = "claim_renew",
       .command = "claim renew",
       .summary = "Renew a claim",
       .effect = Effect::kWrite,
       .parameters = {pattern,
                      path,
                      token_parameter(),
                      ttl,
                      checkpoint,
                      {"draining", kFlag, "",
                       "This worker finishes its tasks, and asks for no more"}},
       .example = R"({"pattern":"leader"})",
       .cli_example = "leader --token 7",
       .build = build_claim<ClaimVerb::kRenew>,
       .names_claim = true},
      {.name = "claim_release",
       .command = "claim release",
       .summary = "Release a claim",
       .effect = Effect::kWrite,
       .parameters = {pattern, path, token_parameter(), checkpoint},
       .example = R"({"pattern":"leader"})",
       .cli_example = "leader --token 7",
       .cli_help = "Without --checkpoint, any earlier checkpoint is discarded.",
       .build = build_claim<ClaimVerb::kRelease>,
       .names_claim = true},
      {.name = "claim_handover",
       .command = "claim handover",
       .summary = "Transfer a claim to an agent",
       .effect = Effect::kWrite,
       .parameters = {pattern, path, token_parameter(),
                      Parameter{"to", kString, "--to AGENT", "Receiving agent"}.required(), ttl,
                      checkpoint},
       .example = R"({"pattern":"leader","to":"scout"})",
       .cli_example = "leader --to scout --token 7",
       .cli_help = "Prints the new fencing token. The old one becomes invalid.",
       .build = build_claim<ClaimVerb::kHandover>,
       .names_claim = true},
      {.name = "claim_list",
       .command = "claim ls",
       .summary = "List claims and stored checkpoints",
       .parameters = {Parameter{"glob", kString, "GLOB", "Only claims that match"}.defaults_to(
           "*")},
       .call = call_claim_list,
       .touches = touches::claims,
       .paged_by_offset = true},
  };
}

}  // namespace waggle::cli
