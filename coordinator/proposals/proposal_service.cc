#include "coordinator/proposals/proposal_service.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>

#include <fmt/format.h>

#include "base/excerpt.h"
#include "base/limits.h"
#include "consensus/limits.h"
#include "consensus/proposal_terms.h"
#include "coordinator/state/signed_record.h"
#include "protocol/sessions/actor.h"
#include "protocol/writes/shape.h"
#include "resolver/proposal_writes.h"

namespace waggle::coord {
namespace {

// On the record of an open proposal whose voters are not simply all members.
constexpr const char* kChosenVoters = "~chosen_voters";
constexpr std::size_t kMaxLateVoters = 10'000;
// Quotes and backslashes in a refusal take twice the space in the record.
constexpr std::size_t kMaxRefusalBytes = 400;
static_assert(2 * (kMaxRefusalBytes + limits::kIdBytes) + 16 <= limits::kRefusedVoteBytes);

std::optional<Register> register_put(const Op& op) {
  const auto* put = std::get_if<PutOp>(&op);
  if (put == nullptr || put->type != ValueType::kRegister) return std::nullopt;
  return Register{put->content, put->bytes};
}

// Accepts both plain text and a JSON string, and yes and no.
std::string_view word_of(const Register& value) {
  std::string_view word = value.bytes;
  if (value.content == ContentType::kJson && word.size() >= 2 && word.front() == '"')
    word = word.substr(1, word.size() - 2);
  if (word == "yes") return to_text(Stance::kFor);
  return word == "no" ? to_text(Stance::kAgainst) : word;
}

// The record must hold a signed register.
SignedVote signed_vote_of(const Record& record) {
  return {record.writer.incarnation, record.writer.seq, std::get<Register>(*record.value).bytes,
          record.metadata, *record.signature};
}

// The member of the electorate for whom the session votes. One key never has two votes.
AgentId voter_in(const Electorate& electorate, const Session& session) {
  const AgentId actor = actor_of(session);
  AgentId owner = owner_of_instance(actor);
  if (session.who == nullptr)
    return electorate.contains(actor) || !electorate.contains(owner) ? actor : owner;
  if (electorate.contains(owner)) return owner;
  // The proposer may have named an instance, as the list of members shows it.
  const auto listed = std::ranges::find_if(
      electorate, [&](const auto& voter) { return owner_of_instance(voter.first) == owner; });
  return listed != electorate.end() ? listed->first : owner;
}

// Returns the vote in its stored form, or an error if it is not valid for this proposal.
Result<Register> normalize_vote(const Proposal& proposal, const Register& given) {
  if (proposal.options.empty()) {
    const Result<Stance> stance = stance_of(word_of(given));
    if (!stance) return std::unexpected(stance.error());
    return Register{ContentType::kText, std::string(to_text(*stance))};
  }
  const Result<std::vector<std::uint32_t>> choice = choice_of(proposal, given);
  if (!choice) return std::unexpected(choice.error());
  if (choice->empty()) return Register{ContentType::kText, std::string(to_text(Stance::kAbstain))};
  return Register{ContentType::kJson, to_json(json_of(proposal, *choice))};
}

}  // namespace

ProposalService::OpenProposal::OpenProposal(Proposal opened, Instant deadline)
    : proposal(std::move(opened)),
      closes(deadline),
      sums(proposal.electorate, proposal.votes),
      terms(proposal.rule.faults ? proposal_terms(to_json(proposal)) : std::string()) {}

Outcome ProposalService::apply(const Session& session, const Mutation& mutation,
                               const Author& author) {
  const Entry& entry = mutation.entries.front();
  const std::string& key = entry.key.value();
  if (key.starts_with(kVoteKeys)) return vote(session, entry, author);
  const std::string_view id = std::string_view(key).substr(kProposalKeys.size());
  if (std::holds_alternative<DeleteOp>(entry.op)) return cancel(session, entry, id, author);
  return propose(session, mutation, id, author);
}

Outcome ProposalService::propose(const Session& session, const Mutation& mutation,
                                 std::string_view id, const Author& author) {
  const Entry& entry = mutation.entries.front();
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(entry.key, code, reason, std::move(text));
  };
  const std::optional<Register> given = register_put(entry.op);
  if (!given)
    return refused(Code::kRejected, Reason::kTypeMismatch,
                   "a proposal supports only put (one JSON document) and delete (to cancel it)");
  if (given->bytes.size() > limits::kProposalBytes)
    return refused(Code::kRejected, Reason::kTooLarge,
                   fmt::format("the proposal has {} bytes, at most {} are allowed; store large "
                               "data under a separate key",
                               given->bytes.size(), limits::kProposalBytes));
  Result<Proposal> read = read_proposal(id, given->bytes);
  if (!read) return refused(Code::kRejected, Reason::kInvalid, std::move(read.error().text));
  if (std::optional<Outcome> denied =
          rules_.authorize_attached(session, Origin::kProposal, entry.key, read->writes))
    return *std::move(denied);
  for (const ProposalOption& option : read->options)
    if (std::optional<Outcome> denied =
            rules_.authorize_attached(session, Origin::kProposal, entry.key, option.writes))
      return *std::move(denied);
  if (const RecordPtr current = ledger_.find(entry.key); current && current->live()) {
    Outcome outcome = refused(Code::kConflict, Reason::kNone,
                              fmt::format("proposal '{}' already exists; choose another id", id));
    outcome.conflict = ConflictKind::kVersionMismatch;
    outcome.committed = current;
    return outcome;
  }
  if (open_.size() >= limits::kProposals)
    return refused(
        Code::kRejected, Reason::kTooMany,
        fmt::format("{} proposals are open in this swarm, which is the limit; wait until "
                    "some are decided",
                    open_.size()));
  if (std::optional<Outcome> refusal =
          checks_.admit_dependencies(session, mutation.context.epoch, *read))
    return *std::move(refusal);
  Proposal proposal = *std::move(read);
  proposal.by = actor_of(session);
  proposal.opened_wall_millis = step_.wall_millis();
  Result<std::set<AgentId>> in_area;
  if (!proposal.area.empty()) in_area = presence_.agents_in(session, proposal.area);
  if (!in_area)
    return ledger_.refusal(entry.key, in_area.error().code, Reason::kInvalid, in_area.error().text);
  if (std::optional<Outcome> refusal = checks_.admit(entry.key, proposal, *in_area))
    return *std::move(refusal);
  // A restart can bring a policy that requires all members to vote.
  Metadata metadata = entry.metadata;
  if ((!proposal.of_members || !proposal.area.empty()) && !keys_written(proposal).empty() &&
      !add_metadata(metadata, kChosenVoters, "true"))
    return refused(Code::kRejected, Reason::kTooLarge, "the proposal's metadata is too large");
  // Together with the electorate, the area tells every reader of the record where the voters are.
  if (!proposal.area.empty() && !presence_.is_public(session, proposal.area)) proposal.area.clear();

