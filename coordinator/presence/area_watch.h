#pragma once

// One watch: tracks what its reader was last told, and queues the entities for which that may be
// out of date. Events are made from the current state when their turn comes, so changes coalesce.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "coordinator/delivery/delivery_scheduler.h"
#include "coordinator/state/step_context.h"
#include "features/presence/matcher.h"
#include "features/presence/name_table.h"

namespace waggle::coord {

class AreaWatch {
 public:
  using Scheduler = DeliveryScheduler<std::string>;

  // Owns the scheduler's stream `id`. `space` may be null.
  AreaWatch(const StepContext& step, Scheduler& scheduler, std::uint64_t id,
            presence::WatchCall call, presence::Viewer viewer, const presence::Space* space);
  ~AreaWatch() { scheduler_.remove(id_); }
  AreaWatch(const AreaWatch&) = delete;
  AreaWatch& operator=(const AreaWatch&) = delete;

  [[nodiscard]] const presence::WatchCall& call() const { return call_; }
  // `space` is null if it is about to be destroyed.
  void on_changed(const presence::Space* space);
  [[nodiscard]] std::size_t take_routing_cost() {
    return matcher_ ? matcher_->take_routing_cost() : 0;
  }
  // The event for an item that the scheduler released, if the reader needs one.
  [[nodiscard]] std::optional<presence::WatchEvent> event_for(const std::string& item);

  // Makes all changes due now, if the consistency level demands that. Limits apply again after
  // resume_pacing().
  void enforce_consistency(bool before_query);
  void resume_pacing();
  [[nodiscard]] Instant stale_at() const { return stale_at_; }

  [[nodiscard]] Instant ends_at() const { return ends_at_; }
  [[nodiscard]] const std::string& end_reason() const { return end_reason_; }

 private:
  struct Shown {
    presence::Sighting sighting;
    Instant sent;
  };

  void retarget(const presence::Space* space);
  void queue_all();
  void queue(const std::string& entity);
  [[nodiscard]] const presence::Entity* matching(const std::string& entity, double& metres) const;

  const StepContext& step_;
  Scheduler& scheduler_;
  const std::uint64_t id_;
  const presence::WatchCall call_;
  const presence::Viewer viewer_;
  std::optional<presence::Matcher>
      matcher_;  // empty while the space or the followed entity is absent
  presence::NameTable<Shown> shown_;
  bool ready_ = false;
  bool unpaced_ = false;
  Instant stale_at_ = Instant::never();
  Instant ends_at_ = Instant::never();
  std::string end_reason_ = presence::kWatchExpired;
};

}  // namespace waggle::coord
