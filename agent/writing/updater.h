#pragma once

// Runs writes that are computed from the key's value in the view, such as patches. If a concurrent
// commit makes the coordinator refuse one, it can be computed and written again.

#include <cstdint>
#include <deque>
#include <map>

#include "agent/reading/received_versions.h"
#include "agent/reading/view.h"
#include "agent/writing/write_client.h"

namespace waggle::agent_core {

class Updater final : private DeliveryFilter {
 public:
  Updater(Step& step, const Follower& follower, const View& view, ReceivedVersions& received,
          Outbox& outbox, WriteClient& writes);

  void update(const UpdateCommand& command);

 private:
  struct Attempt {
    UpdateCommand command;
    int number = 1;
    std::uint64_t call = 0;  // see Step::next_call()
    Incarnation incarnation = {};
    Seq seq = {};
  };
  // The unanswered updates of one key that can be retried, in order. They all have the basis of the
  // first, so if that one is refused, the others are refused too.
  using Chain = std::deque<Attempt>;

  [[nodiscard]] Status write(Attempt attempt);
  [[nodiscard]] std::optional<Basis> chain_basis(const Key& key) const;
  [[nodiscard]] Pending* write_of(const Attempt& attempt) const;
  [[nodiscard]] bool can_retry(const Key& key, const Chain& chain) const;
  bool filter(Delivery& delivery) override;

  Step& step_;
  const Follower& follower_;
  const View& view_;
  ReceivedVersions& received_;
  Outbox& outbox_;
  WriteClient& writes_;
  std::map<Key, Chain> chains_;
  std::map<RequestId, Key> chained_;
};

}  // namespace waggle::agent_core
