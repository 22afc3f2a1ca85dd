#include "features/claims/claims.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/check.h"
#include "base/glob.h"
#include "base/limits.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "features/presence/region.h"
#include "protocol/keys/keyspace.h"
#include "protocol/keys/work_keys.h"
#include "protocol/writes/shape.h"

namespace waggle {
namespace {

// Wildcards and regions are compared with other claims one by one, so fewer of them are allowed.
bool needs_scan(std::string_view pattern) {
  if (is_path_claim(pattern)) return pattern.find_first_of(kPatternBytes) != std::string_view::npos;
  return !is_plain_key(pattern) || presence::is_region_name(pattern);
}

std::size_t scanned_patterns(const Claim& claim) {
  return static_cast<std::size_t>(std::ranges::count_if(claim.extent(), needs_scan));
}

// What the claims that overlap a pattern begin with, unless a wildcard comes earlier in them.
std::string_view search_prefix(std::string_view pattern) {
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
  if (is_path_list(pattern)) return {};
  if (is_path_claim(pattern)) {
    const Result<std::string> name = path_claim(pattern.substr(kPathClaims.size()));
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

Claim claim_on(std::string_view pattern) {
  Claim claim;
  claim.pattern = pattern;
  return claim;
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

template <typename Accepts>
const Claim* Claims::find_overlapping(const Claim& wanted, const Accepts& accepts) const {
  const std::string_view pattern = wanted.pattern;
  if (is_path_claim(pattern)) {
    if (const Claim* same = find(pattern); same != nullptr && accepts(*same)) return same;
    for (const std::string& path : wanted.extent())
      if (const Claim* found =
              is_path_list(path) ? nullptr : paths_.find_overlapping(path, accepts))
        return found;
    return nullptr;
  }
  if (!needs_scan(pattern)) {
    const Claim* only = over(pattern);
    return only != nullptr && accepts(*only) ? only : nullptr;
  }
  const std::string_view prefix = presence::is_region_name(pattern)
                                      ? presence::region_space_prefix(pattern)
                                      : search_prefix(pattern);
  for (auto at = held_.lower_bound(prefix); at != held_.end() && at->first.starts_with(prefix);
       ++at)
    if (claims_overlap(pattern, at->first) && accepts(at->second.claim)) return &at->second.claim;
  // Those whose wildcard stands before the end of this prefix.
  for (const auto& [length, count] : prefix_lengths_) {
    if (length >= prefix.size()) break;
    const auto found = by_prefix_.find(prefix.substr(0, length));
    if (found == by_prefix_.end()) continue;
    for (const std::string& other : found->second)
      if (claims_overlap(pattern, other) && accepts(*find(other))) return find(other);
  }
  return nullptr;
}

const Claim* Claims::overlapping(const Claim& wanted) const {
  return find_overlapping(wanted, [](const Claim&) { return true; });
}

std::vector<const Claim*> Claims::all_overlapping(const Claim& wanted) const {
  std::vector<const Claim*> claims;
  std::set<const Claim*> seen;
  (void)find_overlapping(wanted, [&](const Claim& claim) {
    if (!is_path_claim(claim.pattern) || seen.insert(&claim).second) claims.push_back(&claim);
    return false;
  });
  return claims;
}

std::vector<const Claim*> Claims::all() const {
  return those(held_, [](const Claim&) { return true; });
}

std::vector<const Claim*> Claims::held_by(const Claimant& holder) const {
  std::vector<const Claim*> claims = held_by(holder.agent);
  std::erase_if(claims, [&](const Claim* claim) { return claim->holder != holder; });
  return claims;
}

std::vector<const Claim*> Claims::held_by(const AgentId& agent) const {
  std::vector<const Claim*> claims;
  for (auto at = by_agent_.lower_bound({agent, {}}); at != by_agent_.end() && at->first == agent;
       ++at)
    claims.push_back(find(at->second));
  return claims;
}

bool Claims::prefetched_by_others(const Claim& wanted) const {
  return std::ranges::any_of(prefetched_, [&](const std::string& key) {
    return glob_match(wanted.pattern, key) && find(key)->holder != wanted.holder;
  });
}

std::vector<const Claim*> Claims::held_with(std::string_view key) const {
  return those(held_, [&](const Claim& claim) { return claim.key == key; });
}

void Claims::hold(Claim claim, Instant ends) {
  WAGGLE_CHECK(overlapping(claim) == nullptr && !by_token_.contains(claim.token));
  const std::string pattern = claim.pattern;
  by_token_.emplace(claim.token, pattern);
  by_end_.emplace(ends, pattern);
  by_agent_.emplace(claim.holder.agent, pattern);
  if (claim.prefetched) prefetched_.insert(pattern);
  const Claim& held = held_.emplace(pattern, Held{std::move(claim), ends}).first->second.claim;
  if (is_path_claim(pattern)) {
    paths_.add(held);
  } else if (!is_plain_key(pattern)) {
    const std::string_view prefix = glob_prefix(pattern);
    by_prefix_[std::string(prefix)].insert(pattern);
    ++prefix_lengths_[prefix.size()];
  }
  names_ += held.extent().size();
  if (is_task_key(pattern)) ++tasks_;
  patterns_ += scanned_patterns(held);
  line_.held(held);
}

void Claims::end(std::string_view pattern) {
  const auto found = held_.find(pattern);
  if (found == held_.end()) return;
  const Claim& claim = found->second.claim;
  line_.ended(claim);
  by_token_.erase(claim.token);
  by_agent_.erase({claim.holder.agent, claim.pattern});
  prefetched_.erase(claim.pattern);
  by_end_.erase({found->second.ends, found->first});
  if (is_path_claim(found->first)) {
    paths_.remove(claim);
  } else if (!is_plain_key(found->first)) {
    const std::string_view prefix = glob_prefix(found->first);
    const auto same = by_prefix_.find(prefix);
    same->second.erase(found->first);
    if (same->second.empty()) by_prefix_.erase(same);
    const auto length = prefix_lengths_.find(prefix.size());
    if (--length->second == 0) prefix_lengths_.erase(length);
  }
  names_ -= claim.extent().size();
  if (is_task_key(claim.pattern)) --tasks_;
  patterns_ -= scanned_patterns(claim);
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

Status Claims::room_for(const Claim& wanted) const {
  // Running tasks must not use up the room for the locks that they need in order to finish.
  const std::size_t names = is_task_key(wanted.pattern) ? names_ : names_ - tasks_;
  if (names + wanted.extent().size() > limits::kClaims)
    return failed(Code::kOverloaded,
                  fmt::format("{} claims are held in this swarm, and the limit is {}", names,
                              limits::kClaims));
  if (patterns_ + scanned_patterns(wanted) > limits::kClaimPatterns)
    return failed(Code::kOverloaded,
                  fmt::format("{} claims with wildcards or regions are held in this swarm, and the "
                              "limit is {}; claim single keys or paths",
                              patterns_, limits::kClaimPatterns));
  return {};
}

std::optional<WaitingClaim> Claims::next_in_line(Instant now) {
  return line_.take_first(now, [&](ClaimLine::Place& place, const auto& there) {
    const Claim& wanted = place.waiting.wanted;
    if (!place.in_way) place.in_way = all_overlapping(wanted).size();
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
    patterns += scanned_patterns(one->second.claim);
    for (auto other = std::next(one); other != held_.end(); ++other)
      WAGGLE_CHECK(!claims_overlap(one->second.claim, other->second.claim),
                   "two claims share a key");
  }
  WAGGLE_CHECK(patterns == patterns_);
  for (const ClaimLine::Place& place : line_.places())
    WAGGLE_CHECK(!place.in_way || *place.in_way == all_overlapping(place.waiting.wanted).size());
}

}  // namespace waggle
