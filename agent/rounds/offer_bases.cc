#include "agent/rounds/offer_bases.h"

#include <algorithm>

#include "base/limits.h"

namespace waggle::agent_core {

OfferBases::Base* OfferBases::RecentBases::find(const Key& key) {
  if (const auto found = recent_.find(key.value()); found != recent_.end()) return &found->second;
  const auto older = older_.extract(key.value());
  return older ? &insert(key, older.mapped()) : nullptr;
}

OfferBases::Base& OfferBases::RecentBases::insert(const Key& key, const Base& base) {
  if (const auto found = recent_.find(key.value()); found != recent_.end())
    return found->second = base;
  recent_bytes_ += key.value().size();
  if (recent_.size() == limits::kOffersPerAgent || recent_bytes_ > limits::kOfferBytes) {
    older_ = std::exchange(recent_, {});
    recent_bytes_ = key.value().size();
  }
  return recent_[key.value()] = base;
}

void OfferBases::RecentBases::go_back(Revision end) {
  for (auto* bases : {&recent_, &older_})
    for (auto& [key, base] : *bases) OfferBases::go_back(end, base.based_on, base.basis);
}

void OfferBases::note(const ReceivedCommand& command) {
  for (const ReceivedCommand::Item& item : command.items) {
    if (item.key.empty() || follower_.covers(item.key)) continue;
    const Revision at = item.at.revision;
    unsubscribed_.insert(item.key, item.absent ? Base{{}, {.absent_at = at}} : Base{at, {}});
  }
}

OwnThrough OfferBases::last_own_write(const Key& key) const {
  const Outbox& outbox = view_.outbox();
  const std::vector<const Pending*> pending = outbox.hoped_for(key);
  if (!pending.empty()) return {pending.back()->mutation.incarnation, pending.back()->mutation.seq};
  return outbox.last() ? OwnThrough{outbox.incarnation(), outbox.last()} : OwnThrough{};
}

OfferBases::Base OfferBases::base_of(const OfferCommand& command) {
  using Source = OfferBasis::Source;
  if (command.base) return {*command.base, {.source = Source::kExplicit}};
  const KnownVersion known = received_.known_version(command.key);
  Base base{known.version,
            {known.received ? Source::kReceived : Source::kReplica, known.absent_at}};
  const auto revision = [](const Base& one) { return std::max(one.based_on, one.basis.absent_at); };
  if (const Base* const read = unsubscribed_.find(command.key);
      read != nullptr && (!known.received || revision(*read) > revision(base)))
    base = *read;
  base.basis.own = last_own_write(command.key);
  if (known.unknown_from) exclude(*known.unknown_from, base.basis);
  // The replica has not yet followed a restore.
  if (link_.welcomed() && view_.replica().holds_state())
    go_back(link_.end_of(view_.replica().cursor().epoch), base.based_on, base.basis);
  return base;
}

void OfferBases::assign(const OfferCommand& command, Offer& offer) {
  const Base base = base_of(command);
  offer.based_on = base.based_on;
  offer.basis = base.basis;
}

void OfferBases::assign_report(const OfferCommand& command, Revision asked_at, Offer& offer) {
  const Hash128 reported = content_hash(offer.value);
  Base* base = reports_.find(command.key);
  if (base == nullptr || base->reported != reported || command.base) {
    base = &reports_.insert(command.key, base_of(command));
    base->reported = reported;
    // The handler may have chosen its value before the later commits arrived.
    if (base->basis.source == OfferBasis::Source::kReplica)
      go_back(asked_at, base->based_on, base->basis);
  }
  offer.based_on = base->based_on;
  offer.basis = base->basis;
}

void OfferBases::note_taken(const Key& key, const Register& reported, Revision version) {
  Base* const base = reports_.empty() ? nullptr : reports_.find(key);
  if (base != nullptr && !base->based_on && base->reported == content_hash(reported))
    base->based_on = version;
}

void OfferBases::exclude_from_report(const Key& key, const OwnThrough& write) {
  if (Base* const base = reports_.find(key)) exclude(write, base->basis);
}

void OfferBases::exclude(const OwnThrough& write, OfferBasis& basis) {
  if (write.incarnation == basis.own.incarnation)
    basis.own.seq = std::min(basis.own.seq, Seq(write.seq.value() - 1));
}

void OfferBases::go_back(Revision end) {
  reports_.go_back(end);
  unsubscribed_.go_back(end);
}

void OfferBases::go_back(Revision end, Revision& based_on, OfferBasis& basis) {
  based_on = std::min(based_on, end);
  basis.absent_at = std::min(basis.absent_at, end);
}

}  // namespace waggle::agent_core
