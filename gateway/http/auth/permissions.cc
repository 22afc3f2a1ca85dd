#include "gateway/http/auth/permissions.h"

#include "io/key_file.h"

namespace waggle::cli::http {

AgentId principal(const IdentityPtr& who) {
  return who ? who->agent : AgentId(kClientPrefix);
}

Result<IdentityPtr> Permissions::authenticate(const RequestHead& request) const {
  if (!tokens) return IdentityPtr();
  const std::string header = request.header("authorization");
  std::string_view rest = header;
  if (lower_case(next_word(rest)) != "bearer")
    return failed(Code::kDenied, "a token is required; send 'Authorization: Bearer TOKEN'");
  // Only hashes are compared, so timing reveals nothing about a token.
  const auto found = tokens->find(token_hash(trimmed_text(rest)));
  if (found == tokens->end()) return failed(Code::kDenied, "the token is unknown or revoked");
  return found->second;
}

bool Permissions::filter_metrics(const IdentityPtr& who, MetricSet& metrics) const {
  const auto is_hidden = [&](const MetricSeries& series) {
    if (!series.labels.contains("swarm")) return false;
    const SwarmId swarm(series.labels.at("swarm"));
    return (who && !who->enters(swarm)) ||
           (rules && !rules->of(principal(who), swarm)->everything(Act::kRead));
  };
  std::size_t hidden = 0;
  for (auto& [name, family] : metrics.families) hidden += std::erase_if(family.series, is_hidden);
  if (hidden == 0) return true;
  std::erase_if(metrics.families, [](const auto& entry) {
    const auto& [name, family] = entry;
    return family.series.empty() ||
           (name.contains("bytes") && !family.series.front().labels.contains("swarm"));
  });
  return false;
}

}  // namespace waggle::cli::http
