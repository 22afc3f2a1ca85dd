#include "agent/rounds/offer_bases.h"

#include <algorithm>

#include "base/limits.h"

namespace waggle::agent_core {

const OfferBases::Base* OfferBases::RecentBases::find(const Key& key) {
  if (const auto found = recent_.find(key.value()); found != recent_.end()) return &found->second;
  const auto older = older_.extract(key.value());
  return older ? &insert(key, older.mapped()) : nullptr;
}

void OfferBases::RecentBases::set(const Key& key, const Base& base) {
  const Base* const before = find(key);
  if (before != nullptr && *before == base) return;
  on_change(key.value(), before != nullptr ? &(recent_[key.value()] = base) : &insert(key, base));
}

OfferBases::Base& OfferBases::RecentBases::insert(const Key& key, const Base& base) {
  recent_bytes_ += key.value().size();
  constexpr SideTable kTable = side_table(AuxTable::kReports);
  if (recent_.size() == kTable.entries / 2 || recent_bytes_ > kTable.bytes / 2) {
    for (const auto& [dropped, old] : older_) on_change(dropped, nullptr);
    older_ = std::exchange(recent_, {});
    recent_bytes_ = key.value().size();
  }
  return recent_[key.value()] = base;
}

void OfferBases::RecentBases::go_back(Revision end) {
  for (auto* bases : {&recent_, &older_})
    for (auto& [key, base] : *bases) {
      const Base before = base;
      OfferBases::go_back(end, base.based_on, base.basis);
      if (base.lost_to > end) base.lost_to = {};
      if (base != before) on_change(key, &base);
    }
}

void layout(Fields& fields, OfferBases::Base& base) {
  OfferBasis& basis = base.basis;
  fields.number(base.based_on);
  fields.number(basis.source, OfferBasis::Source::kExplicit);
  fields.number(basis.absent_at);
  fields.fixed(basis.own.incarnation);
  fields.number(basis.own.seq);
  fields.fixed(base.reported);
  // Older releases did not store the rest.
  if (fields.reads()) basis.since = {1};
  if (fields.reads()) basis.since_head = std::max(base.based_on, basis.absent_at);
  if (fields.has_more()) fields.fixed(basis.since);
  if (fields.has_more()) fields.number(basis.since_head);
  if (fields.has_more()) fields.number(base.lost_to);
  const bool has_flags = basis.creates || basis.put_since;
  if (fields.has_more(basis.last_write || has_flags)) fields.number(basis.last_write);
  if (fields.has_more(has_flags)) fields.flags({&basis.creates, &basis.put_since});
}

void OfferBases::restore() {
  if (!step_.options().stored && !step_.resumable()) return;
  reports_.on_change = [this](const std::string& key, const Base* base) {
    if (base == nullptr) store(key, nullptr);
  };
  step_.tables().restore<Base>(AuxTable::kReports,
                               [this](const std::string& key, const Base& base) {
                                 reports_.set(Key(key), base);
                                 return true;
                               });
  reports_.on_change = std::bind_front(&OfferBases::store, this);
}

// The row is written before the report is sent, but not synced. If a power failure loses it, the
// coordinator still recognizes the report.
void OfferBases::store(const std::string& key, const Base* base) {
  if (step_.resumable()) {
    ByteWriter out;
    Base saved = base != nullptr ? *base : Base();
    if (base != nullptr) resumable_base(Fields(out), saved);
    step_.save(ResumeEntry::Kind::kReport, key, out.take());
  } else if (base != nullptr) {
    step_.tables().put(AuxTable::kReports, key, encode_fields(*base));
  } else {
    step_.tables().erase(AuxTable::kReports, key);
  }
}

void OfferBases::resumable_base(Fields fields, Base& base) const {
  Epoch epoch = link_.epoch();
  fields.fixed(epoch);
  layout(fields, base);
  if (!fields.reads()) return;
  const Revision end = link_.end_of(epoch);
  go_back(end, base.based_on, base.basis);
  if (base.lost_to > end) base.lost_to = {};
}

void OfferBases::save_offer(const Key& key, const Offer& offer) {
  if (!step_.resumable()) return;
  ByteWriter out;
  out.number(offer.hlc.bits);
  out.number(offer.serial.bits);
  Base base{offer.based_on, offer.basis};
  resumable_base(Fields(out), base);
  step_.save(ResumeEntry::Kind::kOffer, key.value(), out.take());
}

Status OfferBases::resume_offer(std::string_view state, Offer& offer) const {
  if (!step_.resumable())
    return failed(Code::kUnsupported, "this membership cannot restore an offer");
  ByteReader in("resume", state);
  offer.hlc = {in.number(INT64_MAX)};
  offer.serial = {in.number(INT64_MAX)};
  Base base;
  resumable_base(Fields(in), base);
  if (offer.hlc == Hlc{} || base.basis.since != Hlc{}) in.fail("it is not the state of an offer");
  offer.based_on = base.based_on;
  offer.basis = base.basis;
  return in.finish();
}

void OfferBases::resume_reports(const ResumeEntry& entry) {
  ByteReader in("resumed report", entry.state);
  Base base;
  resumable_base(Fields(in), base);
  if (const Status valid = in.finish(); !valid) return step_.deliver(Alarm{valid.error().text});
  for (const std::string& key : entry.names) reports_.set(Key(key), base);
}

OwnThrough OfferBases::last_own_write(const Key& key) const {
  const Outbox& outbox = view_.outbox();
  const std::vector<const Pending*>& pending = outbox.hoped_for(key);
  if (pending.empty())
    return outbox.last() ? OwnThrough{outbox.incarnation(), outbox.last()} : OwnThrough{};
  const Mutation& last = pending.back()->mutation;
  return last.remote.is_author ? OwnThrough{last.remote.outbox, last.remote.number}
                               : OwnThrough{last.incarnation, last.seq};
}

OfferBases::Base OfferBases::base_of(const OfferCommand& command) {
  using Source = OfferBasis::Source;
  if (command.base) return {*command.base, {.source = Source::kExplicit}};
  const KnownVersion known = received_.known_version(command.key);
  Base base{known.version,
            {known.received ? Source::kReceived : Source::kReplica, known.absent_at}};
  // As with a replica, the latest revision counts as seen.
  if (!known.received && !follower_.covers(command.key) && !step_.options().remote_application)
    base.basis.absent_at = link_.head();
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
  if (base.based_on || command.base) return;
  const std::vector<const Pending*>& pending = view_.outbox().hoped_for(command.key);
  offer.basis.creates = !pending.empty() && grows(pending.back()->entry_of(command.key)->op);
}

OfferBases::Base OfferBases::report_base(const OfferCommand& command, const StateRequest& request) {
  const Hash128 reported = content_hash(*command.value);
  const Base* const known = reports_.find(command.key);
  const bool repeated = known != nullptr && known->reported == reported;
  Base base = repeated && !command.base ? *known : base_of(command);
  // For a key that the application has not read, the start of the round counts as seen, whether the
  // replica is behind it or ahead.
  if (!repeated && base.basis.source == OfferBasis::Source::kReplica &&
      (follower_.covers(command.key) || !step_.options().remote_application)) {
    base.based_on = std::min(base.based_on, request.head);
    base.basis.absent_at = request.head;
  }
  // The coordinator may have forgotten the deletion.
  if (base.lost_to && !base.based_on && follower_.covers(command.key) &&
      !follower_.replica().find(command.key))
    base.based_on = base.lost_to;
  base.reported = reported;
  base.basis.since = repeated ? known->basis.since : request.hlc;
  base.basis.since_head = repeated ? known->basis.since_head : request.head;
  // The coordinator's clock was set back.
  if (base.basis.since > request.hlc) base.basis.since = {request.hlc.bits - 1};
  if (!request.dry_run && (!repeated || base != *known)) reports_.set(command.key, base);
  return base;
}

void OfferBases::assign_report(const OfferCommand& command, const StateRequest& request,
                               Offer& offer) {
  const Base base = report_base(command, request);
  offer.based_on = base.based_on;
  offer.basis = base.basis;
}

void OfferBases::note_weighed(const Register& reported, const OfferOutcome& outcome) {
  const Base* const known = reports_.empty() ? nullptr : reports_.find(outcome.key);
  if (known == nullptr || known->based_on || known->reported != content_hash(reported)) return;
  Base base = *known;
  if (outcome.took)
    base.based_on = outcome.version;
  else if (!base.lost_to)
    base.lost_to = outcome.version;
  reports_.set(outcome.key, base);
}

void OfferBases::exclude_from_report(const Key& key, const OwnThrough& write) {
  const Base* const known = reports_.find(key);
  if (known == nullptr) return;
  Base base = *known;
  exclude(write, base.basis);
  reports_.set(key, base);
}

void OfferBases::exclude(const OwnThrough& write, OfferBasis& basis) {
  if (write.incarnation != basis.own.incarnation || write.seq > basis.own.seq) return;
  basis.last_write = std::max(basis.last_write, basis.own.seq);
  basis.own.seq = Seq(write.seq.value() - 1);
}

void OfferBases::go_back(Revision end) {
  reports_.go_back(end);
}

void OfferBases::go_back(Revision end, Revision& based_on, OfferBasis& basis) {
  based_on = std::min(based_on, end);
  basis.absent_at = std::min(basis.absent_at, end);
  basis.since_head = std::min(basis.since_head, end);
}

}  // namespace waggle::agent_core
