#include "coordinator/writes/remote_outboxes.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/parse_number.h"
#include "coordinator/state/writers.h"

namespace waggle::coord {
namespace {

constexpr AuxTable kOutboxTable = AuxTable::kRemoteOutboxes;
constexpr std::size_t kOutcomesOfOutbox = 16'384;
constexpr std::size_t kOutcomesOfAllOutboxes = 1'000'000;
// The rows of forgotten_until_. All other keys are hashes, and longer.
constexpr std::array kForgottenRows = {"0", "1"};

// An outbox belongs to its token's agent, so that no other can use up its numbers.
std::string outbox_row(const Session& session, Incarnation outbox) {
  return hashed_row_key(fmt::format("{} {}", outbox.value(),
                                    session.who != nullptr ? session.who->agent.value() : ""));
}

}  // namespace

void layout(Fields& fields, RemoteOutboxes::Outbox& row) {
  fields.string(row.author);
  fields.number(row.used_wall_millis);
  fields.flags({&row.stored});
  fields.number(row.confirmed);
  fields.number(row.forgotten);
  fields.list(row.outcomes, kOutcomesOfOutbox, [&](auto& kept) {
    fields.number(kept.number);
    fields.number(kept.revision);
    fields.number(kept.parked);
    fields.number(kept.recipients);
    fields.number(kept.code, Code::kInternal);
    fields.number(kept.reason, kLastReason);
    fields.byte(kept.conflict);
    fields.number(kept.attempt_end, AttemptEnd::kGivenBack);
    fields.flags({&kept.changed, &kept.merged});
  });
}

Outcome RemoteOutboxes::Kept::outcome(const Key& key) const {
  Outcome outcome;
  outcome.code = code;
  outcome.revision = revision;
  outcome.changed = changed;
  outcome.reason = reason;
  outcome.conflict = conflict;
  outcome.recipients = recipients;
  outcome.parked = parked;
  outcome.attempt_end = attempt_end;
  if (merged) outcome.key = key;
  return outcome;
}

const RemoteOutboxes::Kept* RemoteOutboxes::Outbox::find(Seq number) const {
  const auto found = std::ranges::lower_bound(outcomes, number, {}, &Kept::number);
  return found != outcomes.end() && found->number == number ? &*found : nullptr;
}

const RemoteOutboxes::Outbox* RemoteOutboxes::find(const Session& session,
                                                   Incarnation outbox) const {
  const auto found = outboxes_.find(outbox_row(session, outbox));
  return found != outboxes_.end() ? &found->second : nullptr;
}

// A refused write runs again, because an agent may repeat it in another form.
std::optional<Outcome> RemoteOutboxes::check(const Session& session,
                                             const Mutation& mutation) const {
  static const Outbox kNew;
  const RemoteWrite& write = mutation.remote;
  const Key& key = mutation.entries.front().key;
  const Outbox* const found = find(session, write.outbox);
  const Outbox& outbox = found != nullptr ? *found : kNew;
  const Seq confirmed = std::max(outbox.confirmed, write.confirmed);
  if (const Kept* const kept = outbox.find(write.number); kept != nullptr && kept->had_effect()) {
    step_.count("mutations_repeated");
    return kept->outcome(key);
  }
  if (write.number <= confirmed)
    return ledger_.refusal(
        key, Code::kRejected, Reason::kInvalid,
        fmt::format("the outbox has already confirmed its write {}", write.number.value()));
  if (const Kept* const earlier = outbox.find(write.after);
      write.after > confirmed && (earlier == nullptr || earlier->code != Code::kCommitted))
    return ledger_.refusal(
        key, Code::kRejected, Reason::kBaseLost,
        fmt::format("this edit of '{}' builds on a write that was refused", key.value()));
  return std::nullopt;
}

// The services of reserved keys know their writers by session.
void RemoteOutboxes::set_author(const Session& session, const Mutation& mutation,
                                Author& author) const {
  const RemoteWrite& write = mutation.remote;
  if (!write.is_author || mutation.entries.front().key.value().starts_with('~')) return;
  if (const Outbox* const outbox = find(session, write.outbox)) author.agent = outbox->author;
  author.incarnation = write.outbox;
  author.seq = write.number;
  author.own_through = {{write.outbox, Seq(write.number.value() - 1)}};
}

void RemoteOutboxes::note_outcome(const Session& session, const Mutation& mutation,
                                  const Outcome& outcome) {
  const RemoteWrite& write = mutation.remote;
  const auto [slot, is_new] = outboxes_.try_emplace(outbox_row(session, write.outbox));
  auto& [key, outbox] = *slot;
  if (is_new) outbox.author = session.agent;
  if (changed_.insert(key).second) {
    by_use_.erase({outbox.stored, outbox.used_wall_millis, key});
    outbox.stored = write.stored;
    outbox.used_wall_millis = std::max(outbox.used_wall_millis, step_.wall_millis());
    by_use_.emplace(outbox.stored, outbox.used_wall_millis, key);
  }
  std::vector<Kept>& kept = outbox.outcomes;
  outcomes_ -= kept.size();
  outbox.confirmed = std::max(outbox.confirmed, write.confirmed);
  kept.erase(kept.begin(), std::ranges::upper_bound(kept, outbox.confirmed, {}, &Kept::number));
  if (write.number > outbox.confirmed) {
    auto place = std::ranges::lower_bound(kept, write.number, {}, &Kept::number);
    const bool is_first = place == kept.end() || place->number != write.number;
    if (is_first) place = kept.emplace(place);
    if (is_first || !place->had_effect())
      *place = {write.number,    outcome.revision,    outcome.parked,   outcome.recipients,
                outcome.code,    outcome.reason,      outcome.conflict, outcome.attempt_end,
                outcome.changed, !outcome.key.empty()};
  }
  if (kept.size() > kOutcomesOfOutbox) {
    const auto end = kept.begin() + kOutcomesOfOutbox / 4;
    outbox.forgotten = std::max(outbox.forgotten, std::prev(end)->number);
    kept.erase(kept.begin(), end);
  }
  outcomes_ += kept.size();
}

Json::Object RemoteOutboxes::describe(const Session& reader, Incarnation id, bool stored) const {
  const Outbox* const outbox = find(reader, id);
  if (outbox == nullptr) {
    Json::Object unknown;
    if (const std::int64_t until = forgotten_until_.at(stored ? 1 : 0); until > 0)
      unknown["complete_for_ms"] = std::max<std::int64_t>(step_.wall_millis() - until, 0);
    return unknown;
  }
  Json::Array outcomes;
  for (const Kept& kept : outbox->outcomes) {
    Outcome outcome = kept.outcome({});
    report_partial_loss(outcome);
    Json& one = outcomes.emplace_back(Json::object({{"number", kept.number.value()},
                                                    {"code", to_text(outcome.code)},
                                                    {"level", to_text(step_.options().level)},
                                                    {"revision", kept.revision.value()},
                                                    {"changed", kept.changed}}));
    if (kept.reason != Reason::kNone) one.set("reason", to_text(kept.reason));
    if (kept.conflict != ConflictKind::kNone) one.set("conflict", to_text(kept.conflict));
    if (kept.parked) one.set("parked", fmt::format("C{}", kept.parked.value()));
    if (kept.attempt_end != AttemptEnd::kNone) one.set("attempt_end", to_text(kept.attempt_end));
    if (kept.merged && outcome.code == Code::kCommitted) one.set("merged", true);
  }
  return {{"confirmed", outbox->confirmed.value()},
          {"forgotten", outbox->forgotten.value()},
          {"outcomes", std::move(outcomes)}};
}

void RemoteOutboxes::restore() {
  ledger_.tables().restore_bytes(
      kOutboxTable, [this](const std::string& key, const std::string& row) {
        if (const auto* const mark = std::ranges::find(kForgottenRows, key);
            mark != kForgottenRows.end()) {
          const auto until = parse_number<std::int64_t>(row);
          forgotten_until_.at(key == kForgottenRows[1] ? 1 : 0) = until.value_or(0);
          return until.has_value();
        }
        Result<Outbox> outbox = decode_fields<Outbox>(row);
        if (!outbox) return false;
        outcomes_ += outbox->outcomes.size();
        by_use_.emplace(outbox->stored, outbox->used_wall_millis, key);
        outboxes_.emplace(key, *std::move(outbox));
        return true;
      });
}

void RemoteOutboxes::forget(std::set<Use>::iterator use) {
  const auto [stored, used, key] = std::move(by_use_.extract(use).value());
  outcomes_ -= outboxes_.extract(key).mapped().outcomes.size();
  ledger_.tables().erase(kOutboxTable, key);
  std::int64_t& until = forgotten_until_.at(stored ? 1 : 0);
  until = std::max(until, used);
  ledger_.tables().put(kOutboxTable, kForgottenRows.at(stored ? 1 : 0), std::to_string(until));
}

void RemoteOutboxes::sweep() {
  if (!step_.may_delete()) return;
  for (const bool stored : {false, true})
    for (auto use = by_use_.lower_bound({stored, 0, ""});
         use != by_use_.end() && std::get<1>(*use) + kMemberRowMillis < step_.wall_millis();)
      forget(use++);
}

void RemoteOutboxes::flush() {
  for (const std::string& key : std::exchange(changed_, {}))
    if (const auto found = outboxes_.find(key); found != outboxes_.end())
      ledger_.tables().put(kOutboxTable, key, encode_fields(found->second));
  while (outboxes_.size() > side_table(kOutboxTable).entries || outcomes_ > kOutcomesOfAllOutboxes)
    forget(by_use_.begin());
}

}  // namespace waggle::coord
