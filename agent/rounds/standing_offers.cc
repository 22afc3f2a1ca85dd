#include "agent/rounds/standing_offers.h"

#include <utility>

#include <fmt/format.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/limits.h"

namespace waggle::agent_core {

StandingOffers::StandingOffers(Step& step, SessionLink& link, const Replica& replica,
                               ReceivedVersions& received)
    : step_(step),
      link_(link),
      replica_(replica),
      received_(received),
      resuming_(step.options().resumes.previous) {
  received.on_read = std::bind_front(&StandingOffers::note_read, this);
  received.on_listed = [this](const Listed& range) {
    for (const auto& [key, held] : offers_)
      if (!held.read_since && range.covers(key)) note_read(key);
  };
}

Status StandingOffers::add(const Key& key, Offer offer) {
  received_.note_offer(key);
  if (offers_.size() >= limits::kOffersPerAgent ||
      bytes_ + key.value().size() + offer.bytes() > limits::kOfferBytes)
    forget_withdrawn(Instant::never());
  const Held* const previous = find(key);
  if (offers_.size() >= limits::kOffersPerAgent && previous == nullptr)
    return failed(Code::kOverloaded, "too many offers are pending; withdraw some");
  const std::size_t bytes = offer.bytes() + (previous != nullptr ? bytes_ - previous->offer.bytes()
                                                                 : bytes_ + key.value().size());
  if (bytes > limits::kOfferBytes)
    return failed(Code::kOverloaded,
                  fmt::format("pending offers would total {} bytes; the limit is {}; run a round "
                              "or withdraw some",
                              bytes, limits::kOfferBytes));
  bytes_ = bytes;
  if (offer.hlc != Hlc{}) {
    adopt(key, std::move(offer));
    return {};
  }
  // The agent's later writes must be stamped after the offer too.
  if (latest_ > step_.hlc().last()) step_.hlc() = HlcClock(latest_);
  offer.hlc = step_.timestamp();
  if (const Hlc id = next_id(offer.hlc); id != offer.hlc) offer.serial = id;
  note_unread(key, offer.id());
  offers_[key] = {std::move(offer), step_.next_call()};
  return {};
}

// The earlier agent may have sent it.
void StandingOffers::adopt(const Key& key, Offer offer) {
  correct_timestamp(offer);
  step_.hlc() = HlcClock(std::max(step_.hlc().last(), offer.hlc));
  last_id_ = std::max(last_id_, offer.id());
  offers_[key] = {.offer = std::move(offer),
                  .call = step_.next_call(),
                  .sent_until = step_.now(),
                  .read_since = find_unread(key) == nullptr};
}

void StandingOffers::on_resume(const ResumeCommand& command) {
  for (const ResumeEntry& entry : command.entries) {
    if (entry.kind != ResumeEntry::Kind::kUnreadOffer) continue;
    const Hlc id{ByteReader("offer id", entry.state).number(INT64_MAX)};
    last_id_ = std::max(last_id_, id);
    for (const std::string& key : entry.names) note_unread(Key(key), id);
  }
  unconfirmed_.erase(unconfirmed_.begin(), unconfirmed_.upper_bound(command.confirmed));
  if (command.complete) resuming_ = false;
}

void StandingOffers::withdraw(const Key& key) {
  Held* const held = find(key);
  if (held == nullptr || !held->sent_until) return remove(key);
  held->state = State::kWithdrawn;
  withdrawn_.insert(key);
}

void StandingOffers::forget_withdrawn(Instant sent_until) {
  std::erase_if(withdrawn_, [&](const Key& key) {
    const Held* const held = find(key);
    if (held == nullptr || held->state != State::kWithdrawn) return true;
    if (held->sent_until > sent_until) return false;
    remove(key);
    return true;
  });
}

void StandingOffers::remove(const Key& key) {
  const auto held = offers_.extract(key);
  if (!held) return;
  const Offer& offer = held.mapped().offer;
  bytes_ -= key.value().size() + offer.bytes();
  WAGGLE_CHECK(offers_.empty() == (bytes_ == 0));
  if (!step_.resumable()) return;
  const std::uint64_t number = step_.save(ResumeEntry::Kind::kOffer, key.value(), {});
  Hlc& oldest = unconfirmed_.try_emplace(number, offer.id()).first->second;
  oldest = std::min(oldest, offer.id());
}

StandingOffers::Held* StandingOffers::find(const Key& key) {
  const auto found = offers_.find(key);
  return found != offers_.end() ? &found->second : nullptr;
}

void StandingOffers::note_unread(const Key& key, Hlc id) {
  if (Held* held = find(key)) held->read_since = false;
  if (unread_.size() == limits::kOffersPerAgent) older_unread_ = std::exchange(unread_, {});
  unread_[hash128(key.value()).low] = {id};
  if (!step_.resumable()) return;
  ByteWriter state;
  state.number(id.bits);
  step_.save(ResumeEntry::Kind::kUnreadOffer, key.value(), state.take());
}

StandingOffers::Unread* StandingOffers::find_unread(const Key& key) {
  for (auto* table : {&unread_, &older_unread_})
    if (const auto found = table->empty() ? table->end() : table->find(hash128(key.value()).low);
        found != table->end())
      return &found->second;
  return nullptr;
}

void StandingOffers::note_outcome(const OfferOutcome& outcome) {
  if (outcome.took || outcome.fate == OfferFate::kMerged) received_.note_offer(outcome.key);
  if (outcome.fate != OfferFate::kTaken) return;
  if (const Unread* unread = find_unread(outcome.key); unread != nullptr && !unread->edited)
    received_.note_taken(outcome.key, outcome.version);
}

void StandingOffers::note_edit(const Key& key) {
  if (Unread* unread = find_unread(key)) unread->edited = true;
}

void StandingOffers::note_read(const Key& key) {
  if (Held* held = find(key)) held->read_since = true;
  for (auto* table : {&unread_, &older_unread_})
    if (!table->empty() && table->erase(hash128(key.value()).low) > 0 && step_.resumable())
      step_.save(ResumeEntry::Kind::kUnreadOffer, key.value(), {});
}

Hlc StandingOffers::supersede(const Key& key) {
  if (Held* held = find(key);
      held != nullptr && held->state != State::kWithdrawn && !held->read_since) {
    const Hlc id = held->offer.id();
    held->state = State::kOverwritten;
    if (!held->sent_until) end(key, OfferFate::kSuperseded);
    return id;
  }
  if (Held* held = find(key); held != nullptr &&
                              !std::exchange(held->offer.basis.put_since, true) &&
                              held->state == State::kStanding)
    on_put_since(key, held->offer);
  Unread* const unread = find_unread(key);
  if (unread == nullptr) return {};
  // Once such a write has committed, the next one starts from that.
  const RecordPtr record = std::exchange(unread->overwritten, true) ? replica_.find(key) : nullptr;
  const bool has_committed =
      record && record->writer.agent == step_.options().agent && record->hlc > unread->id;
  return has_committed ? Hlc{} : unread->id;
}

void StandingOffers::end_overwritten() {
  for (auto next = offers_.begin(); next != offers_.end();)
    if (const auto& [key, held] = *next++; held.state == State::kOverwritten)
      end(key, OfferFate::kUnknown);
}

void StandingOffers::end(const Key& key, OfferFate fate) {
  const RecordPtr record = replica_.find(key);
  step_.deliver(OfferSettled{
      .key = key, .round = {}, .version = record ? record->version : Revision(), .fate = fate});
  remove(key);
}

void StandingOffers::on_welcome(const Welcome& welcome) {
  // This coordinator's clock may be behind that of the previous one.
  if (HlcClock::too_far_ahead(latest_, welcome.wall_millis)) latest_ = {};
  observe(HlcClock().tick(welcome.wall_millis));
}

void StandingOffers::on_attached(const Attached& /*attached*/) {
  if (!offers_.empty()) link_.hasten_first_heartbeat();
}

void StandingOffers::on_heartbeat(AgentHeartbeat* heartbeat) {
  if (resuming_) return;  // it confirms no outcome
  // By then, a late or repeated outcome has arrived.
  constexpr Millis kOutcomeDelay{60'000};
  if (heartbeat->number > 2) forget_withdrawn(step_.now() + Millis{-kOutcomeDelay.count});
  Hlc oldest = next_id(std::max(latest_, HlcClock().tick(step_.wall_millis())));
  for (const auto& [key, held] : offers_)
    oldest = std::min({oldest, held.offer.id(), held.offer.hlc});
  for (const auto& [number, id] : unconfirmed_) oldest = std::min(oldest, id);
  heartbeat->oldest_offer = oldest;
}

void StandingOffers::on_clock_reset(std::int64_t shift_millis) {
  latest_ = {};
  for (auto& [key, held] : offers_) {
    if (shift_millis != 0) held.offer.serial = held.offer.id();
    held.offer.hlc = shifted(held.offer.hlc, shift_millis);
    correct_timestamp(held.offer);
  }
}

// An offer keeps its id, because a round may already have used it.
void StandingOffers::correct_timestamp(Offer& offer) {
  if (!HlcClock::too_far_ahead(offer.hlc, step_.wall_millis())) return;
  offer.serial = offer.id();
  offer.hlc = step_.timestamp();
}

}  // namespace waggle::agent_core
