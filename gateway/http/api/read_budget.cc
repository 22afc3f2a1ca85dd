#include "gateway/http/api/read_budget.h"

#include "protocol/messages/queries.h"
#include "protocol/messages/updates.h"

namespace waggle::gateway::http {
namespace {

constexpr std::uint64_t kJsonBytesPerItem = 1'024;
constexpr std::uint64_t kFullSizeReads = 4;

std::uint64_t memory_cost(const std::vector<Change>& changes) {
  std::uint64_t bytes = changes.size() * kJsonBytesPerItem;
  for (const Change& change : changes)
    if (change.record) bytes += wire_size(change);
  return bytes;
}

std::uint64_t memory_cost(const Message* message) {
  if (const auto* chunk = get_if<DeltaChunk>(message)) return memory_cost(chunk->changes);
  const auto* page = get_if<QueryResult>(message);
  if (page == nullptr) return 0;
  const std::size_t items =
      page->log.operations.size() + page->receipts.size() + page->conflicts.size();
  return memory_cost(page->changes) + items * kJsonBytesPerItem;
}

}  // namespace

Result<MessagePtr> BudgetedPort::receive(std::chrono::milliseconds timeout) {
  Result<MessagePtr> message = port_->receive(timeout);
  const std::uint64_t cost = message ? memory_cost(message->get()) : 0;
  if (cost == 0) return message;
  charged_ += cost;
  budget_.bytes_in_use += cost;
  if (budget_.bytes_in_use / kFullSizeReads > budget_.bytes_per_read)
    refusal_ = Error{Code::kOverloaded, "too many large reads in progress; retry later"};
  if (charged_ > budget_.bytes_per_read)
    refusal_ = Error{Code::kRejected,
                     "the result exceeds http.result_bytes; narrow or page the request, or stream "
                     "the keys from /v1/events"};
  return message;
}

}  // namespace waggle::gateway::http
