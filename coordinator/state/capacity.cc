#include "coordinator/state/capacity.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace waggle::coord {
namespace {

constexpr std::uint64_t kStepBytesMin = std::uint64_t{512} << 10;
constexpr std::int64_t kMemoryStepBytes = std::int64_t{16} << 20;

bool exceeds(std::uint64_t used, std::uint64_t limit, Purpose purpose) {
  return used > limit && used - limit > margin_of(limit, purpose);
}

}  // namespace

std::uint64_t margin_of(std::uint64_t limit, Purpose purpose) {
  return std::max(limit / 8, kStepBytesMin) * std::to_underlying(purpose);
}

bool Capacity::has_room_for(Purpose purpose) const {
  return has_disk_for(purpose) && !is_full(purpose) &&
         !exceeds(state_.detached_bytes(), step_.options().detached_quota(), purpose);
}

bool Capacity::is_full(Purpose purpose) const {
  return purpose != Purpose::kFinish &&
         (exceeds(state_.bytes(), step_.options().state_bytes_max, purpose) ||
          step_.memory_room() < -kMemoryStepBytes * std::to_underlying(purpose));
}

bool Capacity::has_disk_for(Purpose purpose) const {
  if (step_.writable()) return true;
  if (!step_.may_delete() || purpose == Purpose::kNewWork) return false;
  if (purpose == Purpose::kFinish) return true;
  return (purpose == Purpose::kProgress ? step_.progress_room() : step_.start_room()) > 0;
}

std::string Capacity::full_text() const {
  if (const std::uint64_t limit = step_.options().state_bytes_max; state_.bytes() > limit)
    return fmt::format(
        "the swarm's state has {} bytes, at most {} are allowed; {}, or raise "
        "limits.state_bytes_max",
        state_.bytes(), limit, kHowToMakeRoom);
  if (!step_.memory_is_short())
    return fmt::format("detached values are full; {}, or raise limits.detached_bytes_max",
                       kHowToMakeRoom);
  return fmt::format(
      "the coordinator has used up its memory budget; {}, or give it more memory "
      "(coordinator.memory_budget)",
      kHowToMakeRoom);
}

Outcome Capacity::deferral(Reason reason) const {
  Outcome outcome;
  outcome.code = reason == Reason::kDiskFull ? Code::kUnavailable : Code::kOverloaded;
  outcome.reason = reason;
  outcome.revision = state_.head();
  outcome.text = reason == Reason::kDiskFull ? step_.read_only_reason() : full_text();
  return outcome;
}

std::optional<Outcome> Capacity::admit(Purpose purpose, std::int64_t added_bytes) {
  if (purpose == Purpose::kProgress && added_bytes > 0) note_task_data();
  // Every write lengthens the log, so only one that frees bytes earns a part of the disk's reserve.
  if (!has_disk_for(added_bytes < 0 ? std::max(purpose, Purpose::kFollowUp) : purpose)) {
    step_.count("refused_disk_full");
    return deferral(Reason::kDiskFull);
  }
  if (added_bytes <= 0 || !is_full(purpose)) return std::nullopt;
  step_.count("overloaded");
  return deferral(Reason::kStateFull);
}

// Tasks that leave no data behind free room, so they run however full the state is.
std::optional<Outcome> Capacity::check_assignment() const {
  if (!has_disk_for(Purpose::kStart)) return deferral(Reason::kDiskFull);
  if (tasks_add_data_ && !has_room_for(Purpose::kStart)) return deferral(Reason::kStateFull);
  return std::nullopt;
}

}  // namespace waggle::coord
