#include "protocol/rounds/offer.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/limits.h"
#include "protocol/writes/shape.h"

namespace waggle {

std::string_view to_text(OfferFate fate) {
  constexpr std::array kNames{"", "taken", "merged", "lost", "parked", "refused", "superseded"};
  return kNames.at(std::to_underlying(fate));
}

bool matches_any(const std::vector<Key>& patterns, const Key& key) {
  return patterns.empty() || std::ranges::any_of(patterns, [&](const Key& pattern) {
           return glob_match(pattern.value(), key.value());
         });
}

Status check_clock(const VectorClock& clock) {
  if (clock.size() > limits::kClockEntries)
    return failed(Code::kRejected, fmt::format("vector_clock has {} entries; the limit is {}",
                                               clock.size(), limits::kClockEntries));
  for (const auto& [name, count] : clock) {
    if (Status fits = check_length("vector_clock name", name, limits::kIdBytes); !fits) return fits;
    if (!is_utf8(name)) return failed(Code::kRejected, "vector_clock names must be UTF-8");
  }
  return {};
}

OfferHints with_implied_type(OfferHints hints) {
  if (hints.total != TotalKind::kSaved && !hints.crdt) hints.crdt = ValueType::kCounter;
  return hints;
}

Status check_offer(const Key& key, const Register& value, const OfferHints& hints) {
  if (Status valid = check_key(key.value()); !valid) return valid;
  if (Status valid = check_register(value.content, value.bytes); !valid) return valid;
  if (hints.total != TotalKind::kSaved && hints.crdt && !is_counter(*hints.crdt) &&
      hints.crdt != ValueType::kMap)
    return failed(Code::kRejected,
                  "`total` applies only to a counter, or to the counters in a map");
  return check_clock(hints.clock);
}

Result<Hlc> observed_at(std::int64_t unix_micros) {
  if (unix_micros < 0) return failed(Code::kRejected, "the timestamp is before 1970");
  const auto micros = static_cast<std::uint64_t>(unix_micros);
  if (micros / 1000 > HlcClock::kMillisMax)
    return failed(Code::kRejected, "the timestamp is too far in the future");
  return Hlc::of(micros / 1000, micros % 1000);
}

}  // namespace waggle
