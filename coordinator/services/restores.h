#pragma once

// Knows the swarm's latest restore, and the operator's decisions to have lost writes sent again.
//
// A restore shows as a change of the epoch's family, or else as a returning agent whose cursor was
// undone. Without either, it looks like any other new epoch.

#include <optional>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/swarm_service.h"
#include "protocol/keys/keyspace.h"

namespace waggle::coord {

class Restores final : public SwarmService, public KeyspaceHandler {
 public:
  Restores(StepContext& step, Ledger& ledger, AccessControl& access)
      : step_(step), ledger_(ledger), access_(access) {}

  // True while workers may be about to say which tasks they have completed in the lost history.
  [[nodiscard]] bool awaits_workers() const { return step_.now() < awaited_until_; }
  [[nodiscard]] const std::vector<ResendRange>& decisions() const { return state_.decisions; }

  [[nodiscard]] bool owns(std::string_view key) const override {
    return key.starts_with(kResendLostKey);
  }
  Outcome apply(const Session& session, const Mutation& mutation, const Author& author) override;

  void restore() override;
  void on_session_opened(const Session& session) override;

 private:
  struct State {
    Revision kept_through;  // by the latest restore
    Epoch noticed_in;       // 0: there was none
    std::int64_t noticed_wall_millis = 0;
    std::vector<ResendRange> decisions;  // oldest first
    friend void layout(Fields& fields, State& state) {
      fields.number(state.kept_through);
      fields.fixed(state.noticed_in);
      fields.number(state.noticed_wall_millis);
      fields.list(state.decisions, kResendRangesMax, [&](ResendRange& range) {
        fields.number(range.after);
        fields.number(range.through);
      });
    }
  };

  void note_restore(Revision kept_through);
  // The last revision that the restore has kept which the operator means.
  [[nodiscard]] Result<Revision> chosen_restore(const Entry& request) const;
  void store();

  StepContext& step_;
  Ledger& ledger_;
  AccessControl& access_;
  State state_;
  Instant awaited_until_{0};
  Instant awaited_at_most_until_{0};
};

}  // namespace waggle::coord
