#include "coordinator/realtime/realtime_service.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "coordinator/realtime/category.h"
#include "protocol/storage/revision_bump.h"

namespace waggle::coord {

RealtimeService::RealtimeService(StepContext& step, const Ledger& ledger, AccessControl& access,
                                 const Claims& claims)
    : step_(step), ledger_(ledger), access_(access), claims_(claims) {}

RealtimeService::~RealtimeService() = default;

// Versions are not stored. If an earlier coordinator or a deleted swarm may have issued some, they
// continue from the wall clock in microseconds, like revisions.
void RealtimeService::restore() {
  if (!step_.has_predecessor() && !ledger_.head() && step_.options().level != Level::kMemory)
    return;
  closed_version_ = next_base(0, step_.wall_millis()) + step_.start_id().value() % 1'000;
}

Instant RealtimeService::since_start(Instant instant) const {
  return Instant{} + step_.uptime() + (instant - step_.now());
}

void RealtimeService::on_packet(const Session& session, const RealtimePacket& message) {
  Result<realtime::UpPacket> packet = realtime::decode_up(message.payload);
  if (!packet || packet->writes() != message.writes)
    return step_.send_error(
        session, message.request, Code::kRejected,
        packet ? "the real-time packet miscounts its writes" : packet.error().text);
  if (const auto closed = closed_packets_.find(session.id);
      closed != closed_packets_.end() && packet->number <= closed->second)
    return;
  const Result<realtime::Category*> category = open(session, packet->category);
  if (!category) {
    const realtime::DownPacket refusal{.category = packet->category, .error = category.error()};
    refusals_.emplace_back(
        SendTo{session.peer,
               make_message(RealtimePacket{session.id, message.request, 0, encode(refusal)})});
    return;
  }
  active_until_ = step_.now() + realtime::kActivePeriod;
  (*category)->on_packet(session, message.request, *std::move(packet), since_start(step_.now()));
}

Result<realtime::Category*> RealtimeService::open(const Session& session, const std::string& name) {
  if (const Violation denied =
          access_.check_pattern(session, Act::kRead, realtime::claim_pattern(name)))
    return failed(Code::kDenied, *denied);
  if (const auto found = categories_.find(name); found != categories_.end())
    return found->second.get();
  // Watching creates a category, so readers could otherwise leave no room for writers.
  const bool may_write = session.role != Role::kObserver &&
                         session.rights->allows_some(Act::kWrite, realtime::claim_pattern(name));
  const std::size_t limit = may_write ? realtime::kCategories : realtime::kCategories / 2;
  if (categories_.size() >= limit) sweep();
  while (categories_.size() >= limit)
    if (!close_vacant())
      return failed(Code::kOverloaded,
                    fmt::format("cannot open '{}': the swarm already has {} real-time categories",
                                name, categories_.size()));
  auto category =
      std::make_unique<realtime::Category>(name, step_, access_, claims_, closed_version_);
  return categories_.emplace(name, std::move(category)).first->second.get();
}

bool RealtimeService::close_vacant() {
  auto oldest = categories_.end();
  for (auto next = categories_.begin(); next != categories_.end(); ++next)
    if (next->second->vacant(since_start(step_.now())) &&
        (oldest == categories_.end() ||
         next->second->last_packet() < oldest->second->last_packet()))
      oldest = next;
  if (oldest == categories_.end()) return false;
  for (const auto& [session, stream] : oldest->second->streams())
    closed_packets_[session] = std::max(closed_packets_[session], stream.packet_number());
  close(oldest);
  return true;
}

RealtimeService::Categories::iterator RealtimeService::close(Categories::iterator category) {
  closed_version_ = std::max(closed_version_, category->second->last_number());
  return categories_.erase(category);
}

bool RealtimeService::express(Instant now, ExpressActions& actions) {
  for (Send& refusal : std::exchange(refusals_, {})) actions.send.push_back(std::move(refusal));
  bool active = now < active_until_;
  for (const auto& [name, category] : categories_) {
    const Instant wake = category->flush(since_start(now), actions.send);
    if (wake == Instant::never()) continue;
    actions.wake_at = std::min(actions.wake_at, now + (wake - since_start(now)));
    active = true;
  }
  return active;
}

bool RealtimeService::unused() const {
  return std::ranges::all_of(categories_, [](const auto& entry) { return entry.second->unused(); });
}

void RealtimeService::sweep() {
  for (auto next = categories_.begin(); next != categories_.end();) {
    next->second->drop_ended_sessions();
    next = next->second->expired(since_start(step_.now())) ? close(next) : std::next(next);
  }
  std::erase_if(closed_packets_,
                [&](const auto& entry) { return !step_.sessions().all().contains(entry.first); });
}

void RealtimeService::on_clear() {
  for (const auto& [name, category] : categories_) category->clear(since_start(step_.now()));
}

}  // namespace waggle::coord
