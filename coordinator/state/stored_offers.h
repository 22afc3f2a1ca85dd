#pragma once

// The part of the history that holds each agent's last offer and report for a key. They have their
// own bounds, so that many offers do not push out the versions.

#include <functional>
#include <vector>

#include "coordinator/state/offer_rows.h"
#include "coordinator/state/version_chains.h"
#include "resolver/merge_rule.h"

namespace waggle {

using Versions = std::vector<RecordPtr>;  // of one key, newest first and without gaps
using RuleOf = std::function<MergeRule(const Key&)>;

class StoredOffers {
 public:
  StoredOffers(SwarmId swarm, std::size_t bytes_max, RuleOf rule_of)
      : swarm_(std::move(swarm)),
        rule_of_(std::move(rule_of)),
        offers_(bytes_max),
        reports_(bytes_max) {}

  // Returns false if the row belongs to another part of the history.
  [[nodiscard]] bool restore(const HistoryRow& row, std::vector<VersionChains::Dropped>& dropped);
  void set(const Key& key, const RecordPtr& offered, std::vector<Row>& rows);
  void set_report(const Key& key, const RecordPtr& reported, std::vector<Row>& rows);
  void forget_all(std::string_view prefix, std::vector<VersionChains::Dropped>& dropped);
  // The byte bound drops versions without a fold(), so an offer names the next one that it needs.
  void note_write(const Key& key, const Record& written, std::vector<Row>& rows);
  // Applies the change that replaced `versions[leaving]` to its writer's earlier offer.
  void fold(const Key& key, const Versions& versions, std::size_t leaving, std::vector<Row>& rows);
  // Null if the values cannot be merged.
  [[nodiscard]] std::shared_ptr<Record> with_change(const Key& key, const Record& known,
                                                    const Record& from, const Record& to) const;

  [[nodiscard]] RecordPtr find(const Key& key, const AgentId& agent) const;
  [[nodiscard]] RecordPtr find_report(const Key& key, const AgentId& agent) const;
  // If the agent's last offer was evicted: at least its version. Otherwise almost always 0.
  [[nodiscard]] Revision evicted(const Key& key, const AgentId& agent) const;
  [[nodiscard]] bool empty() const {
    return offers_.bytes() + reports_.bytes() + evicted_.bytes() == 0;
  }

 private:
  void replace(OfferRow kind, const Key& key, const RecordPtr& record, std::vector<Row>& rows);
  void note_eviction(const VersionChains::Dropped& offer, std::vector<Row>& rows);

  const SwarmId swarm_;
  const RuleOf rule_of_;  // empty: every key has the default rule
  VersionChains offers_;
  VersionChains reports_;
  VersionChains evicted_{SIZE_MAX};  // at most one record for each live key
};

[[nodiscard]] std::size_t kept_bytes(const Record& record);

// The agent's writes after this version are not in the offer. Some may precede its round.
[[nodiscard]] Revision complete_through(const Record& offer);

}  // namespace waggle
