#pragma once

// What all components of an agent share: the options, the time, randomness, counters, and the
// actions of the current step.

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "agent/component.h"
#include "agent/corrected_clock.h"
#include "agent/options.h"
#include "base/hlc.h"
#include "base/prng.h"
#include "base/time.h"
#include "protocol/calls/resume.h"
#include "protocol/event.h"
#include "protocol/storage/side_tables.h"

namespace waggle::agent_core {

class Step {
 public:
  Step(AgentOptions options, std::vector<AuxRow> stored);

  // Output is possible only between these two calls.
  void begin(const Now& now, Actions& actions);
  void end(Instant wake_at);

  [[nodiscard]] const AgentOptions& options() const { return options_; }
  // The first incarnation of this process, which identifies it to the coordinator.
  [[nodiscard]] Incarnation process() const { return process_; }

  // Numbers the application's writes, offers and claim requests in the order made.
  [[nodiscard]] std::uint64_t next_call() { return ++calls_; }

  [[nodiscard]] const Now& clocks() const { return now_; }
  [[nodiscard]] Instant now() const { return now_.monotonic; }
  [[nodiscard]] Instant in(std::int64_t millis) const {
    return now_.monotonic + std::min(Millis{millis}, kLongestWait);
  }
  // Between half and one and a half times `millis` from now.
  [[nodiscard]] Instant in_about(std::int64_t millis);
  // A transfer that takes long has made progress.
  void note_transfer() { transfers_until_ = now() + kTransferSilence; }
  // An answer that is due at `deadline` may be behind such a transfer, or be that transfer.
  [[nodiscard]] Instant after_transfers(Instant deadline) const {
    return std::max(deadline, transfers_until_);
  }
  [[nodiscard]] Prng& random() { return random_; }

  // The wall clock, corrected by its offset from the coordinator's.
  [[nodiscard]] std::int64_t wall_millis() const { return now_.wall_millis + clock_.offset(); }
  [[nodiscard]] std::int64_t clock_offset() const { return clock_.offset(); }
  [[nodiscard]] HlcClock& hlc() { return hlc_; }
  [[nodiscard]] Hlc timestamp() { return hlc_.tick(wall_millis()); }
  // Also not behind the coordinator's clock. A write must be later than the writes before it, even
  // if those made no version from which the agent could learn their timestamps.
  [[nodiscard]] Hlc write_timestamp() {
    return hlc_.tick(std::max(
        wall_millis(),
        coordinator_millis_ > 0 ? coordinator_millis_ + (now() - coordinator_heard_).count : 0));
  }
  // The coordinator's clock showed this after `asked`. Returns the change of the offset.
  std::int64_t note_coordinator_clock(std::int64_t wall_millis, Instant asked);

  [[nodiscard]] Actions& actions() { return *actions_; }
  [[nodiscard]] std::vector<Row>& rows() { return actions_->persist.rows; }
  [[nodiscard]] SideTables& tables() { return tables_; }
  // Nothing is sent or delivered until this step's rows are on disk.
  void require_sync() { actions_->persist.sync = true; }
  void send(Send send) { actions_->send.push_back(std::move(send)); }
  void deliver(Delivery delivery);
  void deliver_all(std::vector<Delivery> deliveries);
  void fail(RequestId request, Error error) { deliver(CommandFailed{request, std::move(error)}); }

  [[nodiscard]] bool resumable() const { return static_cast<bool>(options_.resumes.first); }
  // Adds to this step's ResumeChanged, and returns its number. REQUIRES: resumable().
  std::uint64_t save(ResumeEntry::Kind kind, std::string name, std::string state);
  // For a step that has only restored what the application already has.
  void discard_saved() { saved_.clear(); }

  void count(const char* name, std::uint64_t amount = 1) { counters_[name] += amount; }
  [[nodiscard]] const std::map<std::string, std::uint64_t>& counters() const { return counters_; }

  void add_component(Component& component) { components_.push_back(&component); }
  void add_filter(DeliveryFilter& filter) { filters_.push_back(&filter); }
  [[nodiscard]] const std::vector<Component*>& components() const { return components_; }
  // Calls a hook on every component, for example notify(&Component::tick).
  template <typename Hook, typename... Args>
  void notify(Hook hook, const Args&... args) {
    for (Component* component : components_) (component->*hook)(args...);
  }

 private:
  static constexpr Millis kTransferSilence{5'000};

  const AgentOptions options_;
  Prng random_;
  const Incarnation process_;
  std::uint64_t calls_ = 0;
  HlcClock hlc_;
  std::int64_t coordinator_millis_ = 0;  // its wall clock at `coordinator_heard_`; 0: unknown
  Instant coordinator_heard_;
  std::map<std::string, std::uint64_t> counters_;
  SideTables tables_;
  CorrectedClock clock_;
  std::vector<Component*> components_;
  std::vector<DeliveryFilter*> filters_;
  Now now_;
  Instant transfers_until_;
  Actions* actions_ = nullptr;
  std::ptrdiff_t first_delivery_ = 0;  // of this step
  std::vector<ResumeEntry> saved_;
  std::uint64_t saves_ = 0;
};

}  // namespace waggle::agent_core
