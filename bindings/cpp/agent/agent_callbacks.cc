// Converts an agent's deliveries to public types, and passes each to its callback.

#include <optional>
#include <variant>

#include <fmt/format.h>

#include "bindings/cpp/agent/agent_desk.h"
#include "bindings/cpp/agent/interval.h"
#include "bindings/cpp/conversion/convert.h"
#include "features/presence/calls.h"
#include "features/realtime/calls.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/presence.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/calls/writes.h"

namespace waggle {
namespace {

OfferSettlement to_settlement(const OfferSettled& settled) {
  OfferSettlement offer{.key = settled.key.value(),
                        .round = settled.round.value(),
                        .took = settled.took,
                        .version = settled.version.value(),
                        .text = settled.text,
                        .outcome = std::string(to_text(settled.fate))};
  if (settled.reason != Reason::kNone) offer.reason = to_text(settled.reason);
  return offer;
}

}  // namespace

WriteResult to_result(const Error& error) {
  WriteResult result;
  result.code = static_cast<StatusCode>(error.code);
  result.text = error.text;
  return result;
}

WriteResult to_result(const WriteSettled& settled) {
  WriteResult result = waggle::to_result(settled.outcome);
  // The outcome's key is then the dependency.
  if (result.returned && settled.outcome.conflict == ConflictKind::kDependencyChanged)
    result.returned->key = settled.returned_key.value();
  return result;
}

WriteResult to_result(const EphemeralSettled& settled) {
  WriteResult result = to_result(Error{settled.code, settled.text});
  result.key = settled.key.value();
  result.changed = settled.code == Code::kCommitted;
  if (settled.reason != Reason::kNone) result.reason = to_text(settled.reason);
  return result;
}

CatchUpReport to_report(const CaughtUp& caught_up) {
  return {.from = to_version(caught_up.from),
          .to = to_version(caught_up.to),
          .snapshot = caught_up.snapshot,
          .changes = caught_up.changes,
          .bytes = caught_up.bytes,
          .state_bytes = caught_up.state_bytes};
}

StateChange to_state_change(const StateChanged& changed) {
  return {.from = to_version(changed.from),
          .to = to_version(changed.to),
          .origin = static_cast<ChangeOrigin>(changed.source),
          .round = changed.round.value(),
          .cleared = changed.cleared,
          .items = to_items(changed.changes)};
}

void AgentDesk::dispatch(const Delivery& delivery) {
  if (const auto* changed = get_if<StateChanged>(&delivery)) {
    if (!events_.on_change) return;
    const StateChange change = to_state_change(*changed);
    if (hands_over_changes_) unloaded_.note({}, change.items);
    events_.on_change(change);
  } else if (const auto* news = get_if<EphemeralChanged>(&delivery)) {
    if (events_.on_ephemeral) events_.on_ephemeral({to_items(news->changes)});
  } else if (const auto* stands = get_if<EphemeralSettled>(&delivery)) {
    if (events_.on_settled) events_.on_settled({{stands->request.value()}, to_result(*stands)});
  } else if (const auto* settled = get_if<WriteSettled>(&delivery)) {
    if (!events_.on_settled) return;
    const SettledWrite write{{settled->request.value()}, to_result(*settled)};
    if (write.result.standing) unloaded_.note({}, *write.result.standing);
    events_.on_settled(write);
  } else if (const auto* refused = get_if<CommandFailed>(&delivery)) {
    std::optional<SettledWrite> write;
    {
      const std::lock_guard lock(mutex_);
      if (const auto found = settled_.find(refused->request); found != settled_.end())
        write = {{refused->request.value()}, found->second};
    }
    if (write && events_.on_settled) events_.on_settled(*write);
  } else if (const auto* link = get_if<LinkChanged>(&delivery)) {
    if (events_.on_link) events_.on_link(status_of(*link));
  } else if (const auto* offer = get_if<OfferSettled>(&delivery)) {
    if (events_.on_offer) events_.on_offer(to_settlement(*offer));
  } else if (const auto* caught_up = get_if<CaughtUp>(&delivery)) {
    if (events_.on_caught_up) events_.on_caught_up(to_report(*caught_up));
  } else if (const auto* progress = get_if<Progress>(&delivery)) {
    if (events_.on_progress && progress->expected > 0)
      events_.on_progress({progress->done, progress->expected});
  } else if (const auto* claim_lost = get_if<ClaimLost>(&delivery)) {
    const bool stops_work = running_tasks_.note_loss(claim_lost->token.value(), claim_lost->text);
    if (events_.on_claim_lost)
      events_.on_claim_lost({claim_lost->pattern, claim_lost->token.value(), claim_lost->text});
    else if (!stops_work)
      warnings_->add(
          AgentWarnings::Topic::kClaim,
          fmt::format("the claim on '{}' was lost: {}", claim_lost->pattern, claim_lost->text));
  } else if (const auto* gained = get_if<ClaimGained>(&delivery)) {
    if (events_.on_claim_gained)
      events_.on_claim_gained({.pattern = gained->pattern,
                               .token = gained->token.value(),
                               .checkpoint = to_text_of(gained->checkpoint)});
  } else if (const auto* overruled = get_if<WriteOverruled>(&delivery)) {
    if (!events_.on_overruled) return;
    const StateItem now = to_item(overruled->key, overruled->now.get());
    unloaded_.note({}, now);
    events_.on_overruled({overruled->version.value(), overruled->now->choice->rule, now});
  } else if (const auto* watched = get_if<PresenceDelivery>(&delivery)) {
    if (events_.on_presence)
      for (const presence::WatchEvent& event : watched->response->events)
        events_.on_presence(event);
  } else if (const auto* streamed = get_if<RealtimeDelivery>(&delivery)) {
    const auto* change = std::get_if<realtime::Change>(&streamed->response->what);
    if (change != nullptr && events_.on_realtime) events_.on_realtime(*change);
  } else if (const auto* lost = get_if<WritesLost>(&delivery)) {
    if (events_.on_writes_lost) events_.on_writes_lost({lost->count(), lost->text});
  } else if (const auto* mismatch = get_if<DigestMismatch>(&delivery)) {
    if (events_.on_diverged) events_.on_diverged({mismatch->revision.value()});
  } else if (const auto* step = get_if<RecoveryStep>(&delivery)) {
    if (events_.on_recovery) events_.on_recovery(to_recovery_event(*step));
  } else if (const auto* alarm = get_if<Alarm>(&delivery)) {
    if (events_.on_warning) events_.on_warning(alarm->text);
  } else if (const auto* expired = get_if<SubscriptionExpired>(&delivery)) {
    if (events_.on_subscription_expired) events_.on_subscription_expired(expired->name);
  }
}

}  // namespace waggle
