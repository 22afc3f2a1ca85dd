// Turns an agent's deliveries into the replies and events of an AgentExecutor.

#include <algorithm>
#include <utility>

#include "ops/agent_events.h"
#include "ops/agent_executor.h"
#include "ops/delivery_parameters.h"
#include "ops/queries/records.h"
#include "ops/record_json.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/writes.h"
#include "protocol/claim_end.h"

namespace waggle::cli {
namespace {

Json changes_json(const std::vector<Change>& changes) {
  Json::Array all;
  for (const Change& change : changes) all.push_back(change_json(change));
  return all;
}

ObservedPtr observed_read(const Arguments& arguments, const ReadDone& done) {
  if (arguments.flag("keys_only")) return nullptr;
  auto observed = std::make_shared<Observed>();
  observed->counted = true;
  for (const Change& change : done.changes) observed->add_read(change, done.at);
  if (!arguments.has("key") && !arguments.has("keys"))
    observed->listing = {requested_scan(arguments),
                         done.more ? std::optional(done.changes.back().key) : std::nullopt,
                         done.at};
  return observed;
}

// Null while no state was ever held.
Json cursor_json(const Cursor& cursor) {
  return cursor.epoch ? Json(to_text(cursor)) : Json();
}

Json changed_json(const StateChanged& changed) {
  Json out = event_json("change", {});
  out.set("from", cursor_json(changed.from)).set("to", to_text(changed.to));
  if (changed.resume.epoch && changed.resume != changed.to)
    out.set("resume", to_text(changed.resume));
  out.set("source", source_word(changed.source));
  if (changed.round) out.set("round", to_hex(changed.round.value()));
  if (changed.cleared) out.set("cleared", true);
  return out.set("changes", changes_json(changed.changes));
}

Json settled_json(const Json& id, const WriteSettled& settled) {
  Json out = event_json("settled", id);
  if (!settled.request) out.set("earlier", true);  // written by an earlier process
  out.set("incarnation", to_hex(settled.incarnation.value())).set("seq", settled.seq.value());
  add_outcome(out, settled.outcome);
  if (settled.outcome.code == Code::kCommitted &&
      (settled.takes_in_unseen || !settled.outcome.key.empty()))
    out.set("merged", true);
  if (settled.outcome.returned && !settled.returned_key.empty())
    out.set("returned_key", settled.returned_key.value());
  return out;
}

Json read_json(const Json& id, const Arguments& arguments, const ReadDone& done) {
  const bool single = arguments.has("key");
  Json out = event_json(single ? "value" : "values", id);
  out.set("at", cursor_json(done.at)).set("pending", done.pending);
  if (single && !done.changes.empty())
    return out.add_all(record_json(done.changes.front(), arguments.texts("field")));
  Json records{Json::Array{}};
  const bool keys_only = arguments.flag("keys_only");
  for (const Change& change : done.changes)
    records.push(keys_only ? key_json(change.key) : record_json(change));
  if (!arguments.has("keys")) out.set("more", done.more);
  return out.set("records", std::move(records));
}

Json claim_json(const Json& id, const ClaimDone& done) {
  static constexpr std::string_view kNames[] = {"claimed", "claim_renewed", "claim_released",
                                                "claim_handed_over"};
  Json out = event_json(kNames[static_cast<std::size_t>(done.verb)], id);
  add_claim_result(out, done.result);
  if (done.verb != ClaimVerb::kTake || done.result.code != Code::kCommitted) return out;
  out.set("granted", !done.repeated);
  if (done.repeated)
    out.set("text",
            "an earlier call through this agent already holds this claim; if that call was not "
            "yours, do not proceed. Callers that share an agent should each pass their own "
            "\"caller\".");
  return out;
}

}  // namespace

void AgentExecutor::on(const WriteQueued& queued) {
  OpenRequest* const request = open_.find(queued.request);
  if (request == nullptr) return;
  // Finished work is worth waiting for as long as its claim can last.
  if (queued.claim_millis > 0)
    request->deadline =
        std::max(request->deadline, Clock::now() + std::chrono::milliseconds(queued.claim_millis));
  if (request->is_offer) {
    const Key key(request->arguments.text("key"));
    take_offer_id(key);
    if (!request->withdraws)
      offer_id_bytes_ += json_bytes(offer_ids_.emplace(key, request->id).first->second);
    return reply(queued.request,
                 {event_json(request->operation->event, request->id).set("key", key.value())});
  }
  if (request->filter) return reply(queued.request, {.body = {}, .last = false});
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
  Reply answer{{}, settled.outcome.code, settled.outcome.text};
  if (request != nullptr && request->filter && request->filter(settled))
    return reply(settled.request, answer);
  WriteSettled shown = settled;
  // An agent may write offline, so unlike a client it cannot look up the key's type.
  if (mismatch && !request->operation->types.empty())
    answer.message = shown.outcome.text +=
        R"( (counter, set and flag operations take the type in "type"))";
  answer.body = settled_json(id_of(settled.request), shown);
  if (request != nullptr && request->operation->add_outcome != nullptr)
    request->operation->add_outcome(answer.body, request->arguments, shown.outcome);
  if (mismatch && request->retyped && !closing_)
    return retry_with_stored_type(settled.request, std::move(answer));
  reply(settled.request, answer);
}

void AgentExecutor::on(const EphemeralSettled& settled) {
  Json out = event_json("settled", id_of(settled.request));
  out.set("ephemeral", true).set("key", settled.key.value());
  out.set("ok", exit_code(settled.code) == 0).set("code", to_text(settled.code));
  if (settled.reason != Reason::kNone) out.set("reason", to_text(settled.reason));
  if (!settled.text.empty()) out.set("text", settled.text);
  reply(settled.request, {std::move(out), settled.code, settled.text});
}

void AgentExecutor::on(const EphemeralChanged& changed) {
  if (watching_) emit(event_json("ephemeral", {}).set("changes", changes_json(changed.changes)));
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

void AgentExecutor::on(const Progress& progress) {
  last_transfer_ = Clock::now();
  if (progress.expected == 0) return;
  Json out = event_json("progress", {});
  emit(out.set("bytes_done", progress.done).set("bytes_expected", progress.expected));
}

void AgentExecutor::on(const CaughtUp& caught_up) {
  mark_caught_up();
  if (auto call = call_results_.extract(caught_up.request))
    return finish_call(caught_up.request, std::move(call.mapped()));
  // The call has been answered without waiting for this.
  if (caught_up.request && !open_.contains(caught_up.request)) return;
  Json out = event_json("caught_up", id_of(caught_up.request));
  out.set("from", cursor_json(caught_up.from)).set("to", cursor_json(caught_up.to));
  out.set("snapshot", caught_up.snapshot).set("changes", caught_up.changes);
  reply(caught_up.request,
        {out.set("bytes", caught_up.bytes).set("state_bytes", caught_up.state_bytes)});
}

void AgentExecutor::on(const LinkChanged& link) {
  link_ = link.link;
  if (link.current) mark_caught_up();
  if (link_ == Link::kLost) mark_offline(link.text);
  if (link_ == Link::kAttached) {
    if (!caught_up_) last_transfer_ = Clock::now();  // the first catch-up begins
    if (offline_reason_) notice("connected to " + options_.coordinator);
    offline_reason_.reset();
    scheduler_.set_offline(std::nullopt);
    if (link.code != Code::kCommitted) notice(link.text);
  }
  if (link_ == Link::kEnded) {
    if (closing_) return;
    failure_ = Error{link.code, link.text};
  }
  Json out = event_json("link", {});
  out.set("state", to_text(link.link));
  if (link.code != Code::kCommitted) out.set("code", to_text(link.code));
  if (!link.text.empty()) out.set("text", link.text);
  emit(out.set("cursor", cursor_json(link.cursor)).set("head", link.head.value()));
}

void AgentExecutor::on(const OfferSettled& settled) {
  Json out = event_json("offer_settled", take_offer_id(settled.key));
  out.set("key", settled.key.value()).set("took", settled.took);
  if (settled.fate != OfferFate::kUnknown) out.set("outcome", to_text(settled.fate));
  out.set("version", settled.version.value()).set("round", to_hex(settled.round.value()));
  if (settled.reason != Reason::kNone || !settled.text.empty())
    out.set("reason", UnusedOffer{{}, settled.reason, {}}.reason_name()).set("text", settled.text);
  emit(out);
}

void AgentExecutor::on(const StateRequested& request) {
  handlers_->begin(request);
  // The handler's calls may wait in the client, behind held ones.
  if (client_orders_calls_ && runtime_) scheduler_.release_rounds_before(runtime_->next_request());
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
  Json out = event_json("claim_waits", id_of(waits.request));
  out.set("pattern", waits.pattern).set("place", static_cast<std::uint64_t>(waits.place));
  reply(waits.request, {.body = out.set("text", waits.text), .last = false});
}

void AgentExecutor::on(const ClaimGained& gained) {
  Json out = event_json("claim_gained", {});
  out.set("pattern", gained.pattern).set("token", gained.token.value());
  out.set("from", gained.from.value());
  if (gained.checkpoint) out.set("checkpoint", value_json(*gained.checkpoint));
  emit(out);
}

void AgentExecutor::on(const ClaimLost& lost) {
  Json out = event_json("claim_lost", {});
  out.set("pattern", lost.pattern).set("token", lost.token.value());
  out.set("cause", to_text(claim_end_cause(lost.text)));
  emit(out.set("text", lost.text));
}

void AgentExecutor::on(const WriteOverruled& overruled) {
  Json out = event_json("overruled", {});
  out.set("key", overruled.key.value());
  out.set("incarnation", to_hex(overruled.incarnation.value())).set("seq", overruled.seq.value());
  out.set("version", overruled.version.value()).set("rule", overruled.now->choice->rule);
  emit(out.set("now", record_json({overruled.key, overruled.now})));
}

void AgentExecutor::on(const WritesLost& lost) {
  if (!options_.interval) notice(lost.text);  // in interval mode, a recovery step has this text
  Json::Array writes;
  for (const OwnThrough& one : lost.writes)
    writes.push_back(
        Json::object({{"incarnation", to_hex(one.incarnation.value())}, {"seq", one.seq.value()}}));
  for (const Revision revision : lost.direct)
    writes.push_back(Json::object(
        {{"incarnation", to_hex(std::uint64_t{0})}, {"seq", 0}, {"revision", revision.value()}}));
  emit(event_json("writes_lost", {}).set("text", lost.text).set("writes", std::move(writes)));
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

void AgentExecutor::on(const RefusedListed& listed) {
  if (!open_.contains(listed.request)) return;
  Json::Array writes;
  for (const KeptRefusal& write : listed.writes) {
    Json::Array operations;
    for (const auto& [key, verb] : write.operations)
      operations.push_back(Json::object({{"op", verb}, {"key", key.value()}}));
    Json& one = writes.emplace_back(Json::object({{"number", write.number}}));
    one.set("operations", std::move(operations)).add_all(settled_json({}, write.settled));
    for (const char* name : {"event", "earlier", "level", "committed"}) one.erase(name);
  }
  reply(listed.request,
        {event_json("refused", id_of(listed.request)).set("writes", std::move(writes))});
}

void AgentExecutor::on(const StatusDone& status) {
  if (!open_.contains(status.request)) return;
  Json out = event_json("status", id_of(status.request));
  out.set("link", to_text(status.link)).set("cursor", cursor_json(status.cursor));
  out.set("digest", to_hex(status.digest)).set("keys", status.keys);
  out.set("state_bytes", status.state_bytes).set("outbox", status.outbox);
  reply(status.request, {out.set("counters", counters_json(status.counters))});
}

}  // namespace waggle::cli
