#include "agent/rounds/round_responder.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "protocol/shape.h"

namespace waggle::agent_core {
namespace {

Status check_answer(const std::map<Key, Offer>& offers, const SessionLink& link) {
  std::size_t bytes = 0;
  for (const auto& [key, offer] : offers) {
    if (Status valid = check_offer(key, offer.value, offer.hints); !valid) return valid;
    if (offer.hints != OfferHints{} && !link.supports(kFeatureOfferHints))
      return failed(Code::kUnsupported,
                    "the coordinator is too old for offers with crdt, timestamp or vector_clock");
    bytes += offer.bytes();
  }
  if (offers.size() <= limits::kOffersPerAgent && bytes <= limits::kOfferBytes) return {};
  return failed(Code::kRejected,
                fmt::format("{} offers of {} bytes exceed the limit of {} offers and {} bytes; "
                            "sync fewer keys per round",
                            offers.size(), bytes, limits::kOffersPerAgent, limits::kOfferBytes));
}

bool asks_for(const StateRequest& request, const Key& key) {
  if (request.all) return matches_any(request.patterns, key);
  return std::ranges::find(request.keys, key, &AskedKey::key) != request.keys.end();
}

}  // namespace

void RoundResponder::offer(const OfferCommand& command) {
  if (Status changed = change_offer(command); !changed)
    return step_.fail(command.request, std::move(changed.error()));
  step_.deliver(WriteQueued{command.request, {}, {}});
}

Status RoundResponder::change_offer(const OfferCommand& command) {
  if (link_.ended()) return failed(Code::kUnavailable, "the agent has left the swarm");
  if (step_.options().role != Role::kMember)
    return failed(Code::kDenied, "only a member can offer a value");
  if (Status valid = check_key(command.key.value()); !valid) return valid;
  const auto previous = offers_.find(command.key);
  if (!command.value) {
    if (previous != offers_.end()) withdraw(previous);
    return {};
  }
  if (Status valid = check_offer(command.key, *command.value, command.hints); !valid) return valid;
  if (offers_.size() >= limits::kOffersPerAgent && previous == offers_.end())
    return failed(Code::kOverloaded, "too many offers are pending; withdraw some");
  Offer offer = make_offer(command);
  const std::size_t bytes =
      offer_bytes_ - (previous == offers_.end() ? 0 : previous->second.bytes()) + offer.bytes();
  if (bytes > limits::kOfferBytes)
    return failed(Code::kOverloaded,
                  fmt::format("pending offers would total {} bytes; the limit is {}; run a round "
                              "or withdraw some",
                              bytes, limits::kOfferBytes));
  offer_bytes_ = bytes;
  offers_[command.key] = std::move(offer);
  return {};
}

Offer RoundResponder::make_offer(const OfferCommand& command) {
  const RecordPtr held = follower_.replica().find(command.key);
  return {*command.value, held ? held->version : Revision{}, step_.timestamp(), command.hints};
}

void RoundResponder::withdraw(std::map<Key, Offer>::iterator offer) {
  offer_bytes_ -= offer->second.bytes();
  offers_.erase(offer);
}

void RoundResponder::on_clock_reset() {
  for (auto& [key, offer] : offers_) offer.hlc = step_.timestamp();
}

void RoundResponder::handle(const StateRequest& request) {
  const AgentOptions& options = step_.options();
  if (!link_.welcomed() || request.swarm != options.swarm ||
      request.start != link_.welcome().start || request.epoch != link_.epoch() ||
      options.role != Role::kMember)
    return step_.count("ignored_state_request");
  if (!options.asks_application) return respond(request, {});
  if (const AskedRound* known = find_round(request.round)) {
    if (known->reply) respond(request, *known->reply);
    return;
  }
  if (asked_.size() == limits::kOpenRounds) asked_.pop_front();
  asked_.push_back({request, std::nullopt});
  if (request.hlc == Hlc{}) asked_.back().request.hlc = step_.timestamp();  // older coordinator
  StateRequested requested{request.round, request.patterns, request.remaining_millis};
  for (const AskedKey& asked : request.keys) requested.keys.push_back(asked.key);
  if (requested.keys.empty()) requested.keys.emplace_back("*");
  step_.deliver(std::move(requested));
}

RoundResponder::AskedRound* RoundResponder::find_round(RoundId round) {
  for (AskedRound& asked : asked_)
    if (asked.request.round == round) return &asked;
  return nullptr;
}

void RoundResponder::reply(const StateReplyCommand& command) {
  AskedRound* const asked = find_round(command.round);
  if (asked == nullptr || asked->reply) return;
  if (!command.offers)
    return step_.deliver(Alarm{"the state-request handler failed: " + command.offers.error().text});
  asked->reply.emplace();
  for (const OfferCommand& one : *command.offers) {
    if (!one.value || !asks_for(asked->request, one.key)) continue;
    Offer& offer = (*asked->reply)[one.key] = make_offer(one);
    offer.hlc = asked->request.hlc;
    offer.based_on = std::min(offer.based_on, asked->request.head);
  }
  handle(asked->request);
}

void RoundResponder::respond(const StateRequest& request, std::map<Key, Offer> offers) {
  // The application's reply takes precedence over an offer made in advance.
  for (const auto& [key, offer] : offers_)
    if (asks_for(request, key)) offers.try_emplace(key, offer);
  // Sending only a part would let the round report success. Silence makes it report this agent.
  if (const Status fits = check_answer(offers, link_); !fits)
    return step_.deliver(Alarm{"could not answer a sync round: " + fits.error().text});

  // Pending writes go first on the same connection, so that the round sees them as commits.
  submitter_.submit();

  StateResponse response;
  response.session = link_.session();
  response.round = request.round;
  response.rest = request.all ? follower_.compare_all(request) : AnswerKind::kSame;
  bool differs = response.rest == AnswerKind::kDiffers;
  if (request.all) {
    for (auto& [key, offer] : offers)
      response.answers.push_back({key, AnswerKind::kOffer, std::move(offer)});
  } else {
    for (const AskedKey& asked : request.keys) {
      Answer answer{asked.key, follower_.compare(request, asked), {}};
      differs = differs || answer.kind == AnswerKind::kDiffers;
      if (const auto offered = offers.find(asked.key); offered != offers.end()) {
        answer.kind = AnswerKind::kOffer;
        answer.offer = offered->second;
      }
      if (answer.kind != response.rest) response.answers.push_back(std::move(answer));
    }
  }
  step_.count("rounds_answered");
  link_.send(make_message(std::move(response)));
  link_.note_head(request.head);
  if (differs) return follower_.repair();
  follower_.catch_up_to(request.head);
}

void RoundResponder::handle(const OfferResult& result) {
  AskedRound* const asked = find_round(result.round);
  for (const OfferOutcome& outcome : result.outcomes) {
    const auto offered = offers_.find(outcome.key);
    const bool pending = offered != offers_.end() && offered->second.hlc == outcome.hlc;
    const bool replied = asked != nullptr && asked->reply && asked->reply->contains(outcome.key) &&
                         asked->settled.insert(outcome.key).second;
    // An offer that was replaced since waits for the next round.
    if (!pending && !replied) continue;
    if (offered != offers_.end() && offered->second.hlc <= outcome.hlc) withdraw(offered);
    step_.deliver(OfferSettled{outcome.key, result.round, outcome.took, outcome.version,
                               outcome.reason, outcome.text});
  }
}

}  // namespace waggle::agent_core
