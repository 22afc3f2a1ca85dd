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
  Json votes = Json::Object{};
  Json reasons;
  const auto add_vote = [&](const Change& change) {
    const std::optional<Register> vote = register_of(change.record.get());
    if (!vote) return;
    const std::string voter(parts_of_vote(change.key.value()).second);
    // The first vote of an equivocator stays stored, but it counts as an abstention.
    const bool counts = !found->proposal.equivocators.contains(AgentId(voter));
    votes.set(voter, counts ? json_or_text(vote->bytes) : Json(to_text(Stance::kAbstain)));
    const Metadata& metadata = change.record->metadata;
    if (const auto reason = metadata.find("reason"); reason != metadata.end())
      reasons.set(voter, reason->second);
  };
  const Status read = each_record(client, fmt::format("{}{}/*", kVoteKeys, id), options, add_vote);
  if (!read) return std::unexpected(read.error());
  found->document.set("votes", std::move(votes));
  if (!reasons.is_null()) found->document.set("reasons", std::move(reasons));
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
