#pragma once

// The rows in which the history keeps offers. Each looks like a merged write of an agent that
// cannot exist.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "protocol/storage/row.h"

namespace waggle {

enum class OfferRow : std::uint8_t {
  kOffer,      // an agent's last weighed offer for a key
  kReport,     // its last report
  kEvictions,  // the agents whose offers for a key were evicted
};

// Unset for a version or a merged write.
[[nodiscard]] std::optional<OfferRow> offer_row_kind(const HistoryRow& row);

// The row keys of a key's merged writes and offers. Their separator is not valid in any key.
[[nodiscard]] std::string places_of_written(const Key& key);
[[nodiscard]] Key place_of_written(const Key& key, const AgentId& agent);
[[nodiscard]] Key place_of(OfferRow kind, const Key& key, const AgentId& agent = {});
[[nodiscard]] Key key_at(const Key& place);

// For kOffer and kReport.
[[nodiscard]] RecordPtr encode_offer(OfferRow kind, const Record& offered);
[[nodiscard]] RecordPtr decode_offer(const Record& stored);

// The version of the agent's first later write that its offer does not include, or 0.
[[nodiscard]] Revision next_write(const Record& offer);
void set_next_write(Record& offer, Revision version);
// The next_write() of a write that is older than the history.
inline constexpr Revision kWriteBeforeHistory{1};

// Adds the offer at `place` to a record of kEvictions, which has the latest of their versions.
[[nodiscard]] RecordPtr with_eviction(const Record* evictions, const Key& place, Revision version);
// Its tags are short, so false positives are possible.
[[nodiscard]] bool lists_eviction(const Record& evictions, const Key& place);

}  // namespace waggle
