#pragma once

// Applies each RemoteWrite once, and keeps its outcome until the application has confirmed it. An
// outbox's row is stored with the commits of its writes.
//
// Its numbers may have gaps and arrive out of order, because an agent refuses some writes itself
// and delays others. An outcome is kept without its text and values, so a purge has nothing to
// erase here.

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "base/json/json_document.h"
#include "coordinator/state/ledger.h"
#include "coordinator/state/step_context.h"
#include "coordinator/state/swarm_service.h"

namespace waggle::coord {

class RemoteOutboxes final : public SwarmService {
 public:
  RemoteOutboxes(StepContext& step, Ledger& ledger) : step_(step), ledger_(ledger) {}

  // These three REQUIRE a mutation with a RemoteWrite.
  // Returns the outcome of a write that has had its effect, or that builds on a refused one.
  [[nodiscard]] std::optional<Outcome> check(const Session& session,
                                             const Mutation& mutation) const;
  void set_author(const Session& session, const Mutation& mutation, Author& author) const;
  void note_outcome(const Session& session, const Mutation& mutation, const Outcome& outcome);

  // The reply OutboxReply, without its history.
  [[nodiscard]] Json::Object describe(const Session& reader, Incarnation outbox, bool stored) const;

  void restore() override;
  void sweep() override;
  void flush() override;

 private:
  struct Kept {
    Seq number;
    Revision revision;
    ConflictId parked;
    std::uint16_t recipients = 0;
    Code code = Code::kCommitted;
    Reason reason = Reason::kNone;
    ConflictKind conflict = ConflictKind::kNone;
    AttemptEnd attempt_end = AttemptEnd::kNone;
    bool changed = false;
    bool merged = false;

    [[nodiscard]] bool had_effect() const {
      return code == Code::kCommitted || code == Code::kParked;
    }
    [[nodiscard]] Outcome outcome(const Key& key) const;
  };
  struct Outbox {
    AgentId author;  // the first agent that sent one of its writes
    std::int64_t used_wall_millis = 0;
    bool stored = false;
    Seq confirmed;
    Seq forgotten;               // the highest number whose outcome was dropped unconfirmed
    std::vector<Kept> outcomes;  // by number

    [[nodiscard]] const Kept* find(Seq number) const;
  };
  friend void layout(Fields& fields, Outbox& row);
  using Use = std::tuple<bool, std::int64_t, std::string>;  // stored, last used, row key

  [[nodiscard]] const Outbox* find(const Session& session, Incarnation outbox) const;
  void forget(std::set<Use>::iterator use);

  StepContext& step_;
  Ledger& ledger_;
  std::map<std::string, Outbox> outboxes_;  // by row key
  std::set<Use> by_use_;
  std::set<std::string> changed_;  // in this group
  std::size_t outcomes_ = 0;
  // When a forgotten outbox was last used, for those that are not stored and those that are.
  std::array<std::int64_t, 2> forgotten_until_{};
};

}  // namespace waggle::coord
