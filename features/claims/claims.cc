#include "features/claims/claims.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/check.h"
#include "base/glob.h"
#include "base/limits.h"
#include "features/claims/limits.h"
#include "features/claims/path_pattern.h"
#include "features/presence/region.h"
#include "protocol/keyspace.h"
#include "protocol/shape.h"

namespace waggle {
namespace {

// Wildcards, regions and paths are compared with other claims one by one, so fewer of them are
// allowed.
bool needs_scan(std::string_view pattern) {
  return !is_plain_key(pattern) || presence::is_region_name(pattern) || is_path_claim(pattern);
}

// What the claims that overlap a pattern begin with, unless a wildcard comes earlier in them.
std::string_view search_prefix(std::string_view pattern) {
  if (is_path_claim(pattern)) return kPathClaims;
  if (!has_layout(pattern)) return glob_prefix(pattern);
  return keyspace_of(pattern)->prefix;
}

std::vector<const Claim*> those(const auto& all, const auto& wanted) {
  std::vector<const Claim*> claims;
  for (const auto& [pattern, held] : all)
    if (wanted(held.claim)) claims.push_back(&held.claim);
  return claims;
}

}  // namespace

Status check_claim_pattern(std::string_view pattern) {
  if (pattern.empty() || pattern.size() > limits::kClaimBytes)
    return failed(Code::kRejected,
                  fmt::format("claim: expected a key or pattern of 1 to {} bytes, got {}",
                              limits::kClaimBytes, pattern.size()));
  if (!is_utf8(pattern)) return failed(Code::kRejected, "claim: the pattern is not UTF-8");
  if (is_path_claim(pattern)) {
    const Result<std::string> name = normalize_claim_name(pattern);
    if (!name) return std::unexpected(name.error());
    if (*name == pattern) return {};
    return failed(Code::kRejected, fmt::format("claim: write '{}' as '{}'", pattern, *name));
  }
  if (presence::is_region_name(pattern)) {
    const Result<presence::Selector> region = presence::parse_region(pattern);
    return region ? Status() : std::unexpected(region.error());
  }
  if (pattern.find_first_not_of("*?") == std::string_view::npos)
    return failed(
        Code::kRejected,
        fmt::format("claim: '{}' contains only wildcards; include part of a key, as in 'plan/*'",
                    pattern));
  return pattern.front() == '~' ? check_reserved_claim(pattern) : Status();
}

Status check_claim_time(std::int64_t ttl_millis) {
  if (ttl_millis >= limits::kClaimMillisMin && ttl_millis <= limits::kClaimMillisMax) return {};
  return failed(Code::kRejected,
                fmt::format("claim: expected a time to live of {} to {} ms, got {}",
                            limits::kClaimMillisMin, limits::kClaimMillisMax, ttl_millis));
}

const Claim* Claims::find(std::string_view pattern) const {
  const auto found = held_.find(pattern);
  return found == held_.end() ? nullptr : &found->second.claim;
}

const Claim* Claims::of_token(FenceToken token) const {
  const auto found = by_token_.find(token);
  const Claim* const claim = found == by_token_.end() ? nullptr : find(found->second);
  return claim != nullptr && !claim->stopping ? claim : nullptr;
}

const Claim* Claims::over(std::string_view key) const {
  if (held_.empty()) return nullptr;
  if (!has_layout(key)) return over_key(key);
  for (const Key& part : object_keys(Key(key)))
    if (const Claim* claim = over_key(part.value())) return claim;
  return nullptr;
}

const Claim* Claims::over_key(std::string_view key) const {
  if (const Claim* exact = find(key); exact != nullptr && is_plain_key(key)) return exact;
  for (const auto& [length, count] : prefix_lengths_) {
    if (length > key.size()) break;
    const auto found = by_prefix_.find(key.substr(0, length));
    if (found == by_prefix_.end()) continue;
    for (const std::string& pattern : found->second)
      if (claim_covers(pattern, key)) return find(pattern);
  }
  return nullptr;
}

template <typename Wanted>
const Claim* Claims::find_overlapping(std::string_view pattern, const Wanted& wanted) const {
  if (!needs_scan(pattern)) {
    const Claim* only = over(pattern);
    return only != nullptr && wanted(*only) ? only : nullptr;
  }
  const std::string_view prefix = presence::is_region_name(pattern)
                                      ? presence::region_space_prefix(pattern)
                                      : search_prefix(pattern);
  for (auto at = held_.lower_bound(prefix); at != held_.end() && at->first.starts_with(prefix);
       ++at)
    if (claims_overlap(pattern, at->first) && wanted(at->second.claim)) return &at->second.claim;
  // Those whose wildcard stands before the end of this prefix.
  for (const auto& [length, count] : prefix_lengths_) {
    if (length >= prefix.size()) break;
    const auto found = by_prefix_.find(prefix.substr(0, length));
    if (found == by_prefix_.end()) continue;
    for (const std::string& other : found->second)
      if (claims_overlap(pattern, other) && wanted(*find(other))) return find(other);
  }
  return nullptr;
}

const Claim* Claims::overlapping(std::string_view pattern) const {
  return find_overlapping(pattern, [](const Claim&) { return true; });
}

std::size_t Claims::count_overlapping(std::string_view pattern) const {
  std::size_t count = 0;
  (void)find_overlapping(pattern, [&](const Claim&) {
    ++count;
    return false;
  });
  return count;
}

std::vector<const Claim*> Claims::all_overlapping(std::string_view pattern) const {
  std::vector<const Claim*> claims;
  (void)find_overlapping(pattern, [&](const Claim& claim) {
    claims.push_back(&claim);
    return false;
  });
  return claims;
}

std::vector<const Claim*> Claims::all() const {
  return those(held_, [](const Claim&) { return true; });
}

std::vector<const Claim*> Claims::held_by(const Claimant& holder) const {
  return those(held_, [&](const Claim& claim) { return claim.holder == holder; });
}

std::vector<const Claim*> Claims::held_by(const AgentId& agent) const {
  return those(held_, [&](const Claim& claim) { return claim.holder.agent == agent; });
}

std::vector<const Claim*> Claims::held_with(std::string_view key) const {
  return those(held_, [&](const Claim& claim) { return claim.key == key; });
}

void Claims::hold(Claim claim, Instant ends) {
  WAGGLE_CHECK(overlapping(claim.pattern) == nullptr && !by_token_.contains(claim.token));
  const std::string pattern = claim.pattern;
  by_token_.emplace(claim.token, pattern);
  by_end_.emplace(ends, pattern);
  if (!is_plain_key(pattern)) {
    const std::string_view prefix = glob_prefix(pattern);
    by_prefix_[std::string(prefix)].insert(pattern);
    ++prefix_lengths_[prefix.size()];
  }
  if (needs_scan(pattern)) ++patterns_;
  held_.emplace(pattern, Held{std::move(claim), ends});
  line_.held(pattern);
}

void Claims::end(std::string_view pattern) {
  const auto found = held_.find(pattern);
  if (found == held_.end()) return;
  line_.ended(found->first);
  by_token_.erase(found->second.claim.token);
  by_end_.erase({found->second.ends, found->first});
  if (!is_plain_key(found->first)) {
    const std::string_view prefix = glob_prefix(found->first);
    const auto same = by_prefix_.find(prefix);
    same->second.erase(found->first);
    if (same->second.empty()) by_prefix_.erase(same);
    const auto length = prefix_lengths_.find(prefix.size());
    if (--length->second == 0) prefix_lengths_.erase(length);
  }
  if (needs_scan(found->first)) --patterns_;
  held_.erase(found);
}

void Claims::ends_at(std::string_view pattern, Instant ends, bool holder_lost) {
  const auto found = held_.find(pattern);
  WAGGLE_CHECK(found != held_.end());
  by_end_.erase({found->second.ends, found->first});
  found->second.ends = ends;
  found->second.holder_lost = holder_lost;
  by_end_.emplace(ends, found->first);
}

bool Claims::holder_lost(std::string_view pattern) const {
  const auto found = held_.find(pattern);
  return found != held_.end() && found->second.holder_lost;
}

Instant Claims::end_of(std::string_view pattern) const {
  const auto found = held_.find(pattern);
  return found == held_.end() ? Instant::never() : found->second.ends;
}

void Claims::give_time(Millis more) {
  by_end_.clear();
  for (auto& [pattern, held] : held_) {
    held.ends = held.ends + more;
    by_end_.emplace(held.ends, pattern);
  }
  line_.give_time(more);
}

std::vector<std::string> Claims::due(Instant now) const {
  std::vector<std::string> patterns;
  for (const auto& [ends, pattern] : by_end_) {
    if (ends > now) break;
    patterns.push_back(pattern);
  }
  return patterns;
}

Status Claims::room_for(std::string_view pattern) const {
  if (held_.size() >= limits::kClaims)
    return failed(
        Code::kOverloaded,
        fmt::format("{} claims are held in this swarm, which is the limit", held_.size()));
  if (needs_scan(pattern) && patterns_ >= limits::kClaimPatterns)
    return failed(Code::kOverloaded, fmt::format("{} claims with wildcards, regions or paths are "
                                                 "held in this swarm, which is the limit; "
                                                 "claim single keys",
                                                 patterns_));
  return {};
}

std::optional<WaitingClaim> Claims::next_in_line(Instant now) {
  return line_.take_first(now, [&](ClaimLine::Place& place, const auto& there) {
    const std::string_view wanted = place.waiting.wanted.pattern;
    if (!place.in_way) place.in_way = count_overlapping(wanted);
    return *place.in_way == 0 && (place.earlier & there).none() && room_for(wanted).has_value();
  });
}

Instant Claims::next_wake() const {
  const Instant ends = by_end_.empty() ? Instant::never() : by_end_.begin()->first;
  return std::min(ends, line_.next_wake());
}

void Claims::check_invariants() const {
  WAGGLE_CHECK(by_token_.size() == held_.size() && by_end_.size() == held_.size());
  std::size_t patterns = 0;
  for (auto one = held_.begin(); one != held_.end(); ++one) {
    WAGGLE_CHECK(by_token_.at(one->second.claim.token) == one->first);
    WAGGLE_CHECK(by_end_.contains({one->second.ends, one->first}));
    patterns += needs_scan(one->first) ? 1 : 0;
    for (auto other = std::next(one); other != held_.end(); ++other)
      WAGGLE_CHECK(!claims_overlap(one->first, other->first), "two claims share a key");
  }
  WAGGLE_CHECK(patterns == patterns_);
  for (const ClaimLine::Place& place : line_.places())
    WAGGLE_CHECK(!place.in_way || *place.in_way == count_overlapping(place.waiting.wanted.pattern));
}

}  // namespace waggle
