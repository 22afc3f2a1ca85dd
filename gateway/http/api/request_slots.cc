#include "gateway/http/api/request_slots.h"

#include <algorithm>

#include <fmt/format.h>

namespace waggle::gateway::http {
namespace {

std::unexpected<Error> too_many(const char* what, std::size_t limit) {
  return failed(Code::kOverloaded,
                fmt::format("too many {} (the limit is {}); retry later, or raise http.connections "
                            "and the open file limit",
                            what, limit));
}

}  // namespace

RequestSlots::RequestSlots(std::size_t connections)
    : total_max_(connections - std::max<std::size_t>(connections / 8, 1)),
      lasting_max_(std::min(connections * 3 / 4, total_max_ - 1)) {}

std::size_t RequestSlots::count(Use use) const {
  const MutexLock lock(mutex_);
  return used_[static_cast<std::size_t>(use)];
}

RequestSlots::Slot::~Slot() {
  if (!use_) return;
  const MutexLock lock(slots_.mutex_);
  --slots_.used(*use_);
}

Status RequestSlots::Slot::use_for(Use use) {
  const MutexLock lock(slots_.mutex_);
  const std::size_t lasting = slots_.used(Use::kWait) + slots_.used(Use::kStream);
  if (!use_ && lasting + slots_.used(Use::kShort) >= slots_.total_max_)
    return too_many("requests in progress", slots_.total_max_);
  const bool starts_lasting = use != Use::kShort && use_.value_or(Use::kShort) == Use::kShort;
  if (starts_lasting && lasting >= slots_.lasting_max_)
    return too_many("waits and open streams", slots_.lasting_max_);
  if (use_) --slots_.used(*use_);
  ++slots_.used(use);
  use_ = use;
  return {};
}

}  // namespace waggle::gateway::http
