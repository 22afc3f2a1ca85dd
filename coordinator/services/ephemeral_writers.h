#pragma once

// Remembers which process wrote or deleted each ephemeral key last, also across restarts, so that
// no other process republishes an older value. Only a change of writer waits for the disk.

#include "coordinator/services/ephemeral_keys.h"
#include "coordinator/state/stored_names.h"
#include "protocol/messages/ephemeral.h"

namespace waggle::coord {

class EphemeralWriters {
 public:
  EphemeralWriters(StepContext& step, SideTables& tables) : step_(step), tables_(tables) {}

  void restore() {
    writers_.restore();
    restored_ = {step_.now(), step_.wall_millis()};
  }
  // True if the entry repeats a write that another process may have replaced since.
  [[nodiscard]] bool is_superseded(const Session& session, const EphemeralEntry& entry) const;
  void on_applied(const Session& session, const EphemeralEntry& entry);
  // Stores new writers, and forgets the oldest ones of absent keys if there are too many.
  void sweep(const EphemeralKeys& keys);

 private:
  // The latest time at which the note can have been made.
  [[nodiscard]] Instant latest_time(const StoredNames::Note& note) const;
  void prune(const EphemeralKeys& keys);

  StepContext& step_;
  SideTables& tables_;
  // The process, and when it became the key's writer.
  StoredNames writers_{tables_, AuxTable::kEphemeralWriters};
  Now restored_{};  // relates the timestamps of restored notes to the monotonic clock
  bool unstored_ = false;
};

}  // namespace waggle::coord
