#include "ops/queries/proposals.h"

#include <utility>

#include <fmt/format.h>

#include "ops/queries/records.h"

namespace waggle::cli {
namespace {

Result<FoundProposal> decode_proposal(const FoundDocument& stored) {
  auto proposal = recover_proposal(stored.id, stored.text);
  if (!proposal) return std::unexpected(proposal.error());
  auto document = parse_json(stored.text);
  if (!document) return std::unexpected(document.error());
  return FoundProposal{*std::move(proposal), *std::move(document), stored.version};
}

}  // namespace

Result<FoundProposal> find_proposal(RequestClient& client, const std::string& id,
                                    const ClientOptions& options) {
  const auto stored = find_document(client, "proposal", kProposalKeys, id, options);
  if (!stored) return std::unexpected(stored.error());
  return decode_proposal(*stored);
}

Result<FoundProposal> find_proposal_with_votes(RequestClient& client, const std::string& id,
                                               const ClientOptions& options) {
  Result<FoundProposal> found = find_proposal(client, id, options);
  if (!found || found->proposal.state != BallotState::kOpen) return found;
  const auto stored = find_documents(client, fmt::format("{}{}/", kVoteKeys, id), options);
  if (!stored) return std::unexpected(stored.error());
  Json votes = Json::Object{};
  for (const FoundDocument& vote : *stored)
    votes.set(vote.id, parse_json(vote.text).value_or(vote.text));
  found->document.set("votes", std::move(votes));
  return found;
}

Result<std::vector<FoundProposal>> list_proposals(RequestClient& client, bool all,
                                                  const ClientOptions& options) {
  const auto documents = find_documents(client, kProposalKeys, options);
  if (!documents) return std::unexpected(documents.error());
  std::vector<FoundProposal> proposals;
  for (const FoundDocument& stored : *documents) {
    Result<FoundProposal> found = decode_proposal(stored);
    if (found && (all || found->proposal.state == BallotState::kOpen))
      proposals.push_back(*std::move(found));
  }
  return proposals;
}

Json proposal_json(const FoundProposal& found) {
  Json out;
  out.set("id", found.proposal.id).set("version", found.version);
  return out.add_all(found.document);
}

}  // namespace waggle::cli
