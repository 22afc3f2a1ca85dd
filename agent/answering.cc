// Offers and rounds.

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/agent.h"
#include "protocol/shape.h"

namespace waggle {
namespace {

constexpr std::int64_t kSyncResendMillis = 1'000;
// A round over very many keys is settled behind its end.
constexpr std::int64_t kSyncGraceMillis = 15'000;
constexpr std::int64_t kFindMillis = 10'000;         // without a time of its own, for a coordinator
constexpr std::int64_t kSyncDefaultMillis = 63'000;  // a policy may give its keys more than 10 s

Status check_answer(const std::map<Key, Offer>& offers, std::uint64_t coordinator_features) {
  std::size_t bytes = 0;
  for (const auto& [key, offer] : offers) {
    if (Status valid = check_offer(key, offer.value, offer.hints); !valid) return valid;
    if (offer.hints != OfferHints{} && (coordinator_features & kFeatureOfferHints) == 0)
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

void Agent::offer(const OfferCommand& command) {
  const auto refuse = [&](Code code, std::string text) {
    tell(CommandFailed{command.request, {code, std::move(text)}});
  };
  if (link_ == Link::kEnded) return refuse(Code::kUnavailable, "the agent has left the swarm");
  if (options_.role != Role::kMember)
    return refuse(Code::kDenied, "only a member can offer a value");
  if (const Status shape = check_key(command.key.value()); !shape)
    return refuse(shape.error().code, shape.error().text);
  if (command.value) {
    if (const Status shape = check_offer(command.key, *command.value, command.hints); !shape)
      return refuse(shape.error().code, shape.error().text);
    if (offers_.size() >= limits::kOffersPerAgent && !offers_.contains(command.key))
      return refuse(Code::kOverloaded, "too many offers are pending; withdraw some");
    const auto standing = offers_.find(command.key);
    const std::size_t others =
        offer_bytes_ - (standing == offers_.end() ? 0 : standing->second.bytes());
    Offer offer = make_offer(command);
    if (others + offer.bytes() > limits::kOfferBytes)
      return refuse(Code::kOverloaded,
                    fmt::format("pending offers would total {} bytes; the limit is {}; run a round "
                                "or withdraw some",
                                others + offer.bytes(), limits::kOfferBytes));
    offer_bytes_ = others + offer.bytes();
    offers_[command.key] = std::move(offer);
  } else if (const auto standing = offers_.find(command.key); standing != offers_.end()) {
    withdraw(standing);
  }
  tell(WriteQueued{command.request, {}, {}});
}

Offer Agent::make_offer(const OfferCommand& command) {
  const RecordPtr held = replica_.find(command.key);
  return {*command.value, held ? held->version : Revision{}, hlc_.tick(wall()), command.hints};
}

void Agent::withdraw(std::map<Key, Offer>::iterator offer) {
  offer_bytes_ -= offer->second.bytes();
  offers_.erase(offer);
}

AnswerKind Agent::compare(const StateRequest& request, const AskedKey& asked) {
  const RecordPtr held = replica_.find(asked.key);
  if (partial_) {
    // It abstains on keys that it does not hold. Its subscriptions' digests detect damage.
    if (!check_held(asked.key)) return AnswerKind::kBehind;
    if (!held) return asked.version ? AnswerKind::kBehind : AnswerKind::kAbsent;
    return held->version == asked.version && held->content == asked.content ? AnswerKind::kSame
                                                                            : AnswerKind::kBehind;
  }
  if (held && held->version == asked.version)
    return held->content == asked.content ? AnswerKind::kSame : AnswerKind::kDiffers;
  // At the very revision of the request the two must be equal.
  const bool same_revision = replica_.cursor().revision == request.head;
  if (!held && !asked.version) return AnswerKind::kAbsent;
  return same_revision ? AnswerKind::kDiffers : AnswerKind::kBehind;
}

void Agent::on_state_request(const StateRequest& request) {
  if (!welcomed() || request.swarm != options_.swarm || request.start != start_ ||
      request.epoch != epoch_ || options_.role != Role::kMember) {
    count("ignored_state_request");
    return;
  }
  if (!options_.asks_application) return respond(request, {});
  if (const AskedRound* known = asked_round(request.round)) {
    if (known->reply) respond(request, *known->reply);
    return;
  }
  if (asked_rounds_.size() == limits::kOpenRounds) asked_rounds_.pop_front();
  asked_rounds_.push_back({request, std::nullopt});
  if (request.hlc == Hlc{})
    asked_rounds_.back().request.hlc = hlc_.tick(wall());  // older coordinator
  StateRequested requested{request.round, request.patterns, request.remaining_millis};
  for (const AskedKey& asked : request.keys) requested.keys.push_back(asked.key);
  if (requested.keys.empty()) requested.keys.emplace_back("*");
  tell(std::move(requested));
}

Agent::AskedRound* Agent::asked_round(RoundId round) {
  for (AskedRound& asked : asked_rounds_)
    if (asked.request.round == round) return &asked;
  return nullptr;
}

void Agent::reply(const StateReplyCommand& command) {
  AskedRound* const asked = asked_round(command.round);
  if (asked == nullptr || asked->reply) return;
  if (!command.offers)
    return tell(Alarm{"the state-request handler failed: " + command.offers.error().text});
  asked->reply.emplace();
  for (const OfferCommand& one : *command.offers) {
    if (!one.value || !asks_for(asked->request, one.key)) continue;
    Offer& offer = (*asked->reply)[one.key] = make_offer(one);
    offer.hlc = asked->request.hlc;
    offer.based_on = std::min(offer.based_on, asked->request.head);
  }
  on_state_request(asked->request);
}

void Agent::respond(const StateRequest& request, std::map<Key, Offer> offers) {
  // The application's reply takes precedence over an offer made in advance.
  for (const auto& [key, offer] : offers_)
    if (asks_for(request, key)) offers.try_emplace(key, offer);
  // Sending only a part would let the round report success. Silence makes it report this agent.
  if (const Status fits = check_answer(offers, coordinator_features_); !fits)
    return tell(Alarm{"could not answer a sync round: " + fits.error().text});

  // Own writes go first on the same connection: they are commits, never answers.
  submit();

  StateResponse response;
  response.session = session_;
  response.round = request.round;
  const bool synced = replica_.cursor().epoch == epoch_ && !pull_ && held_scope_ == 0;
  bool differs = false;
  if (request.all) {
    response.rest = AnswerKind::kBehind;
    if (synced && !partial_ && replica_.cursor().revision == request.head) {
      const bool known = holds_all() && !private_keys_;
      response.rest =
          !known || replica_.digest() == request.digest ? AnswerKind::kSame : AnswerKind::kDiffers;
      differs = response.rest == AnswerKind::kDiffers;
    }
    for (auto& [key, offer] : offers)
      response.answers.push_back({key, AnswerKind::kOffer, std::move(offer)});
  } else {
    response.rest = AnswerKind::kSame;
    for (const AskedKey& asked : request.keys) {
      Answer answer{asked.key, AnswerKind::kBehind, {}};
      if (synced) answer.kind = compare(request, asked);
      differs = differs || answer.kind == AnswerKind::kDiffers;
      const auto offered = offers.find(asked.key);
      if (offered != offers.end()) {
        answer.kind = AnswerKind::kOffer;
        answer.offer = offered->second;
      }
      if (answer.kind != response.rest) response.answers.push_back(std::move(answer));
    }
  }
  count("rounds_answered");
  up(make_message(std::move(response)));
  head_ = std::max(head_, request.head);
  if (differs) {
    // Same revision, other content: this replica is damaged.
    count("digest_mismatches");
    tell(DigestMismatch{replica_.cursor().revision});
    if (attached_ && !pull_) begin_pull(true);
  } else if (attached_ && request.head > replica_.cursor().revision) {
    want_pull();
  }
}

void Agent::on_offer_result(const OfferResult& result) {
  AskedRound* const asked = asked_round(result.round);
  for (const OfferOutcome& outcome : result.outcomes) {
    const auto offered = offers_.find(outcome.key);
    const bool pending = offered != offers_.end() && offered->second.hlc == outcome.hlc;
    const bool replied = asked != nullptr && asked->reply && asked->reply->contains(outcome.key) &&
                         asked->settled.insert(outcome.key).second;
    // An offer that was replaced since waits for the next round.
    if (!pending && !replied) continue;
    if (offered != offers_.end() && offered->second.hlc <= outcome.hlc) withdraw(offered);
    tell(OfferSettled{outcome.key, result.round, outcome.took, outcome.version, outcome.reason,
                      outcome.text});
  }
}

void Agent::sync(const SyncCommand& command) {
  if (link_ == Link::kEnded) {
    tell(CommandFailed{command.request, {Code::kUnavailable, "the agent has left the swarm"}});
    return;
  }
  Status shape;
  if (syncings_.size() >= limits::kWaitingRequests)
    shape = failed(Code::kOverloaded, "too many sync rounds are pending");
  if (command.keys.size() > limits::kRoundKeys)
    shape =
        failed(Code::kRejected,
               fmt::format("{} keys were named, but a round takes at most {}; use a glob or `all`",
                           command.keys.size(), limits::kRoundKeys));
  if (command.keys.empty() && !command.all)
    shape = failed(Code::kRejected, "no key was named; give `keys` or `all`");
  if (!command.keys.empty() && command.all)
    shape = failed(Code::kRejected, "give either keys or `all`, not both");
  for (const Key& key : command.keys)
    if (shape) shape = check_key(key.value());
  if (!shape) {
    tell(CommandFailed{command.request, shape.error()});
    return;
  }
  const std::int64_t time = command.timeout_millis > 0 ? command.timeout_millis : kFindMillis;
  syncings_.push_back({command, in(time), Instant::never()});
  send_sync(syncings_.back());
}

void Agent::send_sync(Syncing& syncing) {
  syncing.resend_at = in(jittered(kSyncResendMillis));
  if (!attached_) return;
  if (!std::exchange(syncing.sent, true)) {
    if (syncing.command.timeout_millis <= 0) syncing.deadline = in(kSyncDefaultMillis);
    syncing.deadline = syncing.deadline + Millis{kSyncGraceMillis};
  }
  SyncRequest request;
  request.session = session_;
  request.request = syncing.command.request;
  request.keys = syncing.command.keys;
  request.all = syncing.command.all;
  request.timeout_millis = syncing.command.timeout_millis;
  request.priority_given = syncing.command.priority_given;
  request.priority = syncing.command.priority;
  request.area = syncing.command.area;
  request.dry_run = syncing.command.dry_run;
  up(make_message(std::move(request)));
}

void Agent::on_sync_report(const SyncReport& report) {
  const auto syncing = std::find_if(syncings_.begin(), syncings_.end(), [&](const Syncing& s) {
    return s.command.request == report.request;
  });
  if (syncing == syncings_.end()) return;
  syncings_.erase(syncing);
  tell(SyncDone{report.request, report});
}

}  // namespace waggle
