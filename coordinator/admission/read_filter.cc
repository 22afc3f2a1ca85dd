#include "coordinator/admission/read_filter.h"

#include <algorithm>
#include <cstddef>
#include <string>

#include <fmt/format.h>

#include "consensus/limits.h"
#include "protocol/keys/keyspace.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kMaxCachedProposals = limits::kProposals + limits::kProposalsKept;

}  // namespace

std::optional<Key> first_unreadable_write(const Rights& rights, const Proposal& proposal) {
  if (rights.everything(Act::kRead)) return std::nullopt;
  for (Key& key : keys_written(proposal))
    if (!rights.allows(Act::kRead, key.value())) return std::move(key);
  return std::nullopt;
}

bool ReadFilter::refresh() {
  const RightsPtr before = std::exchange(public_rights_, access_.public_rights(ledger_.id()));
  return *before != *public_rights_;
}

bool ReadFilter::is_public(const Key& key) const {
  return public_rights_->allows(Act::kRead, key.value());
}

Hash128 ReadFilter::public_digest() const {
  return public_rights_->everything(Act::kRead) ? ledger_.state().digest() : Hash128{};
}

bool ReadFilter::may_read(const Rights& rights, const Key& key, const Record* record) const {
  if (!is_replicated_key(key.value())) return false;
  if (rights.everything(Act::kRead)) return true;
  if (!rights.allows(Act::kRead, key.value())) return false;
  if (record == nullptr || !record->live() || !key.value().starts_with(kProposalKeys)) return true;
  auto cached = proposal_writes_.find(key);
  if (cached == proposal_writes_.end() || cached->second.first != record->version) {
    const std::optional<Register> document = register_of(record);
    const Result<Proposal> proposal = recover_proposal(key.value().substr(kProposalKeys.size()),
                                                       document ? document->bytes : std::string());
    // Fail closed: the writes of an unparsable proposal are unknown.
    if (!proposal) return false;
    if (proposal_writes_.size() >= kMaxCachedProposals) proposal_writes_.clear();
    cached =
        proposal_writes_.insert_or_assign(key, std::pair(record->version, keys_written(*proposal)))
            .first;
  }
  return std::ranges::all_of(cached->second.second, [&](const Key& written) {
    return rights.allows(Act::kRead, written.value());
  });
}

SwarmState::Shown ReadFilter::visible_to(const Rights& rights) const {
  if (rights.everything(Act::kRead))
    return [](const Key& key) { return is_replicated_key(key.value()); };
  return [this, &rights](const Key& key) {
    const bool proposal = key.value().starts_with(kProposalKeys);
    return may_read(rights, key, proposal ? ledger_.find(key).get() : nullptr);
  };
}

Violation ReadFilter::check_read(const Session& session, const Key& key) const {
  if (Violation text = access_.check(session, Act::kRead, key.value())) return text;
  if (is_private_key(key.value()))
    return std::string("a mailbox is private; its owner reads it with `waggle message receive`");
  if (visible_to(*session.rights)(key)) return std::nullopt;
  // The message must not name the private key.
  std::string text =
      fmt::format("'{}' may not read '{}' without read permission on the keys that it writes",
                  principal_of(session).value(), key.value());
  access_.audit_denial(session, Act::kRead, key.value(), text);
  return text;
}

std::uint64_t ReadFilter::remove_unreadable(const Rights& rights,
                                            std::vector<Change>& changes) const {
  std::erase_if(changes,
                [](const Change& change) { return !is_replicated_key(change.key.value()); });
  if (rights.everything(Act::kRead)) return 0;
  return std::erase_if(changes, [&](const Change& change) {
    return !may_read(rights, change.key, change.record.get());
  });
}

void ReadFilter::redact(const Session& session, Outcome& outcome) const {
  if (outcome.code == Code::kCommitted || is_private_key(outcome.key.value()) ||
      may_read(*session.rights, outcome.key, outcome.committed.get()))
    return;
  outcome.committed = nullptr;
  switch (outcome.reason) {
    case Reason::kNone:
    case Reason::kTypeMismatch:
    case Reason::kTooLarge:
    case Reason::kOverflow:
    case Reason::kNotEnough:
    case Reason::kOutOfRange:
    case Reason::kBaseLost:
      break;
    case Reason::kInvalid:
      // A failed validation may name parts of the current value.
      if (outcome.returned && ledger_.find(outcome.key)) break;
      return;
    default:
      // The other messages describe only the write itself.
      return;
  }
  outcome.text = fmt::format(
      "the write cannot be applied to the current value of '{}', and '{}' may not read it",
      outcome.key.value(), principal_of(session).value());
}

Outcome ReadFilter::prepare_resend(const Session& session, Outcome outcome) const {
  if ((outcome.code == Code::kConflict || outcome.code == Code::kParked) &&
      !is_private_key(outcome.key.value())) {
    const RecordPtr current = ledger_.find(outcome.key);
    if (!outcome.committed && current && current->live()) outcome.committed = current;
  }
  redact(session, outcome);
  return outcome;
}

}  // namespace waggle::coord