  std::vector<Change> changes;
  if (!proposal.supersedes.empty()) {
    // Superseding needs the same permission as cancelling.
    if (std::optional<std::string> text =
            access_.check(session, Act::kPropose, std::string(kProposalKeys) + proposal.supersedes))
      return refused(Code::kDenied, Reason::kNotAllowed, *std::move(text));
    const auto earlier = open_.find(proposal.supersedes);
    if (earlier == open_.end() || !acts_as_owner(session, earlier->second.proposal.by))
      return refused(
          Code::kRejected, Reason::kInvalid,
          fmt::format("cannot supersede '{}': it is not an open proposal from the same proposer",
                      proposal.supersedes));
    close(earlier, BallotState::kSuperseded, changes);
  }
  changes.push_back(
      {entry.key, ledger_.system_record(Register{ContentType::kJson, to_json(proposal)},
                                        std::move(metadata))});
  ledger_.commit(std::move(changes), author);
  step_.count("proposals_opened");
  std::erase_if(late_voters_, [&](const auto& one) { return one.first == id; });
  const Instant closes = step_.now() + Millis{proposal.timeout_millis};
  const auto open =
      open_.insert_or_assign(std::string(id), OpenProposal{std::move(proposal), closes}).first;
  Outcome outcome = ledger_.committed();
  // An empty electorate, for example, decides the proposal at once.
  close_if_decided(open, false);
  return outcome;
}

