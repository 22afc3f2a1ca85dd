#include "coordinator/writes/dry_run.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include <fmt/format.h>

#include "coordinator/admission/write_rules.h"
#include "coordinator/state/record_terms.h"
#include "crdt/value_bytes.h"
#include "protocol/keys/keyspace.h"
#include "protocol/sessions/actor.h"
#include "protocol/values/counter_shares.h"
#include "protocol/writes/dry_run.h"
#include "resolver/apply.h"
#include "resolver/overwrite.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kTallyMax = std::int64_t{1} << 53;

bool allows_dry_run(const Entry& entry) {
  return std::holds_alternative<ExpectVersion>(entry.expect) && !is_purge(entry.op) &&
         is_one_of<PutOp, ReplaceOp, DeleteOp>(entry.op) && check_portable(entry.key, "checked");
}

}  // namespace

Outcome DryRuns::answer(const Session& session, const Mutation& mutation) {
  const std::vector<Entry>& entries = mutation.entries;
  const Entry& first = entries.front();
  std::optional<Tally> tally = dry_run_tally(mutation).and_then(parse_tally);
  if (!tally || !std::ranges::all_of(entries, allows_dry_run))
    return ledger_.refusal(first.key, Code::kRejected, Reason::kInvalid,
                           "a dry run needs a valid tally, and puts, replacements or deletions "
                           "with version conditions");
  if (std::optional<Outcome> refusal = presence_.owns(first.key.value())
                                           ? check_entity(session, first, *tally)
                                           : check_keys(session, mutation, *tally))
    return *std::move(refusal);
  Outcome outcome = ledger_.unchanged();
  outcome.text = fmt::format("{};{};{};", tally->keys, tally->entities, tally->bytes);
  return outcome;
}

std::optional<Outcome> DryRuns::check_room(const Key& key, const Tally& tally) const {
  const std::int64_t bytes = static_cast<std::int64_t>(ledger_.state().bytes()) + tally.bytes;
  if (std::cmp_less_equal(bytes, step_.options().state_bytes_max)) return std::nullopt;
  return ledger_.refusal(
      key, Code::kRejected, Reason::kStateFull,
      fmt::format("the swarm's state would have {} bytes, at most {} are allowed; {}, or "
                  "raise limits.state_bytes_max",
                  bytes, step_.options().state_bytes_max, kHowToMakeRoom));
}

std::optional<DryRuns::Tally> DryRuns::parse_tally(std::string_view text) {
  Tally tally;
  if (text.empty()) return tally;
  for (std::int64_t* number : {&tally.keys, &tally.entities, &tally.bytes}) {
    const auto [stop, error] = std::from_chars(text.data(), text.data() + text.size(), *number);
    text.remove_prefix(static_cast<std::size_t>(stop - text.data()));
    if (error != std::errc() || *number > kTallyMax || *number < -kTallyMax ||
        !text.starts_with(';'))
      return std::nullopt;
    text.remove_prefix(1);
  }
  return text.empty() ? std::optional(tally) : std::nullopt;
}

std::optional<Outcome> DryRuns::check_keys(const Session& session, const Mutation& mutation,
                                           Tally& tally) const {
  const Author author{session.agent, mutation.incarnation, mutation.seq,
                      mutation.hlc,  ledger_.head(),       {}};
  const Attempt attempt{.fence = mutation.fence,
                        .payer = payer_of(session),
                        .dry_run = true,
                        .pending_keys = tally.keys};
  std::optional<Outcome> full = check_room(mutation.entries.front().key, tally);
  std::vector<Verdict> verdicts;  // the candidates point into them
  verdicts.reserve(mutation.entries.size());
  std::vector<Candidate> changes;
  for (const Entry& entry : mutation.entries) {
    const RecordPtr current = ledger_.find(entry.key);
    const Standing standing{.record = current.get(),
                            .floor = ledger_.state().floor(),
                            .next = ledger_.head().next(),
                            .index = static_cast<std::uint32_t>(verdicts.size()),
                            .alone = mutation.entries.size() == 1};
    const auto decide = is_overwrite(entry.op) ? judge_overwrite : judge;
    const Verdict& verdict =
        verdicts.emplace_back(decide(entry, standing, author, step_.options().policies));
    if (verdict.kind == Verdict::Kind::kNothing) continue;
    if (verdict.kind != Verdict::Kind::kApply) {
      const Code code = verdict.kind == Verdict::Kind::kReject ? Code::kRejected : Code::kConflict;
      Outcome outcome =
          refused_outcome(ledger_, {code, verdict.reason, verdict.text, entry.key, false});
      outcome.conflict = verdict.conflict;
      return outcome;
    }
    Candidate& change = changes.emplace_back(
        verdict.value ? Candidate::of(entry.key, *verdict.value) : Candidate::deletion(entry.key));
    change.stored_metadata = &entry.metadata;
    change.is_signed = entry.signature.has_value();
    change.adds_to_crdt = verdict.value && change.value == nullptr && grows(entry.op);
    if (current && current->live() && quota_owner(*current) == owner_name(session.writer()))
      --tally.keys;
    if (verdict.value) ++tally.keys;
    tally.bytes += growth(session, entry, verdict.value);
  }
  if (full && std::ranges::any_of(changes, &Candidate::stores) && gate_.added_bytes(changes) > 0)
    return full;
  std::expected<Permit, WriteRefusal> permit = gate_.admit(attempt, changes);
  if (permit) return std::nullopt;
  return refused_outcome(ledger_, std::move(permit.error()));
}

std::optional<Outcome> DryRuns::check_entity(const Session& session, const Entry& entry,
                                             Tally& tally) {
  if (auto full = check_room(entry.key, tally); full && grows(entry.op)) return full;
  Outcome outcome = presence_.check_replacement(session, entry, tally.entities);
  if (outcome.code != Code::kCommitted) return outcome;
  std::optional<Value> value;
  if (const auto* replace = std::get_if<ReplaceOp>(&entry.op))
    if (Result<Value> decoded = decode_value(replace->type, replace->bytes))
      value = *std::move(decoded);
  if (const RecordPtr current = ledger_.find(entry.key); current && current->live())
    --tally.entities;
  if (value) ++tally.entities;
  tally.bytes += growth(session, entry, value);
  return std::nullopt;
}

std::int64_t DryRuns::growth(const Session& session, const Entry& entry,
                             const std::optional<Value>& value) const {
  // The tally must not reveal the size of a value that the client may not read.
  if (!session.rights->allows(Act::kRead, entry.key.value())) return 0;
  const RecordPtr current = ledger_.find(entry.key);
  const std::shared_ptr<Record> next =
      ledger_.new_record({}, {session.writer(), {}, {}}, current.get());
  next->value = value;
  next->metadata = entry.metadata;
  next->metadata.erase(kSharesName);
  return static_cast<std::int64_t>(wire_size(entry.key, *next)) -
         static_cast<std::int64_t>(current ? wire_size(entry.key, *current) : 0);
}

}  // namespace waggle::coord
