#pragma once

// An agent's copy of a joined category: the received frames, the coordinator's clock, and the
// prediction that replays unacknowledged updates on top of the latest frame. States that a sender
// has marked as predicted are kept apart, and are laid over what the application reads.

#include <map>
#include <utility>

#include "features/realtime/packets.h"
#include "features/realtime/predicted_table.h"

namespace waggle::realtime {

struct Prediction {
  std::optional<std::string> state;  // of the update's key; unset: absent
};

class Mirror {
 public:
  Mirror(std::string agent, SimulationPtr simulation)
      : agent_(std::move(agent)), simulation_(std::move(simulation)) {}

  [[nodiscard]] const Simulation& simulation() const { return *simulation_; }
  [[nodiscard]] const Timeline& history() const { return history_; }
  // True once a frame of the current session has arrived.
  [[nodiscard]] bool connected() const { return connected_; }

  // Returns true if the packet held a new frame.
  bool on_packet(const DownPacket& packet, Instant now);
  // The frames stay visible until the next session replaces them, but the marked states go.
  void disconnect();
  // Also makes the next change list every entity again.
  void rejoin(SimulationPtr simulation);

  // Fills in the ticks that the application left out.
  void stamp(Update& update, Instant now) const;
  // Returns nothing for an update that cannot be predicted.
  std::optional<Prediction> predict(std::uint64_t sequence, const Update& update, Instant now);
  void retract(std::uint64_t sequence);

  // A marked state expires even if no frame arrives.
  void expire(Instant now) { marked_.expire(server_uptime(now)); }
  [[nodiscard]] Instant next_expiry() const;

  [[nodiscard]] View view(Instant now);
  // What changed since the last call, if anything.
  [[nodiscard]] std::optional<Change> take_change(Instant now);

 private:
  [[nodiscard]] Result<PredictedTable> marked_states_of(const Frame& frame) const;
  void show_marked_states(View& view, Instant now) const;
  void observe_clock(Duration uptime, Instant now);
  [[nodiscard]] Millis server_uptime(Instant now) const { return {now.millis + clock_offset_}; }
  [[nodiscard]] double view_tick(Instant now) const;
  [[nodiscard]] Table& predicted();
  void replay(const Update& update, Table& table) const;

  std::string agent_;
  SimulationPtr simulation_;
  Timeline history_;
  Timeline marked_history_;  // has the same ticks
  PredictedTable marked_;    // those of the latest frame that have not expired
  bool connected_ = false;
  Duration interpolation_delay_{0};
  std::int64_t clock_offset_ = 0;  // milliseconds
  Instant clock_decayed_;

  // Not in the latest frame. The expiry of a mark counts from the start of the agent's clock.
  std::map<std::uint64_t, Update> unacknowledged_;
  std::optional<Table> predicted_;  // unset: must be replayed

  TablePtr reported_ = history_.latest();
  Table reported_marked_;
  bool report_all_ = true;
};

}  // namespace waggle::realtime