Outcome ProposalService::cancel(const Session& session, const Entry& entry, std::string_view id,
                                const Author& author) {
  const auto open = open_.find(std::string(id));
  if (open == open_.end()) {
    const RecordPtr record = ledger_.find(entry.key);
    if (!record || !record->live())
      return ledger_.refusal(entry.key, Code::kRejected, Reason::kInvalid,
                             fmt::format("there is no proposal '{}'", id));
    return ledger_.refusal(entry.key, Code::kDenied, Reason::kClosed,
                           fmt::format("the proposal '{}' is closed and cannot be cancelled", id));
  }
  const AgentId& by = open->second.proposal.by;
  if (!acts_as_owner(session, by))
    return ledger_.refusal(
        entry.key, Code::kDenied, Reason::kNotVoter,
        fmt::format("the proposal '{}' is {}, and only its proposer may cancel it", id,
                    is_client_agent(by) ? "a command's" : by.value() + "'s"));
  std::vector<Change> changes;
  close(open, BallotState::kCancelled, changes);
  ledger_.commit(std::move(changes), author);
  return ledger_.committed();
}

Outcome ProposalService::vote(const Session& session, const Entry& entry, const Author& author) {
  const auto [id, name] = parts_of_vote(entry.key.value());
  const auto refused = [&](Code code, Reason reason, std::string text) {
    return ledger_.refusal(entry.key, code, reason, std::move(text));
  };
  const std::optional<Register> given = register_put(entry.op);
  if (!given)
    return refused(Code::kRejected, Reason::kTypeMismatch,
                   "a vote must be a put of for, against or abstain, and cannot be deleted");
  if (session.role == Role::kObserver || is_client_agent(author.agent) ||
      author.agent.value() != name)
    return refused(
        Code::kDenied, Reason::kNotVoter,
        fmt::format("{} cannot vote as '{}': only that agent can cast its vote",
                    is_client_agent(author.agent) ? "a command" : author.agent.value(), name));
  const auto open = open_.find(std::string(id));
  if (open == open_.end()) {
    const RecordPtr record = ledger_.find(proposal_key(id));
    if (!record || !record->live())
      return refused(Code::kRejected, Reason::kInvalid,
                     fmt::format("there is no proposal '{}'", id));
    record_late_vote(author.agent, *record, std::string(id));
    return refused(Code::kDenied, Reason::kClosed,
                   fmt::format("the proposal '{}' is closed and accepts no more votes", id));
  }
  Proposal& proposal = open->second.proposal;
  const auto note = [&](std::string why) {
    if (proposal.refused.size() < limits::kRefusedVotes)
      proposal.refused.insert_or_assign(author.agent, beginning_of(why, kMaxRefusalBytes));
    return why;
  };
  const auto voter = proposal.electorate.find(voter_in(proposal.electorate, session));
  if (voter == proposal.electorate.end())
    return refused(Code::kDenied, Reason::kNotVoter,
                   note(fmt::format("{} is not in the electorate of '{}', which was fixed when it "
                                    "opened",
                                    author.agent.value(), id)));
  // The access rules may have changed since it opened. The message must not name the key.
  if (first_unreadable_write(*session.rights, proposal)) {
    std::string text =
        note(fmt::format("{} may not vote on '{}', which would write a key that it may not read",
                         author.agent.value(), id));
    access_.audit_denial(session, Act::kVote, entry.key.value(), text);
    return refused(Code::kDenied, Reason::kNotAllowed, std::move(text));
  }
  Result<Register> vote = normalize_vote(proposal, *given);
  if (!vote) return refused(Code::kRejected, Reason::kInvalid, std::move(vote.error().text));
  const bool by_instance = voter->first != author.agent;
  if (proposal.rule.faults && by_instance)
    return refused(Code::kDenied, Reason::kNotSigned,
                   note(fmt::format("votes on '{}' must be signed under the voter's own id; vote "
                                    "as {}, not as its instance {}",
                                    id, voter->first.value(), author.agent.value())));
  if (proposal.rule.faults && (!entry.signature || *vote != *given))
    return refused(
        Code::kDenied, Reason::kNotSigned,
        note(fmt::format("votes on '{}' must be signed, and {}", id,
                         entry.signature ? "must be exactly for, against or abstain"
                                         : "this one is not; vote from an agent that has a key")));
  if (proposal.rule.faults) {
    const std::size_t size =
        bytes_of({author.incarnation, author.seq, given->bytes, entry.metadata, *entry.signature});
    if (size > limits::kSignedVoteBytes)
      return refused(
          Code::kRejected, Reason::kTooLarge,
          note(fmt::format(
              "the signed vote has {} bytes, at most {} are allowed; give a shorter reason", size,
              limits::kSignedVoteBytes)));
  }
  const auto terms = entry.metadata.find(kTermsName);
  if (proposal.rule.faults &&
      (terms == entry.metadata.end() || terms->second != open->second.terms))
    return refused(
        Code::kDenied, Reason::kNotSigned,
        note(fmt::format(
            "the vote does not match the current terms of '{}'; read the proposal and vote again",
            id)));
  const RecordPtr cast = ledger_.find(vote_key(id, voter->first));
  const std::optional<Register> before = register_of(cast.get());
  if (before && *before != *vote && proposal.rule.faults)
    return record_equivocation(open->second, *cast, entry, author);
  if (before && *before != *vote && !proposal.rule.changes)
    return refused(Code::kDenied, Reason::kVoted,
                   note(fmt::format("{} has voted {} on '{}', where votes can't be changed",
                                    author.agent.value(), before->bytes, id)));
  // The same vote is stored again only for the sake of a new reason.
  const auto reason = entry.metadata.find("reason");
  if (before && *before == *vote &&
      (reason == entry.metadata.end() || std::ranges::count(cast->metadata, *reason) > 0))
    return ledger_.unchanged();
  if (!by_instance) return cast_vote(open, voter->second, *vote, entry, author);
  // Without the signature, which covers the instance's key.
  const Entry as_agent{vote_key(id, voter->first), {}, entry.op, entry.metadata};
  return cast_vote(open, voter->second, *vote, as_agent, author);
}

