#pragma once

// Results are assembled in the coordinator's process, so unpaged reads of a large swarm could
// exhaust its memory. This bounds what one read, and all reads together, may fetch.

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "client/message_port.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

struct ReadBudget {
  const std::uint64_t bytes_per_read;
  std::atomic<std::uint64_t> bytes_in_use = 0;
};

// Charges the records that it receives to the budget, and closes when that is exceeded.
class BudgetedPort final : public MessagePort {
 public:
  // Sets `refusal` when it closes.
  BudgetedPort(std::unique_ptr<MessagePort> port, ReadBudget& budget, std::optional<Error>& refusal)
      : port_(std::move(port)), budget_(budget), refusal_(refusal) {}
  ~BudgetedPort() override { budget_.bytes_in_use -= charged_; }

  Status send(const Message& message) override { return port_->send(message); }
  Result<MessagePtr> receive(std::chrono::milliseconds timeout) override;
  [[nodiscard]] bool closed() const override { return refusal_ || port_->closed(); }
  [[nodiscard]] std::string name() const override { return port_->name(); }

 private:
  std::unique_ptr<MessagePort> port_;
  ReadBudget& budget_;
  std::optional<Error>& refusal_;
  std::uint64_t charged_ = 0;
};

}  // namespace waggle::gateway::http
