// A SwarmAgent's offers and sync rounds.

#include <utility>

#include "bindings/cpp/agent/offers.h"
#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "protocol/calls/rounds.h"

namespace waggle {

Expected<void> SwarmAgent::offer(std::string_view key, std::string_view text) {
  OfferCommand offer;
  offer.key = Key(key);
  offer.value = Register{ContentType::kText, std::string(text)};
  return parts_->tell(std::move(offer), "offer()");
}

Expected<void> SwarmAgent::offer(const StateOffer& offer) {
  Result<OfferCommand> command = to_command(offer);
  if (!command) return failure_of(command);
  return parts_->tell(*std::move(command), "offer()");
}

Expected<void> SwarmAgent::withdraw(std::string_view key) {
  OfferCommand offer;
  offer.key = Key(key);
  return parts_->tell(std::move(offer), "withdraw()");
}

Expected<SyncResult> SwarmAgent::Parts::synchronize(SyncCommand command, std::string_view what) {
  const Expected<Delivery> answer = ask(std::move(command), what);
  if (!answer) return std::unexpected(answer.error());
  return checked(to_result(get_as<SyncDone>(*answer).report));
}

// NOLINTBEGIN(performance-unnecessary-value-param): the signatures are public
Expected<SyncResult> SwarmAgent::synchronize(const std::vector<std::string>& keys,
                                             SyncOptions options) {
  auto command = round_with<SyncCommand>(options);
  command.keys = to_keys(keys);
  return parts_->synchronize(std::move(command), "synchronize()");
}

Expected<SyncResult> SwarmAgent::synchronize_all(SyncOptions options) {
  auto command = round_with<SyncCommand>(options);
  command.all = true;
  return parts_->synchronize(std::move(command), "synchronize_all()");
}

// NOLINTEND(performance-unnecessary-value-param)

}  // namespace waggle
