#include "agent/following/follower.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/limits.h"
#include "protocol/sessions/actor.h"
#include "protocol/sessions/bound_cursor.h"

namespace waggle::agent_core {
namespace {

constexpr Millis kProgressInterval{1'000};

}  // namespace

Follower::Follower(const Parts& parts, std::uint64_t stored_view)
    : step_(parts.step),
      link_(parts.link),
      replica_(parts.replica),
      ephemeral_(parts.ephemeral),
      outbox_(parts.outbox),
      held_view_(stored_view) {}

void Follower::catch_up(RequestId request) {
  if (link_.ended()) return step_.fail(request, link_.ended_error());
  if (catch_ups_.size() >= limits::kWaitingRequests)
    return step_.fail(request,
                      {Code::kOverloaded, "too many pending catch-up requests; retry later"});
  catch_ups_.push_back(request);
  on_catch_up_requested();
}

void Follower::subscribe(const SubscriptionCommand& command) {
  step_.fail(command.request,
             {Code::kRejected,
              "this agent holds the whole swarm; start it as a partial replica (--subscribe or "
              "--partial) to use subscriptions"});
}

void Follower::on_welcome(const Welcome& welcome) {
  awaits_new_epoch_ = replica_.holds_state() && !same_epoch();
  // A welcome may arrive late. Only a restarted coordinator can have lost what it published.
  rolled_back_ =
      same_epoch() && replica_.cursor().revision > welcome.head && welcome.start != moved_in_;
  const std::tuple source(welcome.start, welcome.epoch, welcome.view);
  if (std::exchange(source_, source) != source) drop_unfinished();
}

void Follower::note_catch_up_begun() {
  answerable_ = catch_ups_.size();
  catch_up_began_ = step_.now();
}

void Follower::note_partial_catch_up() {
  if (step_.now() - catch_up_began_ >= kProgressInterval)
    note_progress({.receiving_for = {}, .bulk = true});
}

void Follower::note_progress(const SlowTransfer& transfer) {
  step_.note_transfer();
  if (step_.now() < next_progress_) return;
  next_progress_ = step_.now() + kProgressInterval;
  const std::optional<Progress> whole = progress();
  if (!whole || !transfer.bulk) return step_.deliver(Progress{});
  step_.deliver(Progress{whole->done + transfer.received,
                         std::max(whole->expected, whole->done + transfer.total)});
}

void Follower::on_ended(const Error& error) {
  for (const RequestId request : std::exchange(catch_ups_, {})) step_.fail(request, error);
}

void Follower::report_caught_up(CaughtUp caught_up) {
  caught_up.state_bytes = replica_.bytes();
  link_.hasten_first_heartbeat();
  if (link_.state() == Link::kBehind) link_.report(Link::kAttached, Code::kCommitted, {});
  // A request made during the catch-up may concern later commits, so it waits for the next one.
  const auto later = catch_ups_.begin() + static_cast<std::ptrdiff_t>(answerable_);
  std::vector<RequestId> answered(catch_ups_.begin(), later);
  catch_ups_.erase(catch_ups_.begin(), later);
  if (answered.empty()) answered.emplace_back();
  for (const RequestId request : answered) {
    caught_up.request = request;
    step_.deliver(caught_up);
  }
}

void Follower::adopt_history(Revision at, const std::vector<OwnThrough>& applied) {
  const bool new_epoch = replica_.holds_state() && !same_epoch();
  if (std::exchange(rolled_back_, false))
    step_.notify(&Component::on_rolled_back, link_.welcome().head);
  if (std::exchange(awaits_new_epoch_, false) || new_epoch) {
    replica_.advance({link_.epoch(), at});
    step_.notify(&Component::on_epoch_changed, applied);
  }
}

void Follower::advance(const Cursor& cursor) {
  replica_.advance(cursor);
  replica_.set_source_level(link_.welcome().level);
  moved_in_ = link_.welcome().start;
  step_.notify(&Component::on_cursor_moved);
}

void Follower::deliver(StateChanged change) {
  if (!change.from.epoch && step_.options().start_from_head) change.changes.clear();
  // A replica that was loaded under other rules is about to be replaced.
  change.resume =
      same_view() ? bind_to_rules(change.to, link_.welcome()) : Cursor{change.to.epoch, {}};
  step_.deliver(std::move(change));
}

void Follower::note_overruled(const Change& change, std::vector<WriteOverruled>& overruled) const {
  const Choice* const choice = change.record->choice.get();
  if (choice == nullptr || choice->writer.agent != step_.options().agent ||
      has_client_tag(choice->writer.incarnation) || !replica_.holds_state())
    return;
  const RecordPtr held = replica_.find(change.key);
  if (held &&
      (held->version == change.record->version || (held->choice && *held->choice == *choice)))
    return;
  overruled.push_back(
      {change.key, choice->writer.incarnation, choice->writer.seq, choice->over, change.record});
}

Status Follower::not_arrived(const Key& key) {
  return failed(Code::kUnavailable, fmt::format("this write depends on the value of '{}', which "
                                                "has not arrived yet; read the key, then retry",
                                                key.value()));
}

}  // namespace waggle::agent_core
