#include "gateway/http/members/call_sequence.h"

#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "gateway/http/api/response_cache.h"
#include "gateway/http/members/member_agent.h"
#include "gateway/http/members/resume_json.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

// Reads pause at the first limit, large replies are erased at the second, and the membership ends
// at the third.
constexpr std::size_t kUnconfirmedBacklogBytes = std::size_t{16} << 20;
constexpr std::size_t kUnconfirmedReplyBytesMax = std::size_t{128} << 20;
constexpr std::size_t kUnconfirmedRepliesMax = 65'536;
constexpr std::size_t kSmallReplyBytes = 1'024;
// For this long, a reply counts as being on its way.
constexpr Millis kReplyDeliveryTime{4'000};
constexpr Millis kReplySweepInterval{500};
constexpr std::size_t kSlowDownloadBytes = std::size_t{16} << 10;
constexpr Millis kGrantRenewalInterval{1'000};

// Apart from the ids that Member gives to other calls.
Member::CallId sequenced_call_id(std::uint64_t seq) {
  return seq | (std::uint64_t{1} << 63);
}

std::string reply_event(std::uint64_t seq, const Response& response, Json::Array seen = {}) {
  const std::string_view body = response.body;
  return fmt::format(R"({{"event":"reply","seq":{},"status":{},"body":{}{}}})", seq,
                     response.status, body.substr(0, body.rfind('\n')),
                     seen.empty() ? "" : R"(,"seen":)" + Json(std::move(seen)).dump());
}

bool is_stored_write(const CallBatch::Line& line) {
  const auto* call = std::get_if<CallBatch::Call>(&line);
  if (call == nullptr || !call->call.request || !call->call.request->command) return false;
  const Command& command = *call->call.request->command;
  RemoteCallPtr remote;
  if (const auto* write = get_if<WriteCommand>(&command)) remote = write->remote;
  if (const auto* update = get_if<UpdateCommand>(&command)) remote = update->remote;
  return remote && remote->write.stored;
}

Response erased_reply(std::string_view reason) {
  return reply_response({Json::object({{"erased", true}}), Code::kUnknown,
                         fmt::format("the call has run, but its reply was erased: {}", reason)});
}

}  // namespace

Result<std::uint64_t> CallSequence::accept(CallBatch batch) {
  if (batch.first_seq > accepted_ + 1)
    return failed(Code::kConflict,
                  fmt::format("line {} has not arrived; send it first", accepted_ + 1));
  const std::size_t first = accepted_ + 1 - batch.first_seq;
  for (std::size_t next = first; next < batch.lines.size(); ++next) {
    // Its client would repeat it after a refusal, behind the writes that follow it. During a
    // backlog it passes, because the confirmation that ends the backlog is behind it.
    if (is_stored_write(batch.lines[next])) {
      if (!agent_.has_room_for_stored_write() && !is_backlogged()) {
        if (next == first) return std::unexpected(ClientMemory::refusal());
        break;
      }
      std::get<CallBatch::Call>(batch.lines[next]).call.is_stored = true;
    }
    std::visit([this](auto& line) { this->run(++accepted_, std::move(line)); }, batch.lines[next]);
  }
  renew_grants_in_transit();
  return accepted_;
}

// A client cannot renew a claim before its grant has arrived, so its other requests do.
void CallSequence::renew_grants_in_transit() {
  const Instant now = monotonic_now();
  if (replies_.bytes() < kSlowDownloadBytes || now < next_renewal_) return;
  next_renewal_ = now + kGrantRenewalInterval;
  for (const auto& [event, kept] : unconfirmed_)
    if (!kept.grant.is_null() && now - kept.at >= kGrantRenewalInterval) agent_.renew(kept.grant);
}

void CallSequence::run(std::uint64_t seq, const Error& error) {
  reply(error_response(error), {.seq = seq});
}

void CallSequence::run(std::uint64_t seq, CallBatch::Call line) {
  line.call.request->from_handler = agent_.awaits_answer(std::max(confirmed_, asked_));
  const auto& command = line.call.request->command;
  const bool lists_records = command && holds_alternative<ReadCommand>(*command);
  const ListedRecords records(*line.call.request);
  agent_.call(sequenced_call_id(seq), std::move(line.call),
              std::bind_front(&CallSequence::on_result, this, seq, std::move(line.subject),
                              lists_records, records));
}

void CallSequence::run(std::uint64_t seq, StateAnswer answer) {
  const Status taken = agent_.answer(std::move(answer));
  if (!taken) return run(seq, taken.error());
  reply(ok_response(), {.seq = seq});
}

void CallSequence::run(std::uint64_t seq, ReceivedCommand seen) {
  agent_.note_received(std::move(seen));
  reply(ok_response(), {.seq = seq});
}

void CallSequence::run(std::uint64_t seq, CallBatch::Received received) {
  if (received.event > member_.events().last_id())
    return run(seq, Error{Code::kRejected, fmt::format("there is no event {}", received.event)});
  confirmed_ = std::max(confirmed_, received.event);
  member_.events().confirm(confirmed_);
  std::uint64_t resume_number = 0;
  while (!unconfirmed_.empty() && unconfirmed_.begin()->first <= confirmed_) {
    Unconfirmed kept = std::move(unconfirmed_.extract(unconfirmed_.begin()).mapped());
    replies_.remove(kept.bytes);
    reply_events_.erase(kept.seq);
    if (!kept.reads.items.empty()) agent_.note_received(std::move(kept.reads));
    resume_number = std::max(resume_number, kept.resume_number);
  }
  if (resume_number != 0) agent_.confirm_resume(resume_number);
}

void CallSequence::run(std::uint64_t /*seq*/, CallBatch::Abandon abandon) {
  if (const auto event = reply_events_.find(abandon.seq); event != reply_events_.end())
    discard(unconfirmed_.at(event->second));
  agent_.withdraw(sequenced_call_id(abandon.seq));
}

void CallSequence::run(std::uint64_t /*seq*/, CallBatch::Asked asked) {
  asked_ = std::max(asked_, asked.event);
}

void CallSequence::on_result(std::uint64_t seq, const WriteSubject& subject, bool lists_records,
                             const ListedRecords& records, const Reply& answer) {
  Unconfirmed kept{.seq = seq, .grant = MemberAgent::grant_in(answer.body)};
  if (answer.observed) kept.reads = received_reads(*answer.observed, shown_whole);
  const Reply shown = member_reply(answer, subject);
  kept.may_hold_value = may_hold_value(shown.body);
  const bool is_resumable = answer.observed && member_.options().resumes.first;
  Response response = reply_response(shown);
  if (response.status == 200) records.complete(response.body);
  reply(response, std::move(kept),
        is_resumable ? seen_json(*answer.observed, lists_records) : Json::Array());
}

void CallSequence::on_resume_changed(const ResumeChanged& changed) {
  keep("resume", resume_event(changed).dump(), {.resume_number = changed.number});
}

void CallSequence::reply(const Response& response, Unconfirmed kept, Json::Array seen) {
  if (response.body.size() > kSmallReplyBytes && replies_.bytes() > kUnconfirmedReplyBytesMax) {
    discard(kept);
    return reply(erased_reply("too many earlier replies are unconfirmed"), {.seq = kept.seq});
  }
  const std::uint64_t seq = kept.seq;
  reply_events_.emplace(
      seq, keep("reply", reply_event(seq, response, std::move(seen)), std::move(kept)));
}

std::uint64_t CallSequence::keep(const char* name, std::string event, Unconfirmed kept) {
  kept.bytes = event.size();
  kept.stamp = member_.copy_stamp();
  const std::uint64_t id = member_.events().append_reply(name, std::move(event));
  if (unconfirmed_.size() >= kUnconfirmedRepliesMax)
    member_.close({Code::kOverloaded, R"(too many replies were not confirmed with "received")"});
  kept.at = monotonic_now();
  replies_.add(kept.bytes);
  unconfirmed_.emplace(id, std::move(kept));
  member_.notify();
  return id;
}

void CallSequence::discard(Unconfirmed& kept) {
  kept.reads = {};
  if (!kept.grant.is_null()) agent_.give_back(std::exchange(kept.grant, {}));
}

bool CallSequence::is_backlogged() const {
  return replies_.bytes() >
         (replies_.memory().is_short() ? ClientMemory::kGuaranteedBytes : kUnconfirmedBacklogBytes);
}

bool CallSequence::is_sweep_due(Instant now) const {
  return !unconfirmed_.empty() && now >= next_sweep_ &&
         now - unconfirmed_.begin()->second.at >= kReplyDeliveryTime;
}

void CallSequence::sweep(Instant now) {
  next_sweep_ = now + kReplySweepInterval;
  const CopyStamp stamp = member_.copy_stamp();
  const bool is_ending = !member_.alive();
  EventLog& events = member_.events();
  for (auto& [event, kept] : unconfirmed_) {
    if (!is_ending && now - kept.at < kReplyDeliveryTime) break;
    // The wait of a program that has died must not cost a task an attempt.
    if (!kept.grant.is_null() &&
        events.replace_unread_reply(
            event, reply_event(kept.seq, erased_reply("its grant was not fetched in time"))))
      discard(kept);
    if (kept.stamp != stamp && std::exchange(kept.may_hold_value, false)) {
      const char* const reason = "a key was purged, or the access rules changed";
      events.replace_reply(event, reply_event(kept.seq, erased_reply(reason)));
      for (ReceivedCommand::Item& item : kept.reads.items) item.record = nullptr;
    }
  }
}

}  // namespace waggle::gateway::http
