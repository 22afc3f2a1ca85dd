#include "gateway/http/auth/revocations.h"

#include <algorithm>
#include <map>
#include <optional>

#include <fmt/format.h>

#include "base/parse_number.h"
#include "runtime/io/keys/key_file.h"

namespace waggle::gateway::http {
namespace {

struct DatedComment {
  std::int64_t millis = 0;
  std::string_view name;
  std::string_view swarm;
};

std::optional<DatedComment> parse_dated_comment(std::string_view line, std::string_view verb) {
  if (next_word(line) != "#" || next_word(line) != verb) return std::nullopt;
  const auto millis = parse_number<std::int64_t>(next_word(line));
  if (!millis) return std::nullopt;
  return DatedComment{*millis, next_word(line), next_word(line)};
}

using DatedComments = std::multimap<std::string_view, DatedComment>;  // by name

DatedComments dated_comments(std::string_view text, std::string_view verb) {
  DatedComments comments;
  while (!text.empty())
    if (const auto comment = parse_dated_comment(next_line(text), verb))
      comments.emplace(comment->name, *comment);
  return comments;
}

}  // namespace

std::string revocation_line(std::int64_t millis, const AgentId& agent, const SwarmId& swarm) {
  return fmt::format("# revoked {} {}{}{}\n", millis, agent.value(), swarm.empty() ? "" : " ",
                     swarm.value());
}

std::string issue_line(std::int64_t millis, std::string_view token_id) {
  return fmt::format("# issued {} {}\n", millis, token_id);
}

std::string_view issued_token(std::string_view line) {
  return parse_dated_comment(line, "issued").value_or(DatedComment{}).name;
}

std::vector<IdentityPtr> remove_revoked(TokenTable& tokens, std::string_view token_text,
                                        std::string_view authorized_text) {
  const DatedComments issues = dated_comments(token_text, "issued");
  const DatedComments revocations = dated_comments(authorized_text, "revoked");
  std::vector<IdentityPtr> removed;
  std::erase_if(tokens, [&](const auto& token) {
    const Identity& who = *token.second;
    const auto issue = issues.find(who.key);
    const auto [first, last] = revocations.equal_range(who.agent.value());
    const bool revoked = std::any_of(first, last, [&](const auto& entry) {
      const DatedComment& revocation = entry.second;
      return (issue == issues.end() || issue->second.millis <= revocation.millis) &&
             (revocation.swarm.empty() || who.enters(SwarmId(std::string(revocation.swarm))));
    });
    if (revoked) removed.push_back(token.second);
    return revoked;
  });
  return removed;
}

}  // namespace waggle::gateway::http
