#include "gateway/http/api/read_budget.h"

#include <algorithm>
#include <chrono>
#include <variant>

#include "protocol/messages/queries.h"
#include "protocol/messages/updates.h"
#include "runtime/io/polling/fiber.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr std::uint64_t kJsonBytesPerItem = 1'024;
constexpr std::uint64_t kFullSizeReads = 4;
constexpr std::uint64_t kJsonBytesPerDocumentByte = 8;
constexpr std::uint64_t kPageCost = 1 << 20;
constexpr std::uint32_t kSmallPageKeys = 64;
constexpr Millis kRoomWait{1'000};

bool asks_for_page(const Message& message) {
  const auto* query = get_if<Query>(&message);
  if (query == nullptr) return holds_alternative<DeltaRequest>(message);
  const auto* list = std::get_if<ListQuery>(&query->ask);
  return list != nullptr && (list->limit == 0 || list->limit > kSmallPageKeys);
}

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

bool ReadBudget::is_short() const {
  return bytes_in_use / kFullSizeReads > bytes_per_read || memory.is_short();
}

bool ReadBudget::take_favourite() {
  return memory.used() <= memory.limit() + bytes_in_use && !has_favourite.exchange(true);
}

BudgetedPort::~BudgetedPort() {
  set_charge(0);
  if (is_favourite_) budget_.has_favourite = false;
}

void BudgetedPort::set_charge(std::uint64_t bytes) {
  budget_.bytes_in_use += bytes - charge_.bytes();
  charge_.set(bytes);
}

bool BudgetedPort::reserve() {
  const Instant deadline = monotonic_now() + kRoomWait;
  for (std::uint64_t backoff = 8; budget_.is_short();
       backoff = std::min<std::uint64_t>(2 * backoff, 256)) {
    is_favourite_ = budget_.take_favourite();
    if (is_favourite_) break;
    if (monotonic_now() >= deadline) return false;
    pause_for(std::chrono::milliseconds(1 + random_seed() % backoff));
  }
  set_charge(std::min(kPageCost, budget_.bytes_per_read));
  return true;
}

std::unexpected<Error> BudgetedPort::refuse() {
  refusal_ = Error{Code::kOverloaded, "too many large reads in progress; retry later"};
  return failed(Code::kUnavailable, refusal_->text);
}

Status BudgetedPort::send(const Message& message) {
  if (charge_.bytes() > 0 || !asks_for_page(message) || reserve()) return port_->send(message);
  return refuse();
}

Result<MessagePtr> BudgetedPort::receive(std::chrono::milliseconds timeout) {
  Result<MessagePtr> message = port_->receive(timeout);
  const Message* const received = message ? message->get() : nullptr;
  record_bytes_ += memory_cost(received);
  if (const auto* page = get_if<QueryResult>(received))
    document_bytes_ += page->document.size() * kJsonBytesPerDocumentByte;
  if (record_bytes_ + document_bytes_ <= charge_.bytes()) return message;
  set_charge(record_bytes_ + document_bytes_);
  if (!is_favourite_ && charge_.bytes() > ClientMemory::kGuaranteedBytes && budget_.is_short()) {
    is_favourite_ = budget_.take_favourite();
    if (!is_favourite_) return refuse();
  }
  if (record_bytes_ > budget_.read_limit())
    refusal_ = Error{Code::kRejected,
                     "the result exceeds http.result_bytes or a quarter of "
                     "coordinator.memory_budget; narrow or page the request, or stream "
                     "the keys from /v1/events"};
  return message;
}

}  // namespace waggle::gateway::http
