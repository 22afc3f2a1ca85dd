#include "features/tasks/waiting_workers.h"

#include <algorithm>

#include "base/glob.h"
#include "features/claims/limits.h"
#include "features/tasks/limits.h"
#include "protocol/keys/work_keys.h"

namespace waggle {
namespace {

constexpr Millis kWorkerLateness{2'000};
constexpr std::int64_t kWorkerPatienceMillis = 15'000;
// Heartbeats do not move a place's timer. It is renewed this rarely, for many places at once.
constexpr std::int64_t kRecheckMillis = 60'000;
constexpr std::int64_t kRecheckStepMillis = 250;
constexpr std::size_t kWaitingWorkerOverhead = 1'024;
constexpr std::size_t kCapabilityOverhead = 320;

using EndLengths = std::pair<std::size_t, std::size_t>;

std::string_view wanted_ids(const WaitingClaim& waiting) {
  return std::string_view(waiting.wanted.pattern).substr(kTaskKeys.size());
}

// The lengths of the text before the first wildcard and after the last.
EndLengths literal_ends(std::string_view glob) {
  return {glob_prefix(glob).size(),
          has_wildcard(glob) ? glob.size() - 1 - glob.find_last_of("*?") : 0};
}

std::string ends_of(std::string_view text, EndLengths lengths) {
  return std::string(text).replace(lengths.first, text.size() - lengths.first - lengths.second,
                                   "*");
}

// An estimate that includes the copies in the indexes.
std::size_t waiting_bytes(const WaitingClaim& waiting) {
  const std::size_t pattern = waiting.wanted.pattern.size();
  std::size_t bytes = kWaitingWorkerOverhead + 4 * pattern;
  for (const std::string& name : waiting.can)
    bytes += kCapabilityOverhead + pattern + 3 * name.size();
  return bytes;
}

}  // namespace

Instant WaitingWorkers::Place::heard() const {
  return standing && !skipped ? std::max(waiting.heard, standing->heard) : waiting.heard;
}

Instant WaitingWorkers::Place::expiry() const {
  return std::min(waiting.until,
                  heard() + Millis{std::max(kWorkerPatienceMillis, 3 * interval.count)});
}

std::optional<std::size_t> WaitingWorkers::wait(WaitingClaim waiting, Millis interval,
                                                bool unserved,
                                                std::shared_ptr<StandingWaits> standing) {
  const SessionId session = waiting.session;
  const Instant heard = waiting.heard;
  const auto& requests = requests_of(waiting.wanted.holder);
  const auto known = requests.find(waiting.request);
  const Ticket ticket = known != requests.end() ? known->second : last_ticket_ + 1;
  if (known == requests.end()) {
    const std::size_t bytes = bytes_ + waiting_bytes(waiting);
    if (size() >= limits::kWaitingWorkers || bytes > limits::kWaitingWorkerBytes)
      return std::nullopt;
    bytes_ = bytes;
    by_sender_[waiting.wanted.holder][waiting.request] = last_ticket_ = ticket;
    waiting.until = line_time(waiting.until);
    places_.emplace(ticket, Place{std::move(waiting), interval, size() + 1});
  }
  Place& place = places_.at(ticket);
  if (place.standing != standing) set_skipped(ticket, true);  // it has reconnected
  place.standing = std::move(standing);
  place.waiting.session = session;
  place.waiting.heard = line_time(heard);
  set_skipped(ticket, false);
  check_expiry_at(ticket, place.expiry());
  if (unserved) unserved_.insert(ticket);
  return update_position(ticket);
}

std::size_t WaitingWorkers::update_position(Ticket ticket) {
  Place& place = places_.at(ticket);
  const std::uint64_t left = last_ticket_ - size();
  if (size() > limits::kClaimsWaiting || std::exchange(place.counted_at, left) == left)
    return std::min(place.position, size());
  const std::string_view ids = wanted_ids(place.waiting);
  place.position = 1;
  for (const auto& [number, one] : places_)
    if (const auto other = wanted_ids(one.waiting);
        number < ticket && (other == ids || globs_overlap(other, ids)))
      ++place.position;
  return place.position;
}

const std::map<RequestId, WaitingWorkers::Ticket>& WaitingWorkers::requests_of(
    const Claimant& claimant) const {
  static const std::map<RequestId, Ticket> none;
  const auto found = by_sender_.find(claimant);
  return found != by_sender_.end() ? found->second : none;
}

void WaitingWorkers::stop_waiting(const Claimant& claimant, std::optional<RequestId> request) {
  const auto& requests = requests_of(claimant);
  if (!request) {
    for (const auto& [id, ticket] : std::map(requests)) remove(ticket);
  } else if (const auto found = requests.find(*request); found != requests.end()) {
    remove(found->second);
  }
}

WaitingClaim WaitingWorkers::remove(Ticket ticket) {
  set_skipped(ticket, true);
  by_expiry_.erase({places_.at(ticket).check_at, ticket});
  WaitingClaim gone = std::move(places_.extract(ticket).mapped().waiting);
  const auto sender = by_sender_.find(gone.wanted.holder);
  sender->second.erase(gone.request);
  if (sender->second.empty()) by_sender_.erase(sender);
  gone.until = gone.until + stalled_;
  bytes_ -= waiting_bytes(gone);
  return gone;
}

std::vector<WaitingClaim> WaitingWorkers::take_expired(Instant now) {
  std::vector<WaitingClaim> expired;
  const Instant time = line_time(now);
  const Instant recheck{time.millis - time.millis % kRecheckStepMillis + kRecheckMillis};
  while (next_wake() <= now) {
    const Ticket ticket = by_expiry_.begin()->second;
    if (const Place& place = places_.at(ticket); place.expiry() > time)
      check_expiry_at(ticket, std::min(place.waiting.until, recheck));
    else
      expired.push_back(remove(ticket));
  }
  return expired;
}

bool WaitingWorkers::skip_if_silent(Ticket ticket, Instant now) {
  Place& place = places_.at(ticket);
  place.waiting.heard = place.heard();
  if (place.waiting.heard + place.interval + kWorkerLateness >= line_time(now)) return false;
  set_skipped(ticket, true);
  return true;
}

Instant WaitingWorkers::next_wake() const {
  return by_expiry_.empty() ? Instant::never() : by_expiry_.begin()->first + stalled_;
}

void WaitingWorkers::check_expiry_at(Ticket ticket, Instant time) {
  by_expiry_.erase({std::exchange(places_.at(ticket).check_at, time), ticket});
  by_expiry_.emplace_hint(by_expiry_.end(), time, ticket);
}

void WaitingWorkers::set_skipped(Ticket ticket, bool skipped) {
  Place& place = places_.at(ticket);
  if (std::exchange(place.skipped, skipped) == skipped) return;
  const Demand demand{std::string(wanted_ids(place.waiting)), place.waiting.can};
  std::set<Ticket>& tickets = by_demand_[demand];
  if (!tickets.empty()) set_indexed(demand, *tickets.begin(), false);
  if (skipped) {
    tickets.erase(ticket);
    unserved_.erase(ticket);
    // It may miss a task now, which the repeat of its request will find.
    if (place.standing) std::erase(place.standing->requests, place.waiting.request);
  } else {
    tickets.insert(ticket);
    if (place.standing) place.standing->requests.push_back(place.waiting.request);
  }
  if (tickets.empty())
    by_demand_.erase(demand);
  else
    set_indexed(demand, *tickets.begin(), true);
}

void WaitingWorkers::set_indexed(const Demand& demand, Ticket first, bool indexed) {
  const EndLengths lengths = literal_ends(demand.ids);
  const auto update = [&](const std::string& capability) {
    const auto entry = index_.try_emplace({ends_of(demand.ids, lengths), capability}).first;
    if (indexed)
      entry->second.insert(first);
    else
      entry->second.erase(first);
    if (entry->second.empty()) index_.erase(entry);
  };
  update("");
  std::ranges::for_each(demand.can, update);
  if (indexed)
    ++end_lengths_[lengths];
  else if (--end_lengths_.at(lengths) == 0)
    end_lengths_.erase(lengths);
}

WaitingWorkers::Ticket WaitingWorkers::first_for(std::string_view id,
                                                 const std::set<std::string>& needs) const {
  const std::set<Ticket> none;
  const auto takes_it = [&](Ticket ticket) {
    return std::ranges::includes(at(ticket).can, needs) && glob_match(wanted_ids(at(ticket)), id);
  };
  Ticket first = kNobody;
  for (const auto& [lengths, count] : end_lengths_) {
    if (lengths.first + lengths.second > id.size()) continue;
    const std::string ends = ends_of(id, lengths);
    const auto having = [&](const std::string& capability) {
      const auto found = index_.find({ends, capability});
      return found != index_.end() ? &found->second : &none;
    };
    const std::set<Ticket>* fewest = having("");
    for (const std::string& need : needs)
      if (const auto* able = having(need); able->size() < fewest->size()) fewest = able;
    if (const auto found = std::ranges::find_if(*fewest, takes_it); found != fewest->end())
      first = std::min(first, *found);
  }
  return first;
}

WaitingWorkers::Ticket WaitingWorkers::first_with(
    const std::function<bool(const Demand&)>& accepts) const {
  Ticket first = kNobody;
  for (const auto& [demand, tickets] : by_demand_)
    if (*tickets.begin() < first && accepts(demand)) first = *tickets.begin();
  return first;
}

WaitingWorkers::Ticket WaitingWorkers::first_unserved(const std::function<bool(Ticket)>& accepts) {
  while (!unserved_.empty() && !accepts(*unserved_.begin())) unserved_.erase(unserved_.begin());
  return unserved_.empty() ? kNobody : *unserved_.begin();
}

}  // namespace waggle
