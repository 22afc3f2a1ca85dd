// Turns an agent's deliveries into the replies and events of an AgentExecutor.

#include <utility>

#include "ops/agent_events.h"
#include "ops/agent_executor.h"
#include "ops/delivery_parameters.h"
#include "ops/op_words.h"

namespace waggle::cli {
namespace {

ObservedPtr observed_read(const Arguments& arguments, const ReadDone& done) {
  auto observed = std::make_shared<Observed>();
  observed->counted = true;
  for (const Change& change : done.changes) observed->add_read(change, done.at);
  if (!arguments.has("key") && !arguments.has("keys"))
    observed->listing = {arguments.text("glob"), Key(arguments.text("after")),
                         done.more ? std::optional(done.changes.back().key) : std::nullopt,
                         done.at};
  return observed;
}

}  // namespace

void AgentExecutor::on(const WriteQueued& queued) {
  const OpenRequest* const request = open_.find(queued.request);
  if (request == nullptr) return;
  if (request->is_offer) {
    const Key key(request->arguments.text("key"));
    take_offer_id(key);
    if (!request->withdraws)
      offer_id_bytes_ += json_bytes(offer_ids_.emplace(key, request->id).first->second);
    return reply(queued.request,
                 {event_json(request->operation->event, request->id).set("key", key.value())});
  }
  Json event = event_json("queued", request->id);
  event.add_all(request->arguments.json());
  event.set("incarnation", to_hex(queued.incarnation.value())).set("seq", queued.seq.value());
  reply(queued.request, {.body = std::move(event), .last = false});
}

void AgentExecutor::on(const CommandFailed& failure) {
  if (auto call = call_results_.extract(failure.request))
    return finish_call(failure.request, std::move(call.mapped()));
  if (open_.contains(failure.request))
    reply(failure.request, error_reply(failure.error, id_of(failure.request)));
}

void AgentExecutor::on(const WriteSettled& settled) {
  if (!settled.request) scheduler_.on_recovered_write_settled();
  OpenRequest* const request = open_.find(settled.request);
  const bool mismatch = request != nullptr && settled.outcome.reason == Reason::kTypeMismatch;
  if (mismatch && request->as_call && !closing_) return retry_as_call(settled.request);
  WriteSettled shown = settled;
  // An agent may write offline, so unlike a client it cannot look up the key's type.
  if (mismatch && !types_of(request->operation->name).empty())
    shown.outcome.text += R"( (counter, set and flag operations take the type in "type"))";
  Json event = settled_json(id_of(settled.request), shown);
  std::shared_ptr<Observed> observed;
  if (request != nullptr && request->operation->add_outcome != nullptr)
    request->operation->add_outcome(event, request->arguments, shown.outcome);
  if (request != nullptr && !request->writes.empty()) {
    observed = std::make_shared<Observed>();
    observed->add_written(std::move(request->writes), settled.outcome, settled.seq);
  }
  reply(settled.request,
        {std::move(event), shown.outcome.code, shown.outcome.text, true, observed});
}

void AgentExecutor::on(const EphemeralSettled& settled) {
  reply(settled.request,
        {ephemeral_settled_json(id_of(settled.request), settled), settled.code, settled.text});
}

void AgentExecutor::on(const EphemeralChanged& changed) {
  if (watching_) emit(ephemeral_json(changed));
}

void AgentExecutor::on(const ReadDone& done) {
  const OpenRequest* const request = open_.find(done.request);
  if (request == nullptr) return;
  const Arguments& arguments = request->arguments;
  reply(done.request,
        {.body = read_json(request->id, arguments, done),
         .observed = callbacks_.hands_over_changes ? nullptr : observed_read(arguments, done)});
}

void AgentExecutor::on(const StateChanged& changed) {
  if (!watching_ || (changed.changes.empty() && !changed.cleared)) return;
  const bool backlogged = callbacks_.is_backlogged && callbacks_.is_backlogged();
  if (callbacks_.hands_over_changes && !backlogged) note_received(received(changed));
  emit(backlogged ? lagged_json(changed.from, changed.to) : changed_json(changed));
}

void AgentExecutor::on(const CaughtUp& caught_up) {
  mark_caught_up();
  if (auto call = call_results_.extract(caught_up.request))
    return finish_call(caught_up.request, std::move(call.mapped()));
  // The call has been answered without waiting for this.
  if (caught_up.request && !open_.contains(caught_up.request)) return;
  reply(caught_up.request, {caught_up_json(id_of(caught_up.request), caught_up)});
}

void AgentExecutor::on(const LinkChanged& link) {
  link_ = link.link;
  if (link.current) mark_caught_up();
  if (link_ == Link::kLost) mark_offline(link.text);
  if (link_ == Link::kAttached) {
    if (offline_reason_) notice("connected to " + options_.coordinator);
    offline_reason_.reset();
    scheduler_.set_offline(std::nullopt);
    if (link.code != Code::kCommitted) notice(link.text);
  }
  if (link_ == Link::kEnded) {
    if (closing_) return;
    failure_ = Error{link.code, link.text};
  }
  emit(link_json(link));
}

void AgentExecutor::on(const OfferSettled& settled) {
  emit(offer_settled_json(take_offer_id(settled.key), settled));
}

// A remote client sends a key's calls one by one, so its handler's calls may wait behind held ones.
void AgentExecutor::on(const StateRequested& request) {
  handlers_->begin(request);
  if (hosted_ && runtime_) scheduler_.release_rounds_before(runtime_->next_request());
}

void AgentExecutor::on(const SyncDone& done) {
  if (open_.contains(done.request))
    reply(done.request, round_reply(event_json("synced", id_of(done.request)), done.report));
}

void AgentExecutor::on(const AwaitDone& done) {
  const OpenRequest* const request = open_.find(done.request);
  if (request == nullptr) return;
  reply(done.request,
        request->operation->await_reply(event_json(request->operation->event, request->id),
                                        request->arguments, *done.result));
}

void AgentExecutor::on(const ClaimDone& done) {
  reply(done.request, {claim_json(id_of(done.request), done), done.result.code, done.result.text});
}

void AgentExecutor::on(const ClaimWaits& waits) {
  scheduler_.finish(waits.request);
  reply(waits.request, {.body = claim_waits_json(id_of(waits.request), waits), .last = false});
}

void AgentExecutor::on(const ClaimGained& gained) {
  emit(claim_gained_json(gained));
}

void AgentExecutor::on(const ClaimLost& lost) {
  emit(claim_lost_json(lost));
}

void AgentExecutor::on(const WriteOverruled& overruled) {
  emit(overruled_json(overruled));
}

void AgentExecutor::on(const WritesLost& lost) {
  notice(lost.text);
  emit(lost_json(lost));
}

void AgentExecutor::on(const DigestMismatch& mismatch) {
  Json event = event_json("digest_mismatch", {});
  event.set("revision", mismatch.revision.value());
  emit(event.set("text", "the replica differs from the coordinator's state; downloading it again"));
}

void AgentExecutor::on(const SubscriptionsListed& listed) {
  Json::Array all;
  for (const auto& [subscription, cursor] : listed.subscriptions) {
    Json& one = all.emplace_back();
    one.set("name", subscription.name);
    one.set("patterns", Json::Array(subscription.patterns.begin(), subscription.patterns.end()));
    add_delivery_options(one, subscription.options);
    one.set("cursor", cursor ? Json(to_text(*cursor)) : Json());
  }
  Json event = event_json("subscriptions", id_of(listed.request));
  reply(listed.request, {event.set("subscriptions", std::move(all))});
}

void AgentExecutor::on(const SubscriptionExpired& expired) {
  emit(event_json("subscription_expired", {}).set("name", expired.name));
}

void AgentExecutor::on(const StatusDone& status) {
  if (open_.contains(status.request))
    reply(status.request, {status_json(id_of(status.request), status)});
}

}  // namespace waggle::cli