Outcome ProposalService::cast_vote(Proposals::iterator open, const Voter& voter,
                                   const Register& value, const Entry& entry,
                                   const Author& author) {
  auto record = ledger_.new_record(author.hlc, author.writer(), nullptr);
  record->value = value;
  record->metadata = entry.metadata;
  record->content = content_hash(*record->value);
  record->signature = signature_of(entry, *record);
  ledger_.commit({{entry.key, std::move(record)}}, author);
  count_vote(open->second, AgentId(parts_of_vote(entry.key.value()).second), voter, value);
  step_.count("votes");
  Outcome outcome = ledger_.committed();
  close_if_decided(open, false);
  return outcome;
}

Outcome ProposalService::record_equivocation(OpenProposal& open, const Record& cast,
                                             const Entry& entry, const Author& author) {
  Proposal& proposal = open.proposal;
  const auto [known, inserted] = proposal.equivocators.try_emplace(author.agent);
  const std::string text =
      fmt::format("{} has signed two different votes on '{}': both are recorded and neither counts",
                  author.agent.value(), proposal.id);
  if (inserted) {
    step_.count("equivocations");
    const std::optional<Register> second = register_put(entry.op);
    known->second = {
        signed_vote_of(cast),
        {author.incarnation, author.seq, second->bytes, entry.metadata, *entry.signature}};
    access_.audit_denial(ledger_.id(), author.agent, nullptr, "vote", entry.key.value(), text);
    const Key key = proposal_key(proposal.id);
    ledger_.commit({{key, ledger_.system_record(Register{ContentType::kJson, to_json(proposal)},
                                                ledger_.find(key)->metadata)}},
                   author);
    count_vote(open, author.agent, proposal.electorate.at(author.agent),
               Register{ContentType::kText, std::string(to_text(Stance::kAbstain))});
  }
  Outcome outcome = ledger_.refusal(entry.key, Code::kDenied, Reason::kVoted, text);
  const auto at = open_.find(proposal.id);
  close_if_decided(at, false);
  return outcome;
}

