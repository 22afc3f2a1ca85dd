// The check that keeps an agent away from the files that others have claimed.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_index.h"
#include "features/claims/path_pattern.h"
#include "ops/executor/client_executor.h"
#include "ops/json/record_json.h"
#include "ops/queries/records.h"
#include "ops/table/rows.h"
#include "protocol/sessions/actor.h"
#include "protocol/sessions/token_identity.h"
#include "runtime/io/keys/keys.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kNamedPathsMax = 10;

Status normalize_paths(Request& request) {
  Json::Array paths;
  for (const std::string& given : request.arguments.texts("paths")) {
    Result<std::string> path = normalize_path(
        std::string_view(given).substr(given.starts_with(kFileMark) ? kFileMark.size() : 0));
    if (!path) return std::unexpected(path.error());
    paths.emplace_back(*std::move(path));
  }
  request.arguments.set("paths", std::move(paths));
  return {};
}

// Everything by which the caller can be recognized as the holder of a claim.
struct CallerIdentity {
  std::string name;
  Json::Array tokens;
  std::string key;  // fingerprint
  AgentId agent;    // the session's own name; empty for a command

  // Anyone can choose a name or a label, so neither counts against a verified identity.
  [[nodiscard]] bool differs_from_holder(const Claim& claim) const {
    if (claim.key.empty()) return false;
    if (!agent.empty())
      return !is_anonymous(claim.holder.agent) && !same_owner(agent, claim.holder.agent);
    // A command does not know the name behind its key, so it cannot compare with a bearer token.
    return !key.empty() && !claim.key.starts_with(kTokenIdentityPrefix) && claim.key != key;
  }

  [[nodiscard]] bool holds(const Claim& claim) const {
    if (std::ranges::count(tokens, Json(claim.token.value())) > 0) return true;
    if (differs_from_holder(claim)) return false;
    if (!name.empty() && (claim.label == name || shown_name(claim.holder.agent) == name))
      return true;
    return claim.label.empty() && !key.empty() && claim.key == key;
  }
};

CallerIdentity identify_caller(const ClientOptions& options, const Request& request) {
  const AgentId& own = request.agent.empty() ? options.acts_for : request.agent;
  CallerIdentity caller{
      request.arguments.has("agent") ? request.arguments.text("agent") : own.value(),
      request.arguments.has("tokens") ? *request.arguments.find("tokens")->array() : Json::Array(),
      {},
      own};
  caller.tokens.emplace_back(request.arguments.natural("token"));
  // Several instances of an agent share a key, and each knows its own name.
  if (own.empty() && !options.key.empty())
    if (const Result<PublicKey> key = read_public_key(options.key)) caller.key = key->fingerprint();
  return caller;
}

Result<std::vector<Claim>> read_file_claims(ClientExecutor& executor) {
  const Key every_claim = claim_key(fmt::format("{}*", kPathClaims));
  // A listing leaves out what the access rules hide, which would pass for "not claimed".
  if (const auto probe = executor.query(GetQuery{{every_claim}, {}});
      !probe && probe.error().code != Code::kNotFound)
    return std::unexpected(probe.error());
  std::vector<Claim> claims;
  const Status read = each_record(
      executor.client(), every_claim.value(), executor.options(), [&](const Change& change) {
        std::optional<Claim> claim = claim_of(change.key, *change.record);
        if (claim) claims.push_back(*std::move(claim));
      });
  if (!read) return std::unexpected(read.error());
  return claims;
}

Result<Reply> call_guard_check(ClientExecutor& executor, const Request& request) {
  const Result<std::vector<Claim>> claims = read_file_claims(executor);
  if (!claims) return std::unexpected(claims.error());
  const CallerIdentity caller = identify_caller(executor.options(), request);
  PathIndex index;
  for (const Claim& claim : *claims) index.add(claim);
  Json::Array blocked;
  std::string text;
  for (const std::string& path : request.arguments.texts("paths")) {
    const Claim* const claim = index.find_covering(path);
    if (claim == nullptr || caller.holds(*claim)) continue;
    Json& item = blocked.emplace_back();
    add_holder(item.set("path", path).set("pattern", claim->pattern), *claim);
    if (blocked.size() <= kNamedPathsMax)
      text += fmt::format("{}'{}' is claimed by {}", text.empty() ? "" : "; ", printable(path, 200),
                          holder_word(*claim));
  }
  if (blocked.size() > kNamedPathsMax)
    text += fmt::format("; and {} more", blocked.size() - kNamedPathsMax);
  Reply reply{Json::object({{"ok", blocked.empty()}, {"blocked", blocked}})};
  if (blocked.empty()) return reply;
  reply.code = Code::kConflict;
  reply.message = text;
  reply.body.set("code", to_text(reply.code)).set("text", std::move(text));
  return reply;
}

}  // namespace

std::vector<Operation> guard_rows() {
  using enum ParameterType;
  return {
      {.name = "guard_check",
       .command = "guard check",
       .summary = "Check that no other agent has claimed these files",
       .parameters =
           {Parameter{"paths", kStrings, "PATH", "Files in the repository"}
                .required()
                .required_on_cli(false),
            Parameter{"staged", kFlag, "--staged", "Check the files of the next commit"}.cli_only(),
            acting_parameter(), token_parameter(),
            Parameter{"tokens", kNumbers, "", "Fencing tokens of several claims of yours"}},
       .example = R"({"paths":["src/main.c"]})",
       .cli_example = "src/main.c --as ada",
       .cli_help = "Exit codes: 0 all are free or your own, 4 another agent has claimed one,\n"
                   "5 no coordinator answers.",
       .build = normalize_paths,
       .call = call_guard_check,
       .touches = touches::claims},
  };
}

}  // namespace waggle::cli
