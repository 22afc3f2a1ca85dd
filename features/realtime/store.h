#pragma once

// The authoritative state of a category: versions, vector clocks, conflicts and frames.

#include <algorithm>
#include <map>

#include "features/realtime/predicted_table.h"
#include "features/realtime/step.h"

namespace waggle::realtime {

class Store {
 public:
  Store() = default;
  // Versions, clock entries and conflict ids start after `version`.
  explicit Store(std::uint64_t version)
      : initial_version_(version), version_(version), sealed_version_(version) {}

  [[nodiscard]] const Table& table() const { return table_; }
  [[nodiscard]] const Timeline& history() const { return history_; }
  [[nodiscard]] const PredictedTable& predictions() const { return predictions_; }
  // Has the same ticks as history().
  [[nodiscard]] const Timeline& prediction_history() const { return prediction_history_; }
  [[nodiscard]] std::uint64_t version() const { return version_; }
  // No version, clock entry or conflict id so far is greater.
  [[nodiscard]] std::uint64_t last_number() const { return std::max(version_, last_conflict_); }
  [[nodiscard]] bool has_unsealed_changes() const { return sealed_version_ != version_; }
  [[nodiscard]] bool unused() const { return version_ == initial_version_ && parked_.empty(); }
  [[nodiscard]] bool empty() const {
    return table_.entities().empty() && predictions_.empty() && parked_.empty();
  }
  // Only the real state.
  [[nodiscard]] Snapshot snapshot(std::uint64_t tick) const;

  // Applies a set, a removal or a resolution. The answer has its code, text and conflict.
  [[nodiscard]] Answer apply(const Update& update, const std::string& agent, std::uint64_t tick);
  // Applies a predicted set, which leaves the real state as it is.
  [[nodiscard]] Answer predict(const Update& update, const std::string& agent, Millis uptime);
  void expire_predictions(Millis uptime);
  void drop_predictions();
  // Applies what a step function returned.
  [[nodiscard]] Answer commit(const StepResult& result, const Input& input, std::uint64_t tick);
  // Adds the current state to the history. Later changes belong to a later tick.
  void seal(std::uint64_t tick);
  // Removes all keys and conflicts. Versions keep increasing.
  void clear();

 private:
  [[nodiscard]] Answer resolve(const Update& update, Entity stamp);
  [[nodiscard]] Answer settle(Conflict conflict, Entity stamp, bool update_is_newer);
  [[nodiscard]] Answer park(const Conflict& conflict);
  [[nodiscard]] Answer set(const std::string& key, const std::optional<std::string>& state,
                           Entity stamp);
  [[nodiscard]] Answer write(const Writes& writes, Entity stamp);

  Table table_;
  Timeline history_;
  PredictedTable predictions_;
  Timeline prediction_history_;
  std::uint64_t initial_version_ = 0;
  std::uint64_t version_ = 0;
  std::uint64_t sealed_version_ = 0;
  std::uint64_t last_conflict_ = initial_version_;
  // New clock entries start above all discarded ones, so an old clock never matches.
  std::uint64_t clock_floor_ = initial_version_;
  std::map<std::string, std::string> removers_;  // the last writer of recently removed keys
  std::map<std::uint64_t, Conflict> parked_;
};

}  // namespace waggle::realtime