void ProposalService::record_late_vote(const AgentId& agent, const Record& closed,
                                       const std::string& id) {
  // Avoid parsing a large document again for every late voter.
  if (late_voters_.contains({id, agent}) || late_voters_.contains({id, AgentId()})) return;
  const std::optional<Register> document = register_of(&closed);
  if (!document) return;
  std::size_t others = 0;
  std::optional<std::string> noted =
      with_refused_vote(document->bytes, agent, "its vote came late, when this was closed", others);
  if (late_voters_.size() >= kMaxLateVoters) late_voters_.clear();
  late_voters_.emplace(id, others >= limits::kRefusedVotes ? AgentId() : agent);
  if (!noted) return;
  ledger_.commit(
      {{proposal_key(id), ledger_.system_record(Register{ContentType::kJson, *std::move(noted)},
                                                closed.metadata, &closed)}});
}

bool awaits_vote(const Proposal& proposal, const AgentId& voter) {
  return proposal.electorate.contains(voter) && !proposal.votes.contains(voter) &&
         !proposal.choices.contains(voter) && !proposal.equivocators.contains(voter);
}

std::vector<const Proposal*> ProposalService::open_proposals() const {
  std::vector<const Proposal*> proposals;
  for (const auto& [id, open] : open_) proposals.push_back(&open.proposal);
  return proposals;
}

std::vector<Key> ProposalService::awaiting_vote_of(const AgentId& agent) const {
  std::vector<Key> keys;
  for (const auto& [id, open] : open_) {
    const Proposal& proposal = open.proposal;
    const bool for_owner = !proposal.electorate.contains(agent) && !proposal.rule.faults;
    const AgentId voter = for_owner ? owner_of_instance(agent) : agent;
    if (awaits_vote(proposal, voter)) keys.push_back(proposal_key(id));
  }
  return keys;
}

void ProposalService::count_vote(OpenProposal& open, const AgentId& agent, const Voter& voter,
                                 const Register& vote) {
  Proposal& proposal = open.proposal;
  if (!proposal.options.empty()) {
    if (Result<std::vector<std::uint32_t>> choice = choice_of(proposal, vote); choice)
      proposal.choices.insert_or_assign(agent, *std::move(choice));
    return;
  }
  const Result<Stance> stance = stance_of(vote.bytes);
  if (!stance) return;
  const auto before = proposal.votes.find(agent);
  open.sums.vote(voter,
                 before == proposal.votes.end() ? std::nullopt : std::optional(before->second),
                 *stance);
  proposal.votes.insert_or_assign(agent, *stance);
}

