#include "agent/claims/claim_client.h"

#include <algorithm>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/glob.h"
#include "base/json/document_fields.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "protocol/calls/waits.h"
#include "protocol/keys/presence_keys.h"

namespace waggle::agent_core {
namespace {

// The last holders of this many ended claims may accumulate before they are forgotten.
constexpr std::size_t kFormerHoldersKept = 1'024;
constexpr std::size_t kPendingCheckpointBytes = std::size_t{64} << 20;

std::size_t register_bytes(const std::optional<Register>& value) {
  return value ? value->bytes.size() : 0;
}

bool is_single_key(std::string_view pattern) {
  return is_plain_key(pattern) && !presence::is_region_name(pattern) && !is_path_claim(pattern);
}

// A set of claim patterns. It refers to the strings that were added.
class Patterns {
 public:
  void add(std::string_view pattern) { (is_single_key(pattern) ? keys_ : others_).insert(pattern); }
  [[nodiscard]] bool overlaps(std::string_view pattern) const {
    const auto overlaps_it = [&](std::string_view one) {
      // The name of a list does not tell its paths.
      if (is_path_list(one) || is_path_list(pattern))
        return is_path_claim(one) && is_path_claim(pattern);
      return claims_overlap(one, pattern);
    };
    return std::ranges::any_of(others_, overlaps_it) ||
           (is_single_key(pattern) ? keys_.contains(pattern)
                                   : std::ranges::any_of(keys_, overlaps_it));
  }

