#pragma once

// Keeps the refused writes that no caller has received, in the data directory, until the
// application dismisses them. The outbox had the only copy of their values.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "agent/step.h"
#include "agent/writing/outbox.h"
#include "protocol/calls/writes.h"

namespace waggle {
void layout(Fields& fields, KeptRefusal& write);
}  // namespace waggle

namespace waggle::agent_core {

// Adds what was written to the outcome of a refused write, unless its writer still has that.
void hand_back_if_needed(const Pending& write, WriteSettled& settled);

class RefusedWork final : public Service, private DeliveryFilter {
 public:
  RefusedWork(Step& step, const Outbox& outbox);

  [[nodiscard]] const std::deque<KeptRefusal>& kept() const { return kept_.writes; }
  bool on_command(const Command& command) override;

 private:
  struct Refusals {
    std::deque<KeptRefusal> writes;  // oldest first
    std::size_t bytes = 0;

    void add(KeptRefusal write);
    KeptRefusal take(const std::deque<KeptRefusal>::iterator& write);
  };

  bool filter(Delivery& delivery) override;
  void keep(KeptRefusal write);
  KeptRefusal dismiss(const std::deque<KeptRefusal>::iterator& write);

  Step& step_;
  const Outbox& outbox_;
  Refusals kept_;
  Refusals recent_;  // their callers may yet turn out to be gone
  std::uint64_t last_number_ = 0;
};

}  // namespace waggle::agent_core
