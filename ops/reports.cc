#include "ops/reports.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/json_lines.h"
#include "ops/operation.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kQuotedBytes = 256;
constexpr std::size_t kSingleOfferBytes = 8 * limits::kValueBytes;  // with escapes and indentation

Result<OfferCommand> parse_reported_offer(Json offer, const AgentId& agent) {
  if (const Json* op = offer.find("op"); op != nullptr && *op != Json("offer"))
    return failed(Code::kRejected, "only offers are allowed");
  if (const Json* error = offer.find(kConversionError);
      error != nullptr && error->text() != nullptr)
    return failed(Code::kRejected, printable(*error->text(), kQuotedBytes));
  offer.erase("op");
  offer.erase("id");
  Result<Request> request = make_request(*find_operation("offer"), std::move(offer), agent);
  if (!request) return std::unexpected(request.error());
  return get_as<OfferCommand>(*std::move(request->command));
}

Json unreadable_item(std::string_view text, const Error& error) {
  const std::string_view key = raw_member(text, "key");
  // A key that is itself malformed keeps its beginning, which decides whether a round asks for it.
  const std::string damaged = printable(key.substr(key.find('"') + 1), kQuotedBytes);
  return Json::object({{"key", parse_json(key).value_or(Json(damaged))},
                       {std::string(kConversionError), error.text}});
}

}  // namespace

Json::Array ReportSplitter::split(std::string_view text, bool is_last) {
  for (const char c : text) take(c);
  if (is_last && layout_ == Layout::kArray)
    items_.push_back(unreadable_item({}, {Code::kRejected, "the array is not closed"}));
  if (is_last && (depth_ > 0 || layout_ == Layout::kArray)) reread_as_lines();
  if (is_last) end_item();
  return std::exchange(items_, {});
}

void ReportSplitter::take(char c) {
  if (item_.empty() && std::string_view(" \t\r\n").contains(c)) return;
  if (layout_ == Layout::kUnknown) {
    if (c == '[' && (item_.empty() || item_ == "\xEF\xBB\xBF")) {  // a byte order mark
      item_.clear();
      layout_ = Layout::kArray;
      return;
    }
    if (c == '\n' && (in_string_ || item_.size() >= kSingleOfferBytes)) reread_as_lines();
  }
  const bool is_outside = depth_ == 0 && !in_string_;
  if (is_outside && c == (layout_ == Layout::kArray ? ']' : '\n')) {
    layout_ = Layout::kLines;
    return end_item();
  }
  if (layout_ == Layout::kLines && c == '\n') return end_item();
  if (layout_ == Layout::kArray && is_outside && c == ',') return end_item();
  if (item_.size() < kReportTextBytes) item_ += c;
  if (std::exchange(escaped_, false)) return;
  escaped_ = in_string_ && c == '\\';
  if (c == '"') in_string_ = !in_string_;
  if (!in_string_ && (c == '{' || c == '[')) ++depth_;
  if (!in_string_ && (c == '}' || c == ']') && depth_ > 0) --depth_;
}

void ReportSplitter::end_item() {
  depth_ = 0;
  in_string_ = escaped_ = false;
  if (item_.empty()) return;
  Result<Json> item = item_.size() < kReportTextBytes ? parse_json(item_)
                                                      : failed(Code::kRejected, "it is too large");
  items_.push_back(item ? *std::move(item) : unreadable_item(item_, item.error()));
  item_.clear();
}

// What began like a document of several lines was a line that is cut short.
void ReportSplitter::reread_as_lines() {
  layout_ = Layout::kLines;
  for (const char c : std::exchange(item_, {})) take(c);
}

OfferCommand parse_report_item(Json item, std::size_t number, const AgentId& agent) {
  const Json* const named = item.find("key");
  const std::string key = named != nullptr && named->text() != nullptr ? *named->text() : "";
  Result<OfferCommand> offer = parse_reported_offer(std::move(item), agent);
  if (offer) return *std::move(offer);
  const std::string subject =
      key.empty() ? "" : fmt::format(" for '{}'", printable(key, kQuotedBytes));
  return {{}, Key(key), {},
          {}, {},       fmt::format("offer {}{}: {}", number, subject, offer.error().text)};
}

Result<std::vector<OfferCommand>> parse_report(Json::Array items, const AgentId& agent) {
  std::vector<OfferCommand> offers;
  for (Json& item : items)
    offers.push_back(parse_report_item(std::move(item), offers.size() + 1, agent));
  const auto lacks_key = [](const OfferCommand& one) {
    return one.key.empty() && !one.invalid.empty();
  };
  if (!offers.empty() && std::ranges::all_of(offers, lacks_key))
    return failed(Code::kRejected, offers.front().invalid);
  return offers;
}

}  // namespace waggle::cli