// If its algorithm was removed in a restart, a proposal stays open until it times out.
BallotState ProposalService::decide_ballot(const OpenProposal& open, bool timed_out) const {
  const Proposal& proposal = open.proposal;
  if (proposal.rule.algorithm.empty())
    return decide(proposal.rule, proposal.electorate, proposal.votes, timed_out, open.sums);
  const auto algorithm = step_.options().algorithms.find(proposal.rule.algorithm);
  if (algorithm == step_.options().algorithms.end())
    return timed_out ? BallotState::kTimeout : BallotState::kOpen;
  return decide(algorithm->second, proposal.electorate, proposal.votes, timed_out);
}

void ProposalService::close_if_decided(Proposals::iterator open, bool timed_out) {
  const Proposal& proposal = open->second.proposal;
  ChoiceOutcome outcome;
  if (proposal.options.empty()) {
    outcome.state = decide_ballot(open->second, timed_out);
  } else {
    outcome =
        decide(proposal.rule, proposal.method, static_cast<std::uint32_t>(proposal.options.size()),
               proposal.electorate, proposal.choices, timed_out);
  }
  if (outcome.state == BallotState::kOpen) return;
  open->second.proposal.chosen = outcome.chosen;
  std::vector<Change> changes;
  const Permit permit = close(open, outcome.state, changes);
  ledger_.commit(std::move(changes), permit);
}

Permit ProposalService::close(Proposals::iterator open, BallotState state,
                              std::vector<Change>& changes) {
  Proposal proposal = std::move(open->second.proposal);
  open_.erase(open);
  proposal.state = state;
  proposal.closed_wall_millis = step_.wall_millis();
  const std::vector<ProposedWrite> writes = writes_of(proposal, proposal.chosen);
  std::expected<Permit, WriteRefusal> permit;
  const bool approved = state == BallotState::kApproved;
  if (Violation changed = approved ? checks_.recheck_dependencies(proposal) : std::nullopt) {
    proposal.applied = false;
    proposal.not_applied = *std::move(changed);
  } else if (approved && !writes.empty()) {
    const Session* const proposer = step_.sessions().holder(ledger_.id(), proposal.by);
    permit =
        rules_.admit_attached({.origin = Origin::kProposal,
                               .payer = proposer != nullptr ? payer_of(*proposer) : &proposal.by,
                               .may_wait = false},
                              writes);
    if (Violation text = checks_.check_policy(proposal))
      permit = std::unexpected(WriteRefusal{Code::kDenied, Reason::kNeedsProposal, *text});
    proposal.applied = permit.has_value();
    if (!permit) proposal.not_applied = permit.error().text;
  }
  if (proposal.applied.value_or(false))
    for (const ProposedWrite& write : writes)
      changes.push_back({write.key, ledger_.system_record(write.value,
                                                          {{"proposal", proposal.id},
                                                           {"proposed_by", proposal.by.value()}},
                                                          ledger_.find(write.key).get())});
  // The vote records are deleted; their reasons and signatures move into the proposal.
  std::vector<Key> votes;
  for (const auto& [agent, voter] : proposal.electorate) {
    const Key vote = vote_key(proposal.id, agent);
    const RecordPtr record = ledger_.find(vote);
    if (!record || !record->live()) continue;
    votes.push_back(vote);
    if (proposal.rule.faults && record->signature && !proposal.equivocators.contains(agent))
      proposal.signed_votes.emplace(agent, signed_vote_of(*record));
    if (const auto reason = record->metadata.find("reason"); reason != record->metadata.end())
      proposal.reasons.emplace(agent, reason->second);
  }
  const Key key = proposal_key(proposal.id);
  Metadata metadata;
  if (const RecordPtr before = ledger_.find(key)) metadata = before->metadata;
  metadata.erase(kChosenVoters);
  changes.push_back({key, ledger_.system_record(Register{ContentType::kJson, to_record(proposal)},
                                                std::move(metadata))});
  for (const Key& vote : votes) changes.push_back({vote, ledger_.system_record(std::nullopt, {})});
  closed_.push_back(proposal.id);
  if (closed_.size() > limits::kProposalsKept) {
    changes.push_back({proposal_key(closed_.front()), ledger_.system_record(std::nullopt, {})});
    closed_.pop_front();
  }
  step_.count("proposals_closed");
  return permit.value_or(Permit());
}

