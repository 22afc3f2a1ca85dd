#include "ops/executor/delivery_reporter.h"

#include <algorithm>
#include <ranges>

#include "features/realtime/calls.h"
#include "ops/executor/agent_events.h"
#include "ops/input/delivery_parameters.h"
#include "ops/json/record_json.h"
#include "ops/presence/presence_json.h"
#include "ops/queries/records.h"
#include "ops/realtime/realtime_json.h"
#include "ops/tree/replies.h"
#include "protocol/all_calls.h"
#include "protocol/calls/claim_end.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kOfferIdBytesMax = std::size_t{32} << 20;

Json changes_json(const std::vector<Change>& changes) {
  Json::Array all;
  for (const Change& change : changes) all.push_back(change_json(change));
  return all;
}

ObservedPtr observed_read(const Arguments& arguments, const ReadDone& done) {
  if (arguments.flag("keys_only")) return nullptr;
  auto observed = std::make_shared<Observed>();
  observed->counted = true;
  for (const Change& change : done.changes)
    observed->add_read(change, done.at, arguments.texts("field"));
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
  if (const auto& [incarnation, seq] = settled.queued_as; seq)
    out.set("queued_as",
            Json::object({{"incarnation", to_hex(incarnation.value())}, {"seq", seq.value()}}));
  add_outcome(out, settled.outcome);
  if (settled.outcome.code == Code::kCommitted &&
      (settled.takes_in_unseen || !settled.outcome.key.empty()))
    out.set("merged", true);
  if (settled.outcome.returned && !settled.returned_key.empty())
    out.set("returned_key", settled.returned_key.value());
  return out;
}

Json read_json(const OpenRequest& request, const ReadDone& done) {
  const Arguments& arguments = request.arguments;
  const bool single = arguments.has("key");
  Json out = event_json(single ? "value" : "values", request.id);
  out.set("at", cursor_json(done.at)).set("pending", done.pending);
  if (single && !done.changes.empty())
    return out.add_all(
        record_json(requested_elements(arguments, done.changes.front()), arguments.texts("field")));
  Json records{Json::Array{}};
  const bool keys_only = arguments.flag("keys_only");
  if (request.take_records) {
    request.take_records(done.changes);
  } else {
    for (const Change& change : done.changes)
      records.push(keys_only ? key_json(change.key) : record_json(change));
  }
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
  if (!done.result.prefetched.empty()) out.set("prefetched", done.result.prefetched.size());
  if (done.result.ready > 0) out.set("ready", done.result.ready);
  if (done.repeated)
    out.set("text",
            "an earlier call through this agent already holds this claim; if that call was not "
            "yours, do not proceed. Callers that share an agent should each pass their own "
            "\"caller\".");
  return out;
}

// `request` is null for a write of an earlier process.
Reply settled_reply(const OpenRequest* request, WriteSettled settled) {
  if (request == nullptr)
    return {settled_json({}, settled), settled.outcome.code, settled.outcome.text};
  // An agent may write offline, so unlike a client it cannot look up the key's type.
  if (settled.outcome.reason == Reason::kTypeMismatch && !request->operation->types.empty())
    settled.outcome.text += R"( (counter, set and flag operations take the type in "type"))";
  Reply answer{settled_json(request->id, settled), settled.outcome.code, settled.outcome.text};
  if (request->operation->add_outcome != nullptr)
    request->operation->add_outcome(answer.body, request->arguments, settled.outcome);
  return answer;
}

Reply offer_reply(const OpenRequest& request) {
  return {
      event_json(request.operation->event, request.id).set("key", request.arguments.text("key"))};
}

void report_to(RequestTable& requests, const CaughtUp& caught_up) {
  Json out = event_json("caught_up", requests.id_of(caught_up.request));
  out.set("from", cursor_json(caught_up.from)).set("to", cursor_json(caught_up.to));
  out.set("snapshot", caught_up.snapshot).set("changes", caught_up.changes);
  requests.reply(caught_up.request,
                 {out.set("bytes", caught_up.bytes).set("state_bytes", caught_up.state_bytes)});
}

void report_to(RequestTable& requests, const EphemeralSettled& settled) {
  Json out = event_json("settled", requests.id_of(settled.request));
  out.set("ephemeral", true).set("key", settled.key.value());
  out.set("ok", exit_code(settled.code) == 0).set("code", to_text(settled.code));
  if (settled.reason != Reason::kNone) out.set("reason", to_text(settled.reason));
  if (!settled.text.empty()) out.set("text", settled.text);
  requests.reply(settled.request, {std::move(out), settled.code, settled.text});
}

void report_to(RequestTable& requests, const SyncDone& done) {
  if (requests.contains(done.request))
    requests.reply(done.request,
                   round_reply(event_json("synced", requests.id_of(done.request)), done.report));
}

