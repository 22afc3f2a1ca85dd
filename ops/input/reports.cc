#include "ops/input/reports.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/operation.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kQuotedBytes = 256;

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

}  // namespace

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
