#include "coordinator/services/key_stream.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/glob.h"
#include "features/claims/claim_record.h"
#include "protocol/values/detached.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kScanPageKeys = 1'024;
// With this many more queued keys than live ones, a snapshot is cheaper than the deletions.
constexpr std::size_t kQueuedDeletionsMax = 65'536;

// A digest costs a scan, so large subscriptions are verified less often.
Millis digest_interval(std::size_t keys_scanned) {
  return {4'000 + 10 * static_cast<std::int64_t>(keys_scanned)};
}

}  // namespace

KeyStream::KeyStream(const KeySource& source, const Session& session,
                     const SubscriptionPoll& opening)
    : source_(source),
      rights_(session.rights),
      holds_stubs_(session.options.holds_stubs),
      agent_(session.agent),
      patterns_(opening.patterns),
      through_(opening.since),
      after_(opening.after),
      base_(opening.base),
      snapshot_(!through_ && after_.empty()) {}

std::set<std::string> KeyStream::prefixes() const {
  std::set<std::string> all;
  for (const std::string& pattern : patterns_) all.emplace(glob_prefix(pattern));
  if (all.empty()) all.emplace(kClaimKeys);
  std::set<std::string> shortest;
  for (const std::string& prefix : all) {
    if (shortest.empty() || !prefix.starts_with(*shortest.rbegin())) shortest.insert(prefix);
  }
  return shortest;
}

bool KeyStream::overlaps(const KeyStream& other) const {
  return patterns_may_overlap(patterns_, other.patterns_);
}

bool KeyStream::selects(const Change& change) {
  if (!source_.filter.may_read(*rights_, change.key, change.record.get())) return false;
  if (!patterns_.empty()) return selects_key(patterns_, change.key);
  const Metadata& metadata = change.record->metadata;
  const auto holder = metadata.find("holder");
  if (holder == metadata.end() || holder->second != agent_.value()) {
    return own_claims_.erase(change.key) > 0;
  }
  own_claims_.insert(change.key);
  return true;
}

bool KeyStream::offer(const Change& change) {
  if (first_ || snapshot_ || !selects(change)) return false;
  (change.record->ephemeral ? ephemeral_ : durable_).insert_or_assign(change.key, change.record);
  const std::size_t live = source_.state.live_keys() + source_.ephemeral.size();
  if (durable_.size() + ephemeral_.size() > live + kQueuedDeletionsMax) require_snapshot();
  return true;
}

void KeyStream::require_snapshot() {
  snapshot_ = true;
  durable_.clear();
  ephemeral_.clear();
  own_claims_.clear();
}

// Visits each durable record of the stream once, including tombstones.
template <typename Visit>
void KeyStream::scan(Visit visit) {
  const auto examine = [&](const Key& key) {
    ++scanned_;
    const Change change{key, source_.state.find(key)};
    if (change.record && selects(change)) visit(change);
  };
  // An exact key is looked up, because it may be the prefix of many others.
  std::map<std::string, bool> is_range;
  for (const std::string& pattern : patterns_) {
    is_range[std::string(glob_prefix(pattern))] |= !is_plain_key(pattern);
  }
  if (patterns_.empty()) is_range.emplace(kClaimKeys, true);
  const std::string* last_range = nullptr;
  for (const auto& [prefix, range] : is_range) {
    if (last_range != nullptr && prefix.starts_with(*last_range)) continue;
    if (!range) {
      examine(Key(prefix));
      continue;
    }
    last_range = &prefix;
    for (auto page = source_.state.keys_after(prefix, {}, kScanPageKeys); !page.empty();
         page = source_.state.keys_after(prefix, page.back(), kScanPageKeys)) {
      std::ranges::for_each(page, examine);
    }
  }
}

void KeyStream::load() {
  snapshot_ = snapshot_ || std::max(through_, base_) < source_.state.floor() ||
              through_ > source_.state.head();
  scan([&](const Change& change) {
    const Revision version = change.record->version;
    const bool missing = version > through_ && (version > through_.next() || change.key > after_);
    if (snapshot_ ? change.record->live() : missing) batch_.push_back(change);
  });
  for (const std::string& prefix : prefixes()) {
    for (Change& change : source_.ephemeral.list({prefix + '*'}, std::nullopt, SIZE_MAX)) {
      ++scanned_;
      if (selects(change)) batch_.push_back(std::move(change));
    }
  }
}

SubscriptionUpdate KeyStream::cut_batch(Instant now) {
  SubscriptionUpdate update;
  if (std::exchange(first_, false) || snapshot_) {
    load();
    next_digest_ = now + digest_interval(scanned_);
  } else if (now >= next_digest_ && !patterns_.empty()) {
    Hash128& digest = update.digest.emplace();
    scan([&](const Change& change) { digest += digest_part(change.key, *change.record); });
    next_digest_ = now + digest_interval(scanned_);
  }
  for (auto* queue : {&durable_, &ephemeral_}) {
    for (auto& [key, record] : std::exchange(*queue, {}))
      batch_.push_back({key, std::move(record)});
  }
  // A reader that resumes does not hold the state at `through_`.
  const bool resumes = !std::exchange(after_, {}).empty();
  base_ = {};
  if (deltas_ && !snapshot_ && !resumes && !patterns_.empty()) {
    for (Change& change : batch_) {
      if (change.record->ephemeral) continue;
      change.base = source_.state.held_at(change.key, through_, *change.record);
    }
  }
  for (const Change& change : batch_) batch_bytes_ += size_of(change);
  batch_sorted_ = false;
  update.snapshot = std::exchange(snapshot_, false);
  update.at = through_ = source_.state.head();
  update.ephemeral_at = source_.ephemeral.at();
  return update;
}

std::size_t KeyStream::size_of(const Change& change) const {
  return holds_stubs_ ? wire_size(change) : attached_size(change);
}

std::size_t KeyStream::take(std::size_t max_bytes, std::vector<Change>& out) {
  // In this order, the last change that a reader has received tells it where to resume.
  if (batch_bytes_ > max_bytes && !std::exchange(batch_sorted_, true))
    std::ranges::sort(batch_, {}, [](const Change& change) {
      return std::tie(change.record->ephemeral, change.record->version, change.key);
    });
  std::size_t bytes = 0;
  while (!batch_.empty()) {
    const std::size_t size = size_of(batch_.front());
    if (bytes > 0 && bytes + size > max_bytes) break;
    bytes += size;
    out.push_back(std::move(batch_.front()));
    batch_.pop_front();
  }
  batch_bytes_ -= bytes;
  return bytes;
}

std::size_t KeyStream::take_scan_cost() {
  return std::exchange(scanned_, 0);
}

}  // namespace waggle::coord
