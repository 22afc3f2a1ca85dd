#include "agent/reading/kept_values.h"

#include <algorithm>
#include <vector>

namespace waggle::agent_core {
namespace {

constexpr std::size_t kReplacedBytesMax = std::size_t{16} << 20;
constexpr Millis kReplacedKeptFor{3'600'000};
// A sweep visits every value, so with many values it runs less often.
constexpr std::size_t kSweepAfterBytes = std::size_t{2} << 20;
constexpr std::size_t kSweepBytesPerValue = 128;

}  // namespace

void KeptValues::keep(const Key& key, const RecordPtr& record, Instant now, bool of_field) {
  if (!record) {
    if (!values_.empty()) values_.erase({key, of_field});
    return;
  }
  Kept& kept = values_[{key, of_field}];
  kept.current_at = now;
  if (kept.record == record) return;
  kept.record = record;
  kept.bytes = wire_size(key, *record);
  added_bytes_ += kept.bytes;
  if (added_bytes_ > kSweepAfterBytes + values_.size() * kSweepBytesPerValue) sweep(now);
}

void KeptValues::sweep(Instant now) {
  added_bytes_ = 0;
  std::vector<decltype(values_)::iterator> replaced;
  std::size_t bytes = 0;
  for (auto next = values_.begin(); next != values_.end();) {
    const auto value = next++;
    Kept& kept = value->second;
    const Key& key = value->first.first;
    const RecordPtr held = replica_.find(key);
    if (held && held->version == kept.record->version) {
      kept.current_at = now;
    } else if ((!held && covers_(key) && kept.record->version) ||
               now - kept.current_at > kReplacedKeptFor) {
      values_.erase(value);
    } else {
      bytes += kept.bytes;
      replaced.push_back(value);
    }
  }
  if (bytes <= kReplacedBytesMax) return;
  std::ranges::stable_sort(replaced, {}, [](const auto& one) { return one->second.current_at; });
  for (auto oldest = replaced.begin(); bytes > kReplacedBytesMax; ++oldest) {
    bytes -= (*oldest)->second.bytes;
    values_.erase(*oldest);
  }
}

}  // namespace waggle::agent_core