 private:
  std::set<std::string_view> keys_;
  std::set<std::string_view> others_;
};

bool covers_any(const std::string& pattern, const std::vector<Entry>& entries) {
  return std::ranges::any_of(
      entries, [&](const Entry& entry) { return claim_covers(pattern, entry.key.value()); });
}

// A write that awaits a claim gets its token later.
bool is_task_report(const Pending& write) {
  return (write.mutation.fence || write.awaits_claim) &&
         is_task_key(write.mutation.entries.front().key.value());
}

// A report, a retry or a cancellation. Unlike a new task, each affects which others are ready.
bool updates_task(const Pending& write) {
  const Entry& entry = write.mutation.entries.front();
  if (!is_task_key(entry.key.value())) return false;
  const auto* put = std::get_if<PutOp>(&entry.op);
  return put == nullptr || is_task_report(write) || !member_text(put->bytes, "state").empty();
}

}  // namespace

bool ClaimClient::Call::takes_any_task() const {
  return takes() && is_task_key(command.pattern) && !is_plain_key(command.pattern);
}

ClaimClient::ClaimClient(Step& step, SessionLink& link, Follower& follower, Replies& replies,
                         Outbox& outbox)
    : step_(step),
      link_(link),
      follower_(follower),
      replies_(replies),
      outbox_(outbox),
      own_(Claimant{step.options().agent, step.process()}, step.options().lost_claims) {}

// ---- call order --------------------------------------------------------------------------------

bool ClaimClient::has_room_for(const std::optional<Register>& checkpoint) const {
  if (!checkpoint) return true;
  std::size_t bytes = checkpoint->bytes.size();
  for (const Call& call : calls_) bytes += register_bytes(call.command.checkpoint);
  return bytes <= kPendingCheckpointBytes;
}

void ClaimClient::request(const ClaimCommand& command) {
  Status valid = link_.check_can_write();
  if (valid) valid = own_.check(command);
  if (valid && (calls_.size() >= limits::kClaims || !has_room_for(command.checkpoint)))
    valid = failed(Code::kOverloaded, "too many pending claim requests; retry later");
  if (!valid) return step_.fail(command.request, std::move(valid.error()));
  Call& call = calls_.emplace_back();
  call.command = command;
  call.number = step_.next_call();
  call.after_write = last_write_before(call);
  const std::int64_t wait = call.takes() ? command.wait_millis : 0;
  call.wait_until = step_.in(std::clamp<std::int64_t>(wait, 0, limits::kClaimMillisMax));
  if (call.after_write) follower_.sync_soon();
}

void ClaimClient::withdraw(RequestId request) {
  const auto call = std::ranges::find_if(
      calls_, [&](const Call& one) { return one.takes() && one.command.request == request; });
  if (call == calls_.end()) return;
  std::vector<Delivery> told;
  if (call->started) {
    link_.withdraw(own_.withdraw(request, new_id(), step_.now(), told));
    started_.erase(request);
  }
  calls_.erase(call);
  step_.fail(request, wait_withdrawn());
  report(std::move(told));
}

std::optional<std::uint64_t> ClaimClient::last_write_before(const Call& call) const {
  const std::string& pattern = call.command.pattern;
  const auto held = own_.held().find(pattern);
  const FenceToken token = held != own_.held().end() ? held->second.token : call.command.token;
  const bool takes_task = call.takes() && is_task_key(pattern);
  const Pending* const last = outbox_.last_unanswered([&](const Pending& write) {
    if (token && write.mutation.fence == token) return true;
    if (takes_task && updates_task(write)) return true;
    return covers_any(pattern, write.mutation.entries);
  });
  return last != nullptr ? std::optional(last->call) : std::nullopt;
}

bool ClaimClient::awaits_write(Call& call) const {
  if (!call.after_write) return false;
  const auto is_earlier = [&](const Pending& write) { return write.call <= *call.after_write; };
  const Pending* const first = outbox_.first_unanswered();
  // A patch that is retried keeps its number, but goes to the end of the outbox.
  if (first != nullptr && (is_earlier(*first) || outbox_.last_unanswered(is_earlier))) return true;
  call.after_write.reset();
  return false;
}

// Only running a task may make room for the tasks that this agent has added.
bool ClaimClient::may_overtake(const Call& call) const {
  const Pending* const first = outbox_.first_unanswered();
  return first != nullptr && first->awaits_room && call.takes_any_task() && !call.overtook &&
         outbox_.last_unanswered(updates_task) == nullptr;
}

const Pending* ClaimClient::report_before(const Call& call) const {
  if (!call.after_write || !call.takes_any_task() || !link_.attached()) return nullptr;
  const auto is_earlier = [&](const Pending& write) { return write.call <= *call.after_write; };
  // Any other write may be retried or rebuilt after the coordinator has decided it.
  const auto is_obstacle = [&](const Pending& write) {
    return is_earlier(write) && !(write.sent && !write.remake && is_task_report(write));
  };
  return outbox_.last_unanswered(is_obstacle) ? nullptr : outbox_.last_unanswered(is_earlier);
}

void ClaimClient::send_chained() {
  if (calls_.size() == started_.size()) return;
  const auto can_chain = [this](const Call& call) {
    return !call.started && !call.command.ahead && report_before(call);
  };
  if (std::ranges::none_of(calls_, can_chain)) return;
  advance();
  finish();
}

bool ClaimClient::precedes(const std::vector<Entry>& entries, std::uint64_t call) const {
  return std::ranges::any_of(calls_, [&](const Call& one) {
    const ClaimCommand& command = one.command;
    const bool plain_renewal = command.verb == ClaimVerb::kRenew && !command.checkpoint;
    if (one.number > call || one.waits || plain_renewal || !covers_any(command.pattern, entries))
      return false;
    // A request for any task cannot be granted one that this agent already holds.
    return !one.takes_any_task() || !own_.held().contains(entries.front().key.value());
  });
}

void ClaimClient::advance() {
  for (Call& call : calls_)
    if (call.chained && !awaits_write(call))
      own_.unchain(std::exchange(call.chained, {}), step_.now());
  if (calls_.size() == started_.size()) return;
  Patterns unanswered;
  // A release can free a place in a group, and so make any task ready.
  bool releasing = own_.gives_back_task();
  bool fetching = false;  // takes ahead wait for the tasks that an earlier take prefetches
  std::map<std::string_view, std::string_view> wanted;  // the caller that has asked for a pattern
  for (const Call& call : calls_)
    if (call.started && call.takes()) wanted.try_emplace(call.command.pattern, call.command.caller);
  for (auto call = calls_.begin(); call != calls_.end();) {
    const ClaimCommand& command = call->command;
    if (!call->started && call->takes() && is_task_key(command.pattern) &&
        !(command.ahead && fetching)) {
      if (take_prefetched(*call) || refuse_ahead(*call)) {
        call = calls_.erase(call);
        continue;
      }
      releasing = releasing || own_.gives_back_task();
    }
    const bool awaits_release = releasing && call->takes() && is_task_key(command.pattern);
    const bool its_turn = !call->started && !command.ahead && !awaits_release &&
                          !unanswered.overlaps(command.pattern) &&
                          (!awaits_write(*call) || report_before(*call) || may_overtake(*call)) &&
                          !own_.gives_back(command.pattern);
    if (its_turn) {
      const std::string* const holder = holder_of(command.pattern);
      const auto asker = wanted.find(command.pattern);
      const bool taken = holder != nullptr
                             ? *holder != command.caller
                             : asker != wanted.end() && asker->second != command.caller;
      const bool must_wait = taken && call->takes() && !call->takes_any_task();
      if (!(must_wait ? wait_for_caller(*call) : start_call(*call))) {
        call = calls_.erase(call);
        continue;
      }
      if (call->started) started_.emplace(command.request, call);
      if (call->started && call->takes()) wanted.try_emplace(command.pattern, command.caller);
    }
    if (!call->waits && !call->takes_any_task()) unanswered.add(command.pattern);
    releasing = releasing || command.verb == ClaimVerb::kRelease;
    fetching = fetching || call->fetches_batch();
    ++call;
  }
}

void ClaimClient::return_prefetched(std::string_view pattern) {
  own_.return_prefetched(step_.now(), [this] { return new_id(); }, pattern);
}

bool ClaimClient::take_prefetched(Call& call) {
  const auto must_precede = [&](const Pending& write) {
    return write.call <= *call.after_write && !is_task_report(write);
  };
  if (awaits_write(call) && outbox_.last_unanswered(must_precede) != nullptr) return false;
  std::optional<ClaimDone> done;
  if (call.command.count > 0 && link_.attached())
    done = own_.take_prefetched(call.command, step_.now());
  if (!done) {
    // The coordinator must not answer that no task is ready because this agent keeps it.
    return_prefetched(call.command.pattern);
    return false;
  }
  hide_stale_writes(done->result.pattern, done->result.token);
  accept_grant(call, *done);
  step_.deliver(*std::move(done));
  return true;
}

bool ClaimClient::refuse_ahead(const Call& call) {
  if (call.command.ahead)
    refuse(call, Code::kNotFound, Reason::kNone, "no prefetched task is available");
  return call.command.ahead;
}

bool ClaimClient::start_call(Call& call) {
  if (std::string& pattern = call.command.pattern; !call.takes() && is_path_claim(pattern))
    if (std::string other = other_spelling(pattern); own_.held().contains(other))
      pattern = std::move(other);
  ClaimCommand command = call.command;
  command.wait_millis = std::max<std::int64_t>((call.wait_until - step_.now()).count, 0);
  command.after = {};
  const RequestId number = new_id();
  if (const Pending* report = report_before(call)) {
    command.after = {report->mutation.incarnation, report->mutation.seq};
    call.chained = number;
  }
  call.overtook = !call.chained && awaits_write(call);
  if (Status asked = own_.ask(command, number, step_.now()); !asked) {
    step_.fail(command.request, std::move(asked.error()));
    return false;
  }
  call.started = true;
  call.waits = false;
  return true;
}

// ---- callers that share the agent --------------------------------------------------------------

const std::string* ClaimClient::holder_of(const std::string& pattern) const {
  const auto held = own_.held().find(pattern);
  const auto holder = holders_.find(pattern);
  const bool current = held != own_.held().end() && holder != holders_.end() &&
                       holder->second.token == held->second.token;
  return current ? &holder->second.caller : nullptr;
}

bool ClaimClient::wait_for_caller(Call& call) {
  const bool gives_up = step_.now() >= call.wait_until;
  if (!gives_up && std::exchange(call.waits, true)) return true;
  std::string text =
      fmt::format("'{}' is held or awaited by another caller of this agent", call.command.pattern);
  if (gives_up) {
    refuse(call, Code::kConflict, Reason::kClaimed, std::move(text));
    return false;
  }
  step_.deliver(ClaimWaits{call.command.request, call.command.pattern, 1, std::move(text)});
  return true;
}

bool ClaimClient::accept_grant(const Call& call, ClaimDone& done) {
  const std::string& pattern = done.result.pattern;
  if (const std::string* holder = holder_of(pattern)) {
    done.repeated = true;
    return *holder == call.command.caller;
  }
  if (holders_.size() > 2 * own_.held().size() + kFormerHoldersKept)
    std::erase_if(holders_, [this](const auto& one) { return !own_.held().contains(one.first); });
  holders_.insert_or_assign(pattern, Holder{done.result.token, call.command.caller});
  return true;
}

// ---- results -----------------------------------------------------------------------------------

void ClaimClient::handle(const ClaimResult& result) {
  // The notice of a revocation must not overtake the grant.
  if (!result.request && !is_claim_key(result.pattern))
    return replies_.after(Replies::Lane::kClaims, Revision(), result,
                          [this](const ClaimResult& due) { report(own_.on_revoked(due)); });
  // Renewals and releases reveal nothing about other keys, and must not be delayed.
  if (result.request && !own_.is_take(result.request))
    return report(own_.on_result(result, step_.now(), step_.now()));
  if (result.place > 0 && !link_is_slow())
    own_.stop_repeating(result.request);
  else
    own_.resume_repeating(result.request, step_.now());
  std::size_t bytes = register_bytes(result.checkpoint) + register_bytes(result.task);
  for (const auto& [task, text] : result.results) bytes += text.size();
  replies_.after(
      Replies::Lane::kClaims, result.revision, result,
      [this, arrived = step_.now()](const ClaimResult& due) { on_take_result(due, arrived); },
      bytes);
}

void ClaimClient::reconcile_waits(const std::vector<RequestId>& in_line) {
  own_.resume_repeating_except({in_line.begin(), in_line.end()}, step_.now());
  for (const RequestId take : in_line)
    if (own_.is_abandoned(take)) link_.withdraw(take);
}

// A claim that has ended here may still be held at the coordinator, which then repeats its token.
void ClaimClient::on_take_result(const ClaimResult& result, Instant arrived) {
  if (!result.request || own_.ends_abandoned_take(result))
    return report(own_.on_unrequested(result, new_id(), step_.now()));
  const bool held_before = holder_of(result.pattern) != nullptr;
  if (!held_before && would_share_token(result)) return own_.decline(result, new_id(), step_.now());
  // The take is repeated until it is answered, and then gets the same grant.
  if (has_doomed_write(result)) {
    // A failed task can be granted again before the report on it is answered.
    if (std::ranges::count(calls_, result.request, &Call::chained) > 0)
      own_.come_back(result.request, step_.now());
    return follower_.sync_soon();
  }
  std::vector<Delivery> deliveries = own_.on_result(result, arrived, step_.now());
  if (!held_before && own_.held().contains(result.pattern)) holders_.erase(result.pattern);
  report(std::move(deliveries));
}

// A write made while the take was waiting can carry an earlier token. Until it is refused, it hides
// the current value from the new holder.
bool ClaimClient::has_doomed_write(const ClaimResult& result) const {
  if (result.code != Code::kCommitted || !result.token) return false;
  return outbox_.last_unanswered([&](const Pending& write) {
    const Mutation& mutation = write.mutation;
    // In a partial replica, one subscription can report the decision before another has reached it.
    const bool left_view = write.decided_at && follower_.reached(*write.decided_at);
    return mutation.fence && mutation.fence != result.token && !write.awaits_claim && !left_view &&
           covers_any(result.pattern, mutation.entries);
  }) != nullptr;
}

bool ClaimClient::has_stale_token(const Mutation& write) const {
  return write.fence && std::ranges::any_of(own_.held(), [&](const auto& held) {
           return held.second.token > write.fence && covers_any(held.first, write.entries);
         });
}

// A handover does not wait for the refusal of such writes, and a grant cannot wait for those that
// are queued behind its request.
void ClaimClient::hide_stale_writes(const std::string& pattern, FenceToken token) {
  outbox_.for_each([&](Pending& write) {
    const Mutation& mutation = write.mutation;
    if (mutation.fence && mutation.fence < token && covers_any(pattern, mutation.entries))
      write.stale_token = true;
  });
}

// The former holder's late writes and release would pass the fence of the new one.
bool ClaimClient::would_share_token(const ClaimResult& result) const {
  const auto former = holders_.find(result.pattern);
  if (former == holders_.end() || former->second.token != result.token ||
      result.code != Code::kCommitted)
    return false;
  return std::ranges::any_of(calls_, [&](const Call& call) {
    return call.started && call.takes() && call.command.pattern == result.pattern &&
           call.command.caller != former->second.caller;
  });
}

void ClaimClient::on_welcome(const Welcome& welcome) {
  const Epoch previous = std::exchange(epoch_, welcome.epoch);
  if (previous == welcome.epoch) return;
  return_prefetched();
  report(own_.lose_granted_after(link_.end_of(previous)));
}

void ClaimClient::on_attached(const Attached& /*attached*/) {
  own_.ask_again(step_.now());
  // The record of a claim that ended between sessions may be compacted, or outside the replica.
  own_.renew_early(step_.now());
}

// In a partial replica, a handover can arrive before the keys that its giver has written.
void ClaimClient::on_claim_record(const Change& change) {
  const std::optional<Claim> claim = claim_of(change.key, *change.record);
  const bool handed_here =
      claim && !claim->handed_by.empty() && claim->holder.agent == step_.options().agent;
  const Revision needed = handed_here ? std::min(change.record->version, link_.head()) : Revision();
  replies_.after(
      Replies::Lane::kClaimRecords, needed, change,
      [this](const Change& due) {
        if (!link_.ended()) report(own_.on_record(due, new_id(), step_.now()));
      },
      wire_size(change));
}

void ClaimClient::report(std::vector<Delivery> deliveries) {
  for (Delivery& delivery : deliveries) {
    if (const auto* waits = get_if<ClaimWaits>(&delivery)) {
      if (const auto found = started_.find(waits->request); found != started_.end())
        found->second->waits = true;
    } else if (const auto* gained = get_if<ClaimGained>(&delivery)) {
      hide_stale_writes(gained->pattern, gained->token);
    } else if (auto* done = get_if<ClaimDone>(&delivery)) {
      if (const auto found = started_.find(done->request); found != started_.end()) {
        const Calls::iterator call = found->second;
        started_.erase(found);
        call->started = false;
        const bool granted = call->takes() && done->result.code == Code::kCommitted;
        if (granted) hide_stale_writes(done->result.pattern, done->result.token);
        if (granted && !accept_grant(*call, *done)) continue;
        if (call->overtook && done->result.code == Code::kNotFound) continue;  // ask again in order
        if (done->result.code == Code::kTimeout) note_timeout(call->command);
        calls_.erase(call);
      }
    }
    step_.deliver(std::move(delivery));
  }
}

// The caller may be gone after a failed release, and its claim must not block the others for ever.
void ClaimClient::note_timeout(const ClaimCommand& command) {
  if (command.verb == ClaimVerb::kRelease) own_.stop_renewing(command.pattern, command.token);
}

void ClaimClient::refuse(const Call& call, Code code, Reason reason, std::string text) {
  ClaimResult result;
  result.pattern = call.command.pattern;
  result.code = code;
  result.reason = reason;
  result.text = std::move(text);
  step_.deliver(ClaimDone{call.command.request, call.command.verb, std::move(result)});
}

// ---- time --------------------------------------------------------------------------------------

// While connected, a holder's request waits for its earlier writes however long they take.
Instant ClaimClient::deadline(const Call& call) const {
  if (call.started || (!call.takes() && link_.attached())) return Instant::never();
  if (call.waits) return call.wait_until;
  return step_.after_transfers(call.wait_until + call.command.timeout);
}

Instant ClaimClient::next_wake() const {
  Instant wake = own_.next_wake(link_.attached());
  if (calls_.size() == started_.size()) return wake;
  for (const Call& call : calls_) wake = std::min(wake, deadline(call));
  return wake;
}

void ClaimClient::tick() {
  own_.time_out_after(step_.after_transfers({}));
  report(own_.tick(step_.now(), [this] { return new_id(); }));
  std::erase_if(calls_, [this](Call& call) {
    if (step_.now() < deadline(call)) return false;
    if (call.waits) return !wait_for_caller(call);
    note_timeout(call.command);
    refuse(call, Code::kTimeout, Reason::kNone,
           "the request was not sent, because earlier calls on the same keys were not answered in "
           "time");
    return true;
  });
}

void ClaimClient::finish() {
  if (!link_.attached()) return;
  // A grant may be in transit, and only the repeats of its request keep it from expiring.
  if (link_is_slow()) own_.resume_repeating_except({}, step_.now());
  own_.renew_due(step_.now(), [this] { return new_id(); });
  const bool may_repeat_work = follower_.may_repeat_work();
  if (!may_repeat_work && std::exchange(withheld_take_, false)) own_.ask_again(step_.now());
  for (ClaimRequest& request : own_.to_send(step_.now())) {
    if (may_repeat_work && is_task_key(request.pattern) && own_.is_take(request.request)) {
      withheld_take_ = true;
      continue;
    }
    request.session = link_.session();
    link_.send(make_message(std::move(request)));
  }
}

void ClaimClient::on_ended(const Error& error) {
  step_.deliver_all(own_.end(error));
  started_.clear();
  for (const Call& call : std::exchange(calls_, {}))
    if (!call.started) step_.fail(call.command.request, error);
}

}  // namespace waggle::agent_core
