#pragma once

// Results are assembled in the coordinator's process, so unpaged reads of a large swarm could
// exhaust its memory. This bounds what one read, and all reads together, may fetch. When they
// are too many, one goes on, those that have begun are refused, and new ones wait a moment.

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "client/message_port.h"
#include "gateway/http/client_memory.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

struct ReadBudget {
  const std::uint64_t bytes_per_read;
  ClientMemory& memory;
  std::atomic<std::uint64_t> bytes_in_use = 0;
  std::atomic<bool> has_favourite = false;  // a read goes on despite a shortage

  [[nodiscard]] bool is_short() const;
  // Fails if there is one, or if the memory is exhausted even without the reads in progress.
  [[nodiscard]] bool take_favourite();
  // A read that is alone must fit in the clients' memory.
  [[nodiscard]] std::uint64_t read_limit() const {
    return std::min(bytes_per_read, memory.limit());
  }
};

// Charges the records that it receives to the budget, and closes when that is exceeded.
class BudgetedPort final : public MessagePort {
 public:
  // Sets `refusal` when it closes.
  BudgetedPort(std::unique_ptr<MessagePort> port, ReadBudget& budget, std::optional<Error>& refusal)
      : port_(std::move(port)), budget_(budget), refusal_(refusal) {}
  ~BudgetedPort() override;

  Status send(const Message& message) override;
  Result<MessagePtr> receive(std::chrono::milliseconds timeout) override;
  [[nodiscard]] bool closed() const override { return refusal_ || port_->closed(); }
  [[nodiscard]] std::string name() const override { return port_->name(); }
  [[nodiscard]] std::uint64_t charged() const { return charge_.bytes(); }

 private:
  void set_charge(std::uint64_t bytes);
  // Makes room for the first page. Returns false if there is none in time.
  [[nodiscard]] bool reserve();
  [[nodiscard]] std::unexpected<Error> refuse();

  std::unique_ptr<MessagePort> port_;
  ReadBudget& budget_;
  std::optional<Error>& refusal_;
  ClientMemory::Charge charge_{budget_.memory};
  std::uint64_t record_bytes_ = 0;
  std::uint64_t document_bytes_ = 0;  // of views, which only count as memory
  bool is_favourite_ = false;
};

}  // namespace waggle::gateway::http
