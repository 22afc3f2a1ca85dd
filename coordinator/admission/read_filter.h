#pragma once

// Decides which records of a swarm a reader may see, and removes the rest from replies.

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/proposal.h"
#include "coordinator/admission/access_control.h"
#include "coordinator/state/ledger.h"

namespace waggle::coord {

// The first key that the proposal would write and that `rights` cannot read.
[[nodiscard]] std::optional<Key> first_unreadable_write(const Rights& rights,
                                                        const Proposal& proposal);

class ReadFilter {
 public:
  ReadFilter(const Ledger& ledger, AccessControl& access)
      : ledger_(ledger), access_(access), public_rights_(access.public_rights(ledger.id())) {}

  // Picks up new access rules. Returns true if the public rights changed.
  [[nodiscard]] bool refresh();
  [[nodiscard]] const RightsPtr& public_rights() const { return public_rights_; }
  [[nodiscard]] bool is_public(const Key& key) const;
  // The state digest, or zeros if some keys are private.
  [[nodiscard]] Hash128 public_digest() const;

  // A proposal contains the values it would write, so those keys must be readable too. `record` may
  // be null.
  [[nodiscard]] bool may_read(const Rights& rights, const Key& key, const Record* record) const;
  // A predicate over the current keys, which never include mail. It refers to `rights`.
  [[nodiscard]] SwarmState::Shown visible_to(const Rights& rights) const;
  // Logs a denial.
  [[nodiscard]] Violation check_read(const Session& session, const Key& key) const;
  // Returns the number of changes removed, apart from mail, which no reader could fetch.
  [[nodiscard]] std::uint64_t remove_unreadable(const Rights& rights,
                                                std::vector<Change>& changes) const;
  // Removes what a refusal would reveal about a record that the writer may not read.
  void redact(const Session& session, Outcome& outcome) const;
  // Completes a stored outcome, which omits large records, and redacts it by the current rights.
  [[nodiscard]] Outcome prepare_resend(const Session& session, Outcome outcome) const;

 private:
  const Ledger& ledger_;
  AccessControl& access_;
  RightsPtr public_rights_;
  // Cache: for a proposal's key, its version and the keys it would write.
  mutable std::map<Key, std::pair<Revision, std::vector<Key>>> proposal_writes_;
};

}  // namespace waggle::coord
