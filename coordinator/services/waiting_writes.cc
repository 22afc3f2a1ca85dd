#include "coordinator/services/waiting_writes.h"

#include <algorithm>

#include "coordinator/limits.h"
#include "protocol/packed_mutations.h"

namespace waggle::coord {
namespace {

constexpr std::size_t kHeldSubmitOverheadBytes = 1'024;

std::size_t held_bytes(const WaitingWrites::HeldSubmit& held) {
  const auto& submit = get_as<Submit>(*held.message);
  std::size_t bytes = kHeldSubmitOverheadBytes + submit.packed.size();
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
  for (const HeldSubmit& submit : waiter.submits) bytes += held_bytes(submit);
  bytes_ += bytes;
  entries_.emplace(ticket, Entry{std::move(waiter), bytes});
}

void WaitingWrites::append(SessionId session, HeldSubmit submit) {
  Entry& entry = entries_.at(tickets_.at(session));
  if (full() || first_mutation(get_as<Submit>(*submit.message)) == entry.waiter.write.id)
    return step_.count("ignored_submits_behind_jobs");
  const std::size_t bytes = held_bytes(submit);
  entry.bytes += bytes;
  bytes_ += bytes;
  entry.waiter.submits.push_back(std::move(submit));
}

bool WaitingWrites::finish_job(const JobPtr& job) {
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

void WaitingWrites::start_job() {
  if (running_ != nullptr) return;
  for (auto& [ticket, entry] : entries_) {
    if (entry.waiter.write.jobs.wanted == nullptr) continue;
    running_ = &entry;
    step_.count("jobs");
    return step_.start(entry.waiter.write.jobs.wanted);
  }
}

}  // namespace waggle::coord