void report_to(RequestTable& requests, const AwaitDone& done) {
  const OpenRequest* const request = requests.find(done.request);
  if (request == nullptr) return;
  requests.reply(done.request,
                 request->operation->await_reply(event_json(request->operation->event, request->id),
                                                 request->arguments, *done.result));
}

void report_to(RequestTable& requests, const ClaimDone& done) {
  requests.reply(done.request, {claim_json(requests.id_of(done.request), done), done.result.code,
                                done.result.text});
}

void report_to(const RequestTable& requests, const ClaimGained& gained) {
  Json out = event_json("claim_gained", {});
  out.set("pattern", gained.pattern).set("token", gained.token.value());
  out.set("from", gained.from.value());
  if (gained.checkpoint) out.set("checkpoint", value_json(*gained.checkpoint));
  requests.emit(out);
}

void report_to(const RequestTable& requests, const ClaimLost& lost) {
  Json out = event_json("claim_lost", {});
  out.set("pattern", lost.pattern).set("token", lost.token.value());
  out.set("cause", to_text(claim_end_cause(lost.text)));
  requests.emit(out.set("text", lost.text));
}

void report_to(const RequestTable& requests, const WriteOverruled& overruled) {
  Json out = event_json("overruled", {});
  out.set("key", overruled.key.value());
  out.set("incarnation", to_hex(overruled.incarnation.value())).set("seq", overruled.seq.value());
  out.set("version", overruled.version.value()).set("rule", overruled.now->choice->rule);
  requests.emit(out.set("now", record_json({overruled.key, overruled.now})));
}

void report_to(const RequestTable& requests, const DigestMismatch& mismatch) {
  Json event = event_json("digest_mismatch", {});
  event.set("revision", mismatch.revision.value());
  requests.emit(
      event.set("text", "the replica differs from the coordinator's state; downloading it again"));
}

void report_to(RequestTable& requests, const SubscriptionsListed& listed) {
  Json::Array all;
  for (const auto& [subscription, cursor] : listed.subscriptions) {
    Json& one = all.emplace_back();
    one.set("name", subscription.name);
    one.set("patterns", Json::Array(subscription.patterns.begin(), subscription.patterns.end()));
    add_delivery_options(one, subscription.options);
    one.set("cursor", cursor ? Json(to_text(*cursor)) : Json());
  }
  Json event = event_json("subscriptions", requests.id_of(listed.request));
  requests.reply(listed.request, {event.set("subscriptions", std::move(all))});
}

void report_to(const RequestTable& requests, const SubscriptionExpired& expired) {
  requests.emit(event_json("subscription_expired", {}).set("name", expired.name));
}

void report_to(RequestTable& requests, const ResumeChanged& changed) {
  if (requests.contains(changed.request))
    requests.reply(changed.request, {Json::object({{"ok", true}})});
}

void report_to(RequestTable& requests, const RefusedListed& listed) {
  if (!requests.contains(listed.request)) return;
  Json::Array writes;
  for (const KeptRefusal& write : listed.writes) {
    Json::Array operations;
    for (const auto& [key, verb] : write.operations)
      operations.push_back(Json::object({{"op", verb}, {"key", key.value()}}));
    Json& one = writes.emplace_back(Json::object({{"number", write.number}}));
    one.set("operations", std::move(operations)).add_all(settled_json({}, write.settled));
    for (const char* name : {"event", "earlier", "level", "committed"}) one.erase(name);
    if (!write.obstacle.empty()) one.set("cannot_resend", write.obstacle);
  }
  requests.reply(
      listed.request,
      {event_json("refused", requests.id_of(listed.request)).set("writes", std::move(writes))});
}

void report_to(RequestTable& requests, const StatusDone& status) {
  if (!requests.contains(status.request)) return;
  Json out = event_json("status", requests.id_of(status.request));
  out.set("link", to_text(status.link)).set("cursor", cursor_json(status.cursor));
  out.set("digest", to_hex(status.digest)).set("keys", status.keys);
  out.set("state_bytes", status.state_bytes).set("outbox", status.outbox);
  requests.reply(status.request, {out.set("counters", counters_json(status.counters))});
}

void report_to(RequestTable& requests, const TreeDelivery& delivery) {
  const OpenRequest* const request = requests.find(delivery.request);
  if (request == nullptr) return;
  Reply answer{event_json(request->operation->name, request->id)};
  answer.body.add_all(tree_answer_json(*request->operation, request->arguments, *delivery.answer));
  requests.reply(delivery.request, answer);
}

