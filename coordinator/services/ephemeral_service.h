#pragma once

// Ephemeral keys live in memory only and disappear with their writer's session or their time to
// live. They bypass the ledger and have their own revisions.

#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "coordinator/admission/read_filter.h"
#include "coordinator/admission/write_rules.h"
#include "coordinator/services/ephemeral_keys.h"
#include "coordinator/services/ephemeral_writers.h"
#include "coordinator/services/publisher.h"
#include "coordinator/state/step_context.h"
#include "protocol/messages/queries.h"

namespace waggle::coord {

// Splits `changes` into frame-sized runs, at least one, and calls `each(run, is_last)`.
void for_each_frame(std::vector<Change> changes,
                    const std::function<void(std::vector<Change>, bool)>& each);

class EphemeralService final : public SwarmService {
 public:
  EphemeralService(StepContext& step, Ledger& ledger, const ReadFilter& filter,
                   const WriteRules& rules, Publisher& publisher)
      : step_(step),
        filter_(filter),
        rules_(rules),
        publisher_(publisher),
        writers_(step, ledger.tables()) {}

  [[nodiscard]] const EphemeralKeys& keys() const { return keys_; }
  void resume_after(Revision last) { keys_.resume_after(last); }
  // `observer` receives the changes of each group before they are broadcast.
  void set_observer(std::function<void(const std::vector<Change>&)> observer) {
    observer_ = std::move(observer);
  }
  void on_write(Session& session, const EphemeralWrite& write);
  // Adds the matching ephemeral keys to a page of durable ones.
  void merge_into_listing(const ListQuery& list, QueryResult& result) const;

  void restore() override { writers_.restore(); }
  void sweep() override;
  void on_access_changed() override;
  void on_session_ended(const Session& ended, const Session* successor) override;
  void flush() override;
  void check_invariants() const override { keys_.check_invariants(); }

 private:
  [[nodiscard]] std::optional<EphemeralRefusal> apply(const Session& session,
                                                      const EphemeralEntry& entry);

  StepContext& step_;
  const ReadFilter& filter_;
  const WriteRules& rules_;
  Publisher& publisher_;
  EphemeralKeys keys_;
  EphemeralWriters writers_;
  std::function<void(const std::vector<Change>&)> observer_;
};

}  // namespace waggle::coord
