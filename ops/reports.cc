#include "ops/reports.h"

#include <utility>

#include <fmt/format.h>

#include "ops/operation.h"

namespace waggle::cli {
namespace {

Result<OfferCommand> parse_reported_offer(Json offer, const AgentId& agent) {
  if (const Json* op = offer.find("op"); op != nullptr && *op != Json("offer"))
    return failed(Code::kRejected, "only offers are allowed");
  offer.erase("op");
  offer.erase("id");
  Result<Request> request = make_request(*find_operation("offer"), std::move(offer), agent);
  if (!request) return std::unexpected(request.error());
  return get_as<OfferCommand>(*std::move(request->command));
}

}  // namespace

Result<std::vector<OfferCommand>> parse_report(std::vector<Result<Json>> items,
                                               const AgentId& agent) {
  std::vector<OfferCommand> offers;
  bool any_valid = items.empty();
  for (Result<Json>& item : items) {
    const Json* const key = item ? item->find("key") : nullptr;
    OfferCommand& added = offers.emplace_back();
    if (key != nullptr && key->text() != nullptr) added.key = Key(*key->text());
    Result<OfferCommand> offer =
        item ? parse_reported_offer(*std::move(item), agent) : std::unexpected(item.error());
    any_valid = any_valid || offer.has_value();
    if (offer)
      added = *std::move(offer);
    else
      added.invalid = fmt::format("offer {}: {}", offers.size(), offer.error().text);
  }
  if (!any_valid) return failed(Code::kRejected, offers.front().invalid);
  return offers;
}

}  // namespace waggle::cli
