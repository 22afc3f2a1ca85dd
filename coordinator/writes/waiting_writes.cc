#include "coordinator/writes/waiting_writes.h"

#include <algorithm>
#include <memory>

#include "coordinator/limits.h"
#include "protocol/messages/rounds.h"
#include "protocol/writes/packed_mutations.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kHeldMessageOverheadBytes = 1'024;

class EmptyJob final : public Job {
 public:
  void run() override {}
};

std::size_t answer_bytes(const StateResponse& response) {
  std::size_t bytes = 0;
  for (const Answer& answer : response.answers)
    bytes += sizeof answer + answer.key.value().size() + answer.offer.bytes();
  if (response.delta)
    for (const Key& key : response.delta->removed) bytes += sizeof key + key.value().size();
  return bytes;
}

std::size_t held_bytes(const WaitingWrites::HeldMessage& held) {
  if (const auto* response = get_if<StateResponse>(held.message.get()))
    return kHeldMessageOverheadBytes + answer_bytes(*response);
  const auto& submit = get_as<Submit>(*held.message);
  std::size_t bytes = kHeldMessageOverheadBytes + submit.packed.size();
  for (const Mutation& mutation : submit.mutations) bytes += wire_size(mutation);
  return bytes;
}

}  // namespace

bool WaitingWrites::full() const {
  return bytes_ >= limits::kWaitingWriteBytes;
}

bool WaitingWrites::blocks(const Mutation& mutation, Ticket ticket) const {
  return !keys_.empty() && std::ranges::any_of(mutation.entries, [&](const auto& entry) {
    return is_taken(entry.key, ticket);
  });
}

bool WaitingWrites::is_taken(const Key& key, Ticket ticket) const {
  const auto first = keys_.lower_bound({key, 0});
  return first != keys_.end() && first->first == key && first->second < ticket;
}

void WaitingWrites::add(Waiter waiter) {
  if (waiter.write.ticket == kNoTicket) {
    waiter.write.ticket = next_ticket_++;
    step_.count("writes_held");
  }
  const Ticket ticket = waiter.write.ticket;
  tickets_.emplace(waiter.session, ticket);
  for (const Key& key : waiter.write.keys) keys_.emplace(key, ticket);
  std::size_t bytes = waiter.write.jobs.bytes;
  for (const HeldMessage& held : waiter.messages) bytes += held_bytes(held);
  bytes_ += bytes;
  entries_.emplace(ticket, Entry{std::move(waiter), bytes});
}

void WaitingWrites::append(SessionId session, HeldMessage held) {
  Entry& entry = entries_.at(tickets_.at(session));
  const auto* submit = get_if<Submit>(held.message.get());
  if (full() || (submit != nullptr && first_mutation(*submit) == entry.waiter.write.id))
    return step_.count("ignored_submits_behind_jobs");
  const std::size_t bytes = held_bytes(held);
  entry.bytes += bytes;
  bytes_ += bytes;
  entry.waiter.messages.push_back(std::move(held));
}

bool WaitingWrites::finish_job(const JobPtr& job) {
  if (job == pause_) return std::exchange(pause_, nullptr) != nullptr;
  if (running_ == nullptr || running_->waiter.write.jobs.wanted != job) return false;
  WriteJobs::Progress& jobs = std::exchange(running_, nullptr)->waiter.write.jobs;
  jobs.finished.push_back(std::exchange(jobs.wanted, nullptr));
  return true;
}

bool WaitingWrites::is_ready(const Waiter& waiter) const {
  const Write& write = waiter.write;
  const auto taken = [&](const Key& key) { return is_taken(key, write.ticket); };
  return !step_.sessions().all().contains(waiter.session) ||
         (write.jobs.wanted == nullptr && std::ranges::none_of(write.keys, taken));
}

std::optional<WaitingWrites::Waiter> WaitingWrites::take_ready(Ticket from) {
  const auto ready = std::find_if(entries_.lower_bound(from), entries_.end(),
                                  [&](const auto& one) { return is_ready(one.second.waiter); });
  if (ready == entries_.end()) return std::nullopt;
  Waiter waiter = std::move(ready->second.waiter);
  bytes_ -= ready->second.bytes;
  entries_.erase(ready);
  tickets_.erase(waiter.session);
  for (const Key& key : waiter.write.keys) keys_.erase({key, waiter.write.ticket});
  waiter.write.keys.clear();
  return waiter;
}

void WaitingWrites::pause() {
  pause_ = std::make_shared<EmptyJob>();
  step_.start(pause_);
}

void WaitingWrites::start_job() {
  if (running_ != nullptr || pause_ != nullptr) return;
  for (auto& [ticket, entry] : entries_) {
    if (entry.waiter.write.jobs.wanted == nullptr) continue;
    running_ = &entry;
    step_.count("jobs");
    return step_.start(entry.waiter.write.jobs.wanted);
  }
}

}  // namespace waggle::coord
