#include "features/claims/claim_line.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/glob.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "features/presence/region.h"
#include "protocol/keys/keyspace.h"

namespace waggle {
namespace {

// A dead one must not hold up those behind it.
constexpr Millis kPatience{15'000};
constexpr Millis kFresh{4'000};
// A request within this time of the last one continues its wait.
constexpr Millis kRepeatedWaitGap{60'000};

// Commands with one label are one waiter.
std::pair<std::string, std::string> waiter_and_pattern(const Claim& claim) {
  return {claim.label.empty() ? claim.holder.agent.value() : claim.label, claim.pattern};
}

Instant tired_at(const WaitingClaim& one) {
  return std::min(one.until, one.heard + kPatience);
}

bool is_own(std::string_view text) {
  return text.starts_with('~');
}

}  // namespace

bool claim_covers(std::string_view pattern, std::string_view key) {
  if (is_own(pattern) != is_own(key) || is_path_claim(pattern)) return false;
  if (!has_layout(key)) return glob_match(pattern, key);
  return std::ranges::any_of(object_keys(Key(key)),
                             [&](const Key& part) { return glob_match(pattern, part.value()); });
}

bool claims_overlap(std::string_view one, std::string_view other) {
  if (presence::is_region_name(one) && presence::is_region_name(other))
    return presence::regions_overlap(one, other);
  if (is_path_list(one) || is_path_list(other)) return one == other;
  if (is_path_claim(one) || is_path_claim(other))
    return is_path_claim(one) && is_path_claim(other) && path_claims_overlap(one, other);
  if (is_own(one) != is_own(other)) return false;
  if (!has_layout(one)) return globs_overlap(one, other);
  // A claim on one key of an object covers all its keys.
  for (const Key& part : object_keys(Key(one)))
    for (const Key& other_part : object_keys(Key(other)))
      if (globs_overlap(part.value(), other_part.value())) return true;
  return false;
}

bool claims_overlap(const Claim& one, const Claim& other) {
  if (one.pattern == other.pattern) return true;
  for (const std::string& pattern : one.extent())
    for (const std::string& other_pattern : other.extent())
      if (claims_overlap(pattern, other_pattern)) return true;
  return false;
}

Instant ClaimLine::note_wait(const WaitingClaim& waiting) {
  if (periods_.size() > 2 * limits::kClaimsWaiting)
    periods_.erase(
        std::ranges::min_element(periods_, {}, [](const auto& one) { return one.second.last; }));
  const Instant now = waiting.heard;
  Period& period =
      periods_.try_emplace(waiter_and_pattern(waiting.wanted), Period{now, now}).first->second;
  if (now - std::exchange(period.last, now) > kRepeatedWaitGap) period.first = now;
  return period.first;
}

Result<std::size_t> ClaimLine::wait(WaitingClaim waiting) {
  const Instant since = note_wait(waiting);
  std::size_t patterns = waiting.wanted.extent().size();
  for (Place& place : line_) {
    WaitingClaim& one = place.waiting;
    patterns += one.wanted.extent().size();
    if (one.request != waiting.request || one.wanted.holder != waiting.wanted.holder) continue;
    one.session = waiting.session;  // it may have joined anew
    one.heard = waiting.heard;
    return place.earlier.count() + 1;
  }
  if (patterns > limits::kClaimsWaiting)
    return failed(
        Code::kOverloaded,
        fmt::format("the limit of {} waiting claim requests in this swarm is reached; retry later",
                    limits::kClaimsWaiting));
  Place place{std::move(waiting)};
  place.since = since;
  while (taken_.test(place.number)) ++place.number;
  taken_.set(place.number);
  for (const Place& one : line_)
    if (claims_overlap(one.waiting.wanted, place.waiting.wanted)) place.earlier.set(one.number);
  line_.push_back(std::move(place));
  return line_.back().earlier.count() + 1;
}

const WaitingClaim* ClaimLine::find(const Claimant& claimant, RequestId request) const {
  for (const Place& place : line_)
    if (place.waiting.request == request && place.waiting.wanted.holder == claimant)
      return &place.waiting;
  return nullptr;
}

void ClaimLine::leave(const Numbers& gone) {
  if (gone.none()) return;
  std::erase_if(line_, [&](const Place& place) { return gone.test(place.number); });
  for (Place& place : line_) place.earlier &= ~gone;
  taken_ &= ~gone;
}

void ClaimLine::stop_waiting(const Claimant& claimant, RequestId request) {
  Numbers gone;
  for (const Place& place : line_)
    if (place.waiting.wanted.holder == claimant && place.waiting.request == request)
      gone.set(place.number);
  leave(gone);
}

void ClaimLine::stop_waiting(const Claimant& claimant) {
  Numbers gone;
  for (const Place& place : line_)
    if (place.waiting.wanted.holder == claimant) gone.set(place.number);
  leave(gone);
}

void ClaimLine::held(const Claim& claim) {
  if (!periods_.empty()) periods_.erase(waiter_and_pattern(claim));
  for (Place& place : line_)
    if (place.in_way && claims_overlap(place.waiting.wanted, claim)) ++*place.in_way;
}

void ClaimLine::ended(const Claim& claim) {
  for (Place& place : line_)
    if (place.in_way && claims_overlap(place.waiting.wanted, claim)) --*place.in_way;
}

bool ClaimLine::fresh(const WaitingClaim& one, Instant now) {
  return now - one.heard <= kFresh;
}

std::vector<WaitingClaim> ClaimLine::take_tired(Instant now) {
  std::vector<WaitingClaim> tired;
  Numbers gone;
  for (const Place& place : line_) {
    if (tired_at(place.waiting) > now) continue;
    tired.push_back(place.waiting);
    gone.set(place.number);
  }
  leave(gone);
  return tired;
}

bool ClaimLine::somebody_waits_for(const Claim& wanted) const {
  return std::ranges::any_of(
      line_, [&](const Place& place) { return claims_overlap(place.waiting.wanted, wanted); });
}

void ClaimLine::give_time(Millis more) {
  for (Place& place : line_) {
    place.waiting.until = place.waiting.until + more;
    place.waiting.heard = place.waiting.heard + more;
  }
}

Instant ClaimLine::next_wake() const {
  Instant wake = Instant::never();
  for (const Place& place : line_) wake = std::min(wake, tired_at(place.waiting));
  return wake;
}

}  // namespace waggle