void report_to(RequestTable& requests, const RealtimeDelivery& delivery) {
  if (!delivery.request) return requests.emit(realtime_event_json(*delivery.response));
  const OpenRequest* const request = requests.find(delivery.request);
  if (request == nullptr) return;
  requests.reply(delivery.request,
                 realtime_reply(event_json(request->operation->name, request->id),
                                *delivery.response, request->arguments.flag("binary")));
}

void report_to(RequestTable& requests, const PresenceDelivery& delivery) {
  for (const presence::WatchEvent& event : delivery.response->events)
    requests.emit(presence_event_json(event));
  const OpenRequest* const request = requests.find(delivery.request);
  if (request == nullptr) return;
  Result<Json> body = request->operation->presence_reply(request->arguments, *delivery.response);
  if (!body) return requests.reply(delivery.request, error_reply(body.error(), request->id));
  Reply answer{event_json(request->operation->name, request->id)};
  answer.body.add_all(*std::move(body));
  requests.reply(delivery.request, answer);
}

}  // namespace

Reply last_reply(const Request& call, const Delivery& delivery) {
  Reply last;
  OpenRequest request{call.operation, {}, [&](const Reply& reply) { last = reply; }};
  request.arguments = call.arguments;
  if (const auto* settled = get_if<WriteSettled>(&delivery))
    return settled_reply(&request, *settled);
  if (const auto* done = get_if<ReadDone>(&delivery)) return {read_json(request, *done)};
  if (const auto* failure = get_if<CommandFailed>(&delivery)) return error_reply(failure->error);
  if (holds_alternative<WriteQueued>(delivery)) return offer_reply(request);
  const AgentCallbacks callbacks{.on_event = [](const Json&) {}};
  RequestTable requests(callbacks, [](RequestId) {});
  requests.add(request_of(delivery), std::move(request));
  visit_alternative(
      [&](const auto& one) {
        if constexpr (requires { report_to(requests, one); }) report_to(requests, one);
      },
      delivery);
  return last;
}

// Most deliveries need only the requests. Those without an event reach only
// AgentCallbacks::on_delivery.
template <typename Other>
void DeliveryReporter::on(const Other& other) {
  if constexpr (requires { report_to(requests_, other); }) report_to(requests_, other);
}

void DeliveryReporter::report(const Delivery& delivery) {
  visit_alternative([this](const auto& one) { this->on(one); }, delivery);
}

void DeliveryReporter::on(const WriteQueued& queued) {
  if (!queued.request && queued.seq) scheduler_.add_recovered_write();
  OpenRequest* const request = requests_.find(queued.request);
  if (request == nullptr) return;
  // Finished work is worth waiting for as long as its claim can last.
  if (queued.claim_millis > 0)
    request->deadline =
        std::max(request->deadline,
                 std::chrono::steady_clock::now() + std::chrono::milliseconds(queued.claim_millis));
  if (request->is_offer) {
    const Key key(request->arguments.text("key"));
    take_offer_id(key);
    if (!request->withdraws)
      offer_id_bytes_ += json_bytes(offer_ids_.emplace(key, request->id).first->second);
    return requests_.reply(queued.request, offer_reply(*request));
  }
  if (request->filter) return requests_.reply(queued.request, {.body = {}, .last = false});
  Json event = event_json("queued", request->id);
  event.add_all(request->arguments.json());
  event.set("incarnation", to_hex(queued.incarnation.value())).set("seq", queued.seq.value());
  requests_.reply(queued.request, {.body = std::move(event), .last = false});
}

void DeliveryReporter::on(const CommandFailed& failure) {
  if (!direct_.release(failure.request)) requests_.fail(failure.request, failure.error);
}

void DeliveryReporter::on(const WriteSettled& settled) {
  if (!settled.request) {
    scheduler_.on_recovered_write_settled();
    link_.note_transfer();
  }
  OpenRequest* const request = requests_.find(settled.request);
  const bool mismatch = request != nullptr && settled.outcome.reason == Reason::kTypeMismatch;
  if (request != nullptr && request->filter && request->filter(settled))
    return requests_.reply(settled.request, {{}, settled.outcome.code, settled.outcome.text});
  Reply answer = settled_reply(request, settled);
  if (mismatch && request->retyped && !link_.closing())
    return hooks_.retry(settled.request, std::move(answer));
  requests_.reply(settled.request, answer);
}

void DeliveryReporter::on(const EphemeralChanged& changed) {
  if (watching_)
    requests_.emit(event_json("ephemeral", {}).set("changes", changes_json(changed.changes)));
}

void DeliveryReporter::on(const ReadDone& done) {
  const OpenRequest* const request = requests_.find(done.request);
  if (request == nullptr) return;
  const Arguments& arguments = request->arguments;
  requests_.reply(
      done.request,
      {.body = read_json(*request, done),
       .observed = callbacks_.hands_over_changes ? nullptr : observed_read(arguments, done)});
}

