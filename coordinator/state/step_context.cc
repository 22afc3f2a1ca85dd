#include "coordinator/state/step_context.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/limits.h"
#include "protocol/messages/session.h"
#include "protocol/messages/updates.h"
#include "protocol/storage/epoch_family.h"
#include "protocol/storage/revision_bump.h"
#include "protocol/storage/side_tables.h"
#include "protocol/storage/store_reads.h"
#include "protocol/storage/swarm_epoch.h"
#include "protocol/values/detached.h"
#include "protocol/values/value_answers.h"

namespace waggle::coord {
namespace {

constexpr std::int64_t kErrorReplyIntervalMillis = 200;
// After a restart, every agent may name its old session at once.
constexpr std::size_t kMaxErrorReplyPeers = limits::kSessions;

}  // namespace

StepContext::StepContext(CoordinatorOptions options, CoordinatorState& recovered)
    : options_(std::move(options)),
      random_(options_.seed),
      start_(random_.id<StartId>()),
      store_(recovered.store),
      store_dirty_(!store_.epoch || options_.new_epoch),
      space_{options_.not_writable.empty(), options_.not_writable, options_.may_delete},
      sessions_(options_.beat) {
  if (store_dirty_)
    begin_epoch(store_, recovered.swarms, in_family_of(store_.epoch, random_.id<Epoch>()));
  if (options_.new_epoch && options_.bump_wall_millis)
    bump_revisions(store_, recovered.swarms, *options_.bump_wall_millis);
  for (SwarmRow& swarm : recovered.swarms) {
    if (store_dirty_ && options_.own_epochs) take_own_epoch(store_, swarm);
    if (store_dirty_ && swarm.own_epoch)
      swarm.own_epoch->epoch = in_family_of(swarm.lineage.back().epoch, swarm.own_epoch->epoch);
    recovered_[swarm.swarm] = {epoch_of(store_, swarm), swarm.deleted};
  }
}

Epoch StepContext::epoch(const SwarmId& swarm) const {
  if (const auto found = recovered_.find(swarm); found != recovered_.end())
    return found->second.epoch;
  if (!options_.own_epochs) return store_.epoch;
  if (!last_own_epoch_.second || last_own_epoch_.first != swarm)
    last_own_epoch_ = {swarm, own_epoch(store_.epoch, swarm)};
  return last_own_epoch_.second;
}

bool StepContext::detaches(std::string_view key, const Metadata& metadata) const {
  return (!metadata.empty() && metadata.contains(kDetachMetadata)) ||
         (options_.policies.detach_any() && policy(key).detach);
}

bool StepContext::restarted_within(const SwarmId& swarm, Millis period) const {
  if (uptime() >= period) return false;
  const auto found = recovered_.find(swarm);
  return found != recovered_.end() && !found->second.deleted;
}

void StepContext::begin(const Now& now, Actions& actions) {
  now_ = now;
  actions_ = &actions;
  if (!started_at_) started_at_ = now.monotonic;
}

void StepContext::store_schedules(std::vector<StoredSchedule> schedules) {
  if (schedules == store_.schedules) return;
  store_.schedules = std::move(schedules);
  schedules_dirty_ = true;
}

void StepContext::finish_group() {
  if (schedules_dirty_ || store_dirty_) rows().insert(rows().begin(), store_);
  schedules_dirty_ = store_dirty_ = false;
  if (needs_sync(rows())) actions_->persist.sync = true;
  for (auto& [session, pending] : results_) send_results(session, pending);
  results_.clear();
  group_bytes_ = 0;
}

void StepContext::emit(Send action) {
  actions_->send.push_back(std::move(action));
}

void StepContext::expect_sends(std::size_t count) {
  std::vector<Send>& sends = actions_->send;
  if (sends.size() + count > sends.capacity()) sends.reserve(2 * (sends.size() + count));
}

void StepContext::deliver(Delivery delivery) {
  actions_->deliver.push_back(std::move(delivery));
}

void StepContext::send(const PeerId& peer, MessagePtr message) {
  const bool is_batch = is_one_of<DeltaChunk, SubmitResult>(*message);
  const bool has_values = needs_values(*message, /*holds_stubs=*/false);
  const Session* const session = is_batch || has_values ? sessions().by_peer(peer) : nullptr;
  const SessionOptions options = session != nullptr ? session->options : SessionOptions();
  const Packing compression = is_batch ? options.compression : Packing::kNone;
  if (!has_values || !needs_values(*message, options.holds_stubs))
    emit(SendTo{peer, std::move(message), compression});
  else if (session != nullptr)  // otherwise its agent asks again in its next session
    emit(SendValues{peer, session->swarm, std::move(message), compression});
}

void StepContext::send_error(const Session& session, RequestId request, Code code,
                             std::string text) {
  send(session.peer, make_message(ErrorReply{session.id, request, code, std::move(text)}));
}

void StepContext::refuse_hello(const PeerId& peer, Code code, std::string text,
                               std::int64_t retry_millis) {
  count("hellos_refused");
  send(peer, make_message(Refused{code, retry_millis, std::move(text)}));
}

void StepContext::send_no_session(const PeerId& peer, SessionId session) {
  count("no_session");
  if (last_error_reply_.size() >= kMaxErrorReplyPeers) return;
  const auto [last, inserted] = last_error_reply_.try_emplace(peer, now_.monotonic);
  if (!inserted) {
    if (now_.monotonic - last->second < Millis{kErrorReplyIntervalMillis}) return;
    last->second = now_.monotonic;
  }
  send(peer, make_message(NoSession{session}));
}

bool StepContext::may_send_error_reply(const PeerId& peer) {
  return last_error_reply_.size() < kMaxErrorReplyPeers &&
         last_error_reply_.try_emplace(peer, now()).second;
}

void StepContext::sweep() {
  std::erase_if(last_error_reply_, [&](const auto& entry) {
    return now_.monotonic - entry.second > Millis{kErrorReplyIntervalMillis};
  });
}

void StepContext::choose_packing(std::vector<Change>& changes) const {
  if (!options_.policies.choose_packing()) return;
  for (Change& change : changes) change.packing = options_.policies.of(change.key.value()).packing;
}

std::vector<MutationResult>& StepContext::results_for(const Session& session) {
  PendingResults& pending = results_[session.id];
  pending.peer = session.peer;
  pending.epoch = epoch(session.swarm);
  return pending.results;
}

void StepContext::count(const char* name, std::uint64_t amount) {
  counters_[counter_name_.assign(name)] += amount;
}

// A conflict's outcome carries the current record, so the results may need several frames.
void StepContext::send_results(SessionId session, PendingResults& pending) {
  std::vector<MutationResult>& results = pending.results;
  const auto send_part = [&](std::vector<MutationResult> part) {
    send(pending.peer, make_message(SubmitResult{session, pending.epoch, std::move(part)}));
  };
  auto first = results.begin();
  std::size_t bytes = 0;
  for (auto next = first; next != results.end(); ++next) {
    const std::size_t size = wire_size(next->outcome) * (1 + next->followers);
    if (next != first && bytes + size > limits::kResultBytes) {
      send_part({std::make_move_iterator(first), std::make_move_iterator(next)});
      first = next;
      bytes = 0;
    }
    bytes += size;
  }
  results.erase(results.begin(), first);
  if (!results.empty()) send_part(std::move(results));
}

}  // namespace waggle::coord
