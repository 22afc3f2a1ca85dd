#pragma once

// Stores which read rules applied to which revisions of a swarm. A delta is complete only for a
// reader that may read the same keys as at its cursor, and most cursors do not name the rules.
//
// Each change of the rules is an empty commit, so that the cursors before and after it differ.

#include <optional>
#include <string>
#include <vector>

#include "coordinator/admission/access_control.h"
#include "coordinator/state/ledger.h"

namespace waggle::coord {

class ViewHistory {
 public:
  ViewHistory(Ledger& ledger) : ledger_(ledger), tables_(ledger.tables()) {}

  void restore();
  // Records that these rules apply from now on. Null rules allow everything.
  void record(StepContext& step, const AccessRulesPtr& rules);
  // See Welcome::other_view_through.
  [[nodiscard]] Revision other_view_through(const Session& session) const;

 private:
  struct Period {
    Revision after;
    std::string grants;  // encoded
    AccessRules rules;
  };
  friend void layout(Fields& fields, std::vector<Period>& periods);

  Ledger& ledger_;
  SideTables& tables_;
  std::vector<Period> periods_;  // oldest first; empty until there are rules
  std::optional<AccessRulesPtr> recorded_;
};

}  // namespace waggle::coord