std::vector<Key> ProposalService::on_purged(const Key& key) {
  for (auto next = open_.begin(); next != open_.end();) {
    const auto open = next++;
    if (std::ranges::count(keys_written(open->second.proposal), key) == 0) continue;
    std::vector<Change> changes;
    close(open, BallotState::kCancelled, changes);
    ledger_.commit(std::move(changes));
  }
  std::vector<Key> changed;
  for (const Key& place : ledger_.state().keys_after(kProposalKeys, {}, SIZE_MAX)) {
    const RecordPtr record = ledger_.find(place);
    const std::optional<Register> document = register_of(record.get());
    std::optional<std::string> erased =
        document ? without_written_values(document->bytes, key.value()) : std::nullopt;
    if (!erased) continue;
    ledger_.commit_and_purge(
        {place, ledger_.system_record(Register{ContentType::kJson, *std::move(erased)},
                                      record->metadata)});
    changed.push_back(place);
  }
  return changed;
}

// Open proposals continue with the time that is left by the wall clock.
void ProposalService::restore() {
  std::vector<std::pair<std::int64_t, std::string>> closed;
  for (const Key& key : ledger_.state().keys_after(kProposalKeys, {}, SIZE_MAX)) {
    const RecordPtr record = ledger_.find(key);
    const std::optional<Register> document = register_of(record.get());
    if (!document) continue;
    const std::string id = key.value().substr(kProposalKeys.size());
    Result<Proposal> proposal = recover_proposal(id, document->bytes);
    if (!proposal) {
      step_.count("proposals_unreadable");
      continue;
    }
    if (proposal->state != BallotState::kOpen) {
      closed.emplace_back(proposal->closed_wall_millis, id);
      continue;
    }
    proposal->of_members = !record->metadata.contains(kChosenVoters);
    const std::int64_t left = std::clamp<std::int64_t>(
        proposal->timeout_millis - (step_.wall_millis() - proposal->opened_wall_millis), 0,
        proposal->timeout_millis);
    OpenProposal& open =
        open_.emplace(id, OpenProposal{*std::move(proposal), step_.now() + Millis{left}})
            .first->second;
    for (const auto& [agent, voter] : open.proposal.electorate) {
      const RecordPtr cast = ledger_.find(vote_key(id, agent));
      if (const std::optional<Register> vote = register_of(cast.get()))
        count_vote(open, agent, voter, *vote);
    }
    for (const auto& [agent, both] : open.proposal.equivocators)
      if (const auto voter = open.proposal.electorate.find(agent);
          voter != open.proposal.electorate.end())
        count_vote(open, agent, voter->second,
                   Register{ContentType::kText, std::string(to_text(Stance::kAbstain))});
  }
  std::ranges::sort(closed);
  for (auto& [wall, id] : closed) closed_.push_back(std::move(id));
  on_space_changed();
}

Instant ProposalService::next_wake() const {
  Instant wake = Instant::never();
  if (!step_.may_delete()) return wake;
  for (const auto& [name, open] : open_) wake = std::min(wake, open.closes);
  return wake;
}

void ProposalService::tick() {
  if (!step_.may_delete()) return;
  for (auto at = open_.begin(); at != open_.end();) {
    const auto open = at++;
    if (step_.now() >= open->second.closes) close_if_decided(open, true);
  }
}

// Closes proposals whose deciding vote was stored just before a shutdown.
void ProposalService::on_space_changed() {
  if (!step_.may_delete()) return;
  for (auto at = open_.begin(); at != open_.end();) close_if_decided(at++, false);
}

void ProposalService::on_clear() {
  open_.clear();
  closed_.clear();
  late_voters_.clear();
}

}  // namespace waggle::coord
