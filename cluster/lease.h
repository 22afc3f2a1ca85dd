#pragma once

// A node's hold on a shard for one term. Its own thread renews it, also while the shard is loading.
// Time only decides when to renew and when to give up; the fence decides who may write.
// Thread-safe.

#include <atomic>
#include <cstdint>
#include <functional>
#include <stop_token>
#include <string_view>
#include <thread>

#include "base/mutex.h"
#include "cluster/postgres/shard_log.h"
#include "memory/task_failures.h"

namespace waggle::cluster {

class Lease {
 public:
  // `row` is the result of a confirmed takeover.
  Lease(const DatabaseAddress& database, const ShardRow& row);
  ~Lease();
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;

  // Repeats a fenced write until it is confirmed. Reading could not settle an ambiguous write,
  // since a row can be visible without being replicated. Fails only if the lease has ended:
  // with kDenied if this node was deposed, and with kUnknown after a minute without an answer.
  [[nodiscard]] Status confirm(const std::function<Status(Fence)>& write);
  // The two kinds of commit. After the first one, a minute without another ends the lease.
  [[nodiscard]] Status append(ShardLog& log, std::int64_t seq, std::string_view body);
  [[nodiscard]] Status renew(ShardLog& log);

  // A serving shard commits at least once a second. While it does not, as on a hung disk, the lease
  // is not renewed, so that a standby can take over. Without one, the next commit renews it.
  void set_serving(bool serving);

  // Stops renewing and fails all writes. The first reason is kept.
  void end(Error reason);
  // Ends the lease and makes one attempt to spare the next owner the wait. Call it at most once.
  void release(std::string_view successor);

  [[nodiscard]] Fence fence() const { return fence_; }
  [[nodiscard]] std::stop_token ended() const { return ended_.get_token(); }
  // Of the tasks that write to the database in this term.
  [[nodiscard]] TaskFailures& failures() { return failures_; }
  // Why the lease ended, if it has.
  [[nodiscard]] Status status() const;
  // Also fails while no write has been confirmed for a whole lease period.
  [[nodiscard]] Status check_current() const;
  // False as soon as a standby could have taken over. Unlike check_current(), it counts from the
  // start of the last confirmed write, because the answer may have been delayed.
  [[nodiscard]] bool is_exclusive() const;

 private:
  void keep_renewing();
  [[nodiscard]] Status beat(ShardLog& log);
  [[nodiscard]] Status commit(const std::function<Status(Fence)>& write);
  [[nodiscard]] Status check_committing() const;
  [[nodiscard]] Millis age() const;

  const Fence fence_;
  const Millis duration_;
  Connection database_;
  ShardLog log_;
  std::atomic<std::int64_t> confirmed_seq_;
  std::atomic<Instant> confirmed_at_;
  std::atomic<Instant> exclusive_until_ = Instant{0};
  std::atomic<Instant> committed_at_ = Instant::never();  // never while a commit is in the database
  std::atomic<bool> serving_ = false;
  TaskFailures failures_;
  std::stop_source ended_;

  mutable Mutex mutex_;
  Status status_ WAGGLE_GUARDED_BY(mutex_);
  Status last_attempt_ WAGGLE_GUARDED_BY(mutex_);

  std::jthread renewer_;
};

}  // namespace waggle::cluster
