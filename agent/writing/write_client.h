#pragma once

// Turns the application's writes into mutations: it validates them, records what the writer had
// seen, and adds them to the outbox.

#include <cstddef>
#include <vector>

#include "agent/claims/claim_client.h"
#include "agent/following/follower.h"
#include "agent/reading/view.h"
#include "agent/writing/outbox.h"
#include "agent/writing/submitter.h"

namespace waggle::agent_core {

class WriteClient final : public Component {
 public:
  WriteClient(Step& step, const SessionLink& link, const Follower& follower, const View& view,
              ClaimClient& claims, Outbox& outbox, Submitter& submitter)
      : step_(step),
        link_(link),
        follower_(follower),
        view_(view),
        claims_(claims),
        outbox_(outbox),
        submitter_(submitter) {}

  // Returns null after reporting a failure.
  Pending* write(const WriteCommand& command);
  void update(const UpdateCommand& command);
  // Succeeds only if write() would accept all of these.
  [[nodiscard]] Status check_all(const std::vector<std::vector<Entry>>& writes, FenceToken fence);

  void on_state_loaded() override;

 private:
  [[nodiscard]] Result<Mutation> make_mutation(const WriteCommand& command);
  [[nodiscard]] Status apply_as_of(const WriteCommand& command, Context& context) const;
  [[nodiscard]] Result<Revision> revision_seen(const std::vector<Entry>& entries) const;

  Step& step_;
  const SessionLink& link_;
  const Follower& follower_;
  const View& view_;
  ClaimClient& claims_;
  Outbox& outbox_;
  Submitter& submitter_;
};

}  // namespace waggle::agent_core
