#pragma once

// The writes of a swarm that wait for a job (state/write_jobs.h), and those that must follow them:
// the later writes and round answers of the same session, and other writes to the same keys.
// Holding a message is like delaying it on the network, so nothing here is stored, and any of it
// may be lost.
//
// Each waiting write has a ticket, and waits only for lower ones, so the oldest always proceeds.
// A swarm has one job with the host at a time, so that swarms take turns.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "coordinator/admission/rate_limiter.h"
#include "coordinator/state/step_context.h"
#include "coordinator/state/write_jobs.h"

namespace waggle::coord {

class WaitingWrites {
 public:
  using Ticket = std::uint64_t;
  static constexpr Ticket kNoTicket = UINT64_MAX;

  // The mutation at which a session's submit has stopped.
  struct Write {
    Ticket ticket = kNoTicket;
    std::uint64_t position = 0;  // in its submit
    OwnThrough id = {};
    std::vector<Key> keys = {};  // empty unless it waits
    WriteJobs::Progress jobs = {};
  };
  struct HeldMessage {
    MessagePtr message;
    Admitted admitted;
  };
  struct Waiter {
    SessionId session;
    Write write;
    std::deque<HeldMessage> messages;  // the first has the write, or an offer to validate
  };

  explicit WaitingWrites(StepContext& step) : step_(step) {}

  [[nodiscard]] bool empty() const { return entries_.empty(); }
  [[nodiscard]] bool full() const;
  [[nodiscard]] bool holds(SessionId session) const { return tickets_.contains(session); }
  // True if a write with a lower ticket waits for one of the mutation's keys.
  [[nodiscard]] bool blocks(const Mutation& mutation, Ticket ticket) const;

  // Gives the write a ticket unless it has one.
  void add(Waiter waiter);
  // Queues a Submit or StateResponse behind the session's waiting write. Drops a resend of that
  // write, and any message while the queue is full. Agents resend what is not answered.
  void append(SessionId session, HeldMessage held);

  // Returns false if the job is not this swarm's.
  [[nodiscard]] bool finish_job(const JobPtr& job);
  // Removes the first waiter from this ticket on that can proceed, or whose session has ended.
  // REQUIRES: no job is running.
  [[nodiscard]] std::optional<Waiter> take_ready(Ticket from);
  // Starts the job of the oldest write that needs one, unless a job is running.
  void start_job();
  // Starts a job that does nothing, so that other events come before the remaining waiters.
  // REQUIRES: no job is running.
  void pause();

 private:
  struct Entry {
    Waiter waiter;
    std::size_t bytes = 0;
  };

  [[nodiscard]] bool is_taken(const Key& key, Ticket ticket) const;
  [[nodiscard]] bool is_ready(const Waiter& waiter) const;

  StepContext& step_;
  std::map<Ticket, Entry> entries_;
  std::map<SessionId, Ticket> tickets_;
  std::set<std::pair<Key, Ticket>> keys_;
  Ticket next_ticket_ = 0;
  std::size_t bytes_ = 0;
  Entry* running_ = nullptr;  // whose job is with the host
  JobPtr pause_;
};

}  // namespace waggle::coord