void DeliveryReporter::on(const StateChanged& changed) {
  if (!watching_ || (changed.changes.empty() && !changed.cleared)) return;
  const bool backlogged = callbacks_.is_backlogged();
  if (callbacks_.hands_over_changes && !backlogged) hooks_.note_received(received(changed));
  requests_.emit(backlogged ? lagged_json(changed.from, changed.to) : changed_json(changed));
}

void DeliveryReporter::on(const Progress& progress) {
  link_.note_transfer();
  if (progress.expected == 0) return;
  Json out = event_json("progress", {});
  requests_.emit(out.set("bytes_done", progress.done).set("bytes_expected", progress.expected));
}

void DeliveryReporter::on(const CaughtUp& caught_up) {
  link_.mark_caught_up();
  if (direct_.release(caught_up.request)) return;
  // The call has been answered without waiting for this.
  if (!caught_up.request || requests_.contains(caught_up.request)) report_to(requests_, caught_up);
}

void DeliveryReporter::on(const LinkChanged& link) {
  link_.on_change(link);
  if (link.link == Link::kEnded && link_.closing()) return;
  Json out = event_json("link", {});
  out.set("state", to_text(link.link));
  if (link.code != Code::kCommitted) out.set("code", to_text(link.code));
  if (!link.text.empty()) out.set("text", link.text);
  if (link.writes_delayed) out.set("writes_delayed", true);
  requests_.emit(out.set("cursor", cursor_json(link.cursor)).set("head", link.head.value()));
}

void DeliveryReporter::on(const OfferSettled& settled) {
  Json out = event_json("offer_settled", take_offer_id(settled.key));
  out.set("key", settled.key.value()).set("took", settled.took);
  if (settled.fate != OfferFate::kUnknown) out.set("outcome", to_text(settled.fate));
  out.set("version", settled.version.value()).set("round", to_hex(settled.round.value()));
  if (settled.reason != Reason::kNone || !settled.text.empty())
    out.set("reason", UnusedOffer{{}, settled.reason, {}}.reason_name()).set("text", settled.text);
  requests_.emit(out);
}

void DeliveryReporter::on(const ClaimWaits& waits) {
  scheduler_.finish(waits.request);
  Json out = event_json("claim_waits", requests_.id_of(waits.request));
  out.set("pattern", waits.pattern).set("place", static_cast<std::uint64_t>(waits.place));
  requests_.reply(waits.request, {.body = out.set("text", waits.text), .last = false});
}

void DeliveryReporter::on(const WritesLost& lost) {
  if (!interval_mode_)
    callbacks_.on_notice(lost.text);  // in interval mode, a recovery step has this text
  Json::Array writes;
  for (const OwnThrough& one : lost.writes)
    writes.push_back(
        Json::object({{"incarnation", to_hex(one.incarnation.value())}, {"seq", one.seq.value()}}));
  for (const Revision revision : lost.direct)
    writes.push_back(Json::object(
        {{"incarnation", to_hex(std::uint64_t{0})}, {"seq", 0}, {"revision", revision.value()}}));
  requests_.emit(
      event_json("writes_lost", {}).set("text", lost.text).set("writes", std::move(writes)));
}

void DeliveryReporter::on(const RecoveryStep& step) {
  Json event = event_json("recovery", {});
  event.set("stage", to_text(step.stage)).set("text", step.text);
  if (step.failures > 0) event.set("failures", step.failures).set("retry_ms", step.retry_in.count);
  if (!step.keys.empty()) event.set("keys", names_json(step.keys));
  if (step.stage == RecoveryStep::Stage::kManual) callbacks_.on_notice(step.text);
  requests_.emit(event);
}

void DeliveryReporter::pace_watches(AgentRuntime& runtime) {
  const bool backlogged = callbacks_.is_backlogged();
  if (backlogged != watches_paused_ &&
      runtime.post(realtime::command({{}, realtime::PauseCall{backlogged}})) &&
      runtime.post(PresenceCommand{{}, presence::make_call(presence::PauseCall{backlogged})}))
    watches_paused_ = backlogged;
}

bool DeliveryReporter::offers_full() const {
  return offer_id_bytes_ > kOfferIdBytesMax;
}

std::set<Key> DeliveryReporter::report_unsettled_offers() const {
  for (const auto& [key, id] : offer_ids_)
    requests_.emit(event_json("unsettled", id).set("offer", key.value()).set("kept", false));
  return std::views::keys(offer_ids_) | std::ranges::to<std::set>();
}

Json DeliveryReporter::take_offer_id(const Key& key) {
  auto offer = offer_ids_.extract(key);
  if (!offer) return {};
  offer_id_bytes_ -= json_bytes(offer.mapped());
  return std::move(offer.mapped());
}

}  // namespace waggle::cli
