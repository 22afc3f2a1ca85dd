#pragma once

// Reads what a state-request handler has reported, for every front end that passes JSON.

#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "base/limits.h"
#include "protocol/calls/rounds.h"

namespace waggle::cli {

inline constexpr std::size_t kReportTextBytes = 2 * limits::kOfferBytes;  // JSON escapes take room

// Splits JSON lines, or one offer or array of offers in any layout, and parses each item by itself.
// An item that is not valid JSON becomes an object with its key and a kConversionError.
class ReportSplitter {
 public:
  // Returns the items that `text` completes. Keeps at most kReportTextBytes of the next one.
  [[nodiscard]] Json::Array split(std::string_view text, bool is_last);

 private:
  enum class Layout : std::uint8_t { kUnknown, kArray, kLines };

  void take(char c);
  void end_item();
  void reread_as_lines();

  Json::Array items_;
  std::string item_;
  Layout layout_ = Layout::kUnknown;
  std::size_t depth_ = 0;  // within the item
  bool in_string_ = false;
  bool escaped_ = false;
};

// The item has the arguments of `offer`. If they cannot be read, the offer is marked `invalid`, so
// that it does not spoil the others. `number` is its position in the report, from 1.
[[nodiscard]] OfferCommand parse_report_item(Json item, std::size_t number, const AgentId& agent);
// Fails with kRejected if there are items, but none has a key.
[[nodiscard]] Result<std::vector<OfferCommand>> parse_report(Json::Array items,
                                                             const AgentId& agent);

}  // namespace waggle::cli
