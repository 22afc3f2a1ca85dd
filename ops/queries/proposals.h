#pragma once

// Reads proposals and their votes.

#include <cstdint>
#include <string>
#include <vector>

#include "consensus/proposal.h"
#include "ops/executor/client_executor.h"

namespace waggle::cli {

struct FoundProposal {
  Proposal proposal;
  Json document;
  std::uint64_t version = 0;
};

[[nodiscard]] Result<FoundProposal> find_proposal(RequestClient& client, const std::string& id,
                                                  const ClientOptions& options);
// Also adds "votes" to the document of an open proposal. A closed one always has them.
[[nodiscard]] Result<FoundProposal> find_proposal_with_votes(RequestClient& client,
                                                             const std::string& id,
                                                             const ClientOptions& options);
// `all` includes closed proposals.
[[nodiscard]] Result<std::vector<FoundProposal>> list_proposals(RequestClient& client, bool all,
                                                                const ClientOptions& options);
[[nodiscard]] Json proposal_json(const FoundProposal& found);

}  // namespace waggle::cli
