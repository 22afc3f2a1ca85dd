#include "bindings/cpp/agent/offers.h"

#include <utility>

#include "base/json/json_document.h"
#include "bindings/cpp/conversion/application_code.h"
#include "bindings/cpp/conversion/convert.h"

namespace waggle {

Result<OfferCommand> to_command(const StateOffer& offer) {
  Result<std::string> bytes = offer.value;
  if (offer.content == ContentKind::kJson) bytes = canonical_json(offer.key, offer.value);
  if (!bytes) return std::unexpected(bytes.error());
  OfferHints hints{.clock = offer.vector_clock, .total = static_cast<TotalKind>(offer.total)};
  if (offer.crdt) hints.crdt = static_cast<ValueType>(*offer.crdt);
  if (offer.timestamp) {
    const Result<Hlc> observed =
        observed_at(offer.timestamp->time_since_epoch() / std::chrono::microseconds(1));
    if (!observed) return std::unexpected(observed.error());
    hints.timestamp = *observed;
  }
  return OfferCommand{{},
                      Key(offer.key),
                      Register{static_cast<ContentType>(offer.content), *std::move(bytes)},
                      with_implied_type(std::move(hints)),
                      offer.base ? std::optional(Revision(*offer.base)) : std::nullopt};
}

StateHandler to_handler(decltype(AgentEvents::on_state_request) callback) {
  if (!callback) return {};
  return
      [answer = std::move(callback)](const StateRequested& requested,
                                     const std::stop_token&) -> Result<std::vector<OfferCommand>> {
        RoundRequest request{
            requested.round.value(), {}, std::chrono::milliseconds(requested.remaining_millis)};
        for (const Key& key : requested.keys) request.keys.push_back(key.value());
        const auto offers = call_application([&] { return answer(request); });
        if (!offers) return failed(Code::kInternal, offers.error().text);
        std::vector<OfferCommand> commands;
        for (const StateOffer& offer : *offers) {
          Result<OfferCommand> command = to_command(offer);
          if (command)
            commands.push_back(*std::move(command));
          else
            commands.push_back({{},
                                Key(offer.key),
                                {},
                                {},
                                {},
                                "offer for '" + offer.key + "': " + command.error().text});
        }
        return commands;
      };
}

std::vector<RejectedOffer> to_rejected(const std::vector<UnusedOffer>& unused) {
  std::vector<RejectedOffer> rejected;
  for (const UnusedOffer& offer : unused)
    rejected.push_back({offer.agent.value(), std::string(offer.reason_name()), offer.text});
  return rejected;
}

std::optional<StateItem> to_preview(const Key& key, std::optional<Value> value) {
  if (!value) return std::nullopt;
  Record record;
  record.value = std::move(value);
  return to_item(key, &record);
}

}  // namespace waggle
