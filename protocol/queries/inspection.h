#pragma once

#include <cstdint>
#include <string>

namespace waggle {

inline constexpr std::uint32_t kMaxInspectionItems = 200;

// Asks for a summary or one page of a listing. The answer is JSON, in QueryResult::document, so a
// new view or field needs no change to the wire format. A page has "items", and "next" unless it
// is the last. It can be short or empty, because the work per query is bounded.
struct InspectQuery {
  std::string view;     // the name of the operation, such as "agent_page"
  std::string match{};  // only items whose names contain this text
  std::string state{};  // only items in this state
  std::string after{};  // "next" of the previous page
  std::uint32_t limit = 0;
};

}  // namespace waggle
