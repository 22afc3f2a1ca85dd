#include "cluster/lease.h"

#include <algorithm>
#include <utility>

#include "cluster/sleep.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr std::int64_t kRenewalsPerLease = 5;
constexpr Millis kFirstBackoff{10};
constexpr Millis kGiveUpAfter{60'000};
constexpr Millis kIdleCommitInterval{1'000};

}  // namespace

Lease::Lease(const DatabaseAddress& database, const ShardRow& row)
    : fence_{row.term, row.owner},
      duration_(row.lease),
      database_(database),
      log_(database_, row.id),
      confirmed_seq_(row.seq),
      confirmed_at_(monotonic_now()),
      renewer_([this] { keep_renewing(); }) {}

Lease::~Lease() {
  end({Code::kUnavailable, "the term is over"});
}

void Lease::keep_renewing() {
  database_.abandon_on(ended());
  const Millis interval{duration_.count / kRenewalsPerLease};
  // Other confirmed writes renew the lease too.
  for (Status committing; sleep_for(committing ? interval - age() : interval, ended());) {
    if (monotonic_now() - committed_at_.load() > kGiveUpAfter)
      end({Code::kUnknown, "the coordinator has stopped committing"});
    committing = check_committing();
    failures_.report("renewing the shard's lease", committing);
    if (committing && age() >= interval) (void)beat(log_);
  }
}

void Lease::set_serving(bool serving) {
  committed_at_ = monotonic_now();
  serving_ = serving;
}

Status Lease::check_committing() const {
  if (!serving_ || monotonic_now() - committed_at_.load() <= duration_ + kIdleCommitInterval)
    return {};
  return failed(Code::kUnavailable, "the owner has stopped committing; check its disk");
}

Status Lease::confirm(const std::function<Status(Fence)>& write) {
  const Instant deadline = monotonic_now() + kGiveUpAfter;
  const Millis max_backoff{duration_.count / kRenewalsPerLease};
  for (Millis backoff = kFirstBackoff; !ended_.stop_requested();
       backoff = std::min(backoff + backoff, max_backoff)) {
    const Instant start = monotonic_now();
    const Status written = write(fence_);
    {
      const MutexLock lock(mutex_);
      last_attempt_ = written;
      if (written) exclusive_until_ = std::max(exclusive_until_.load(), start + duration_);
    }
    if (written) {
      confirmed_at_ = monotonic_now();
      return {};
    }
    if (written.error().code == Code::kDenied) end(written.error());
    if (monotonic_now() >= deadline) end({Code::kUnknown, written.error().text});
    sleep_for(backoff, ended());
  }
  return status();
}

Status Lease::commit(const std::function<Status(Fence)>& write) {
  committed_at_ = Instant::never();
  Status done = confirm([&](Fence held) {
    Status attempt = write(held);
    failures_.report("committing to the cluster's database", attempt);
    return attempt;
  });
  committed_at_ = monotonic_now();
  return done;
}

Status Lease::append(ShardLog& log, std::int64_t seq, std::string_view body) {
  Status appended = commit([&](Fence held) { return log.append(held, seq, body); });
  if (appended) confirmed_seq_ = seq;
  return appended;
}

Status Lease::renew(ShardLog& log) {
  return commit([&](Fence held) { return log.renew(held, confirmed_seq_); });
}

Status Lease::beat(ShardLog& log) {
  return confirm([&](Fence held) { return log.renew(held, confirmed_seq_); });
}

void Lease::end(Error reason) {
  {
    const MutexLock lock(mutex_);
    if (status_) status_ = std::unexpected(std::move(reason));
  }
  ended_.request_stop();
}

void Lease::release(std::string_view successor) {
  const bool current = check_current().has_value();
  end({Code::kUnavailable, "the shard is moving to another node"});
  renewer_.join();
  database_.abandon_on({});
  // If this fails, the lease expires.
  if (current) (void)log_.release(fence_, successor);
}

Millis Lease::age() const {
  return monotonic_now() - confirmed_at_.load();
}

Status Lease::status() const {
  const MutexLock lock(mutex_);
  return status_;
}

Status Lease::check_current() const {
  const MutexLock lock(mutex_);
  if (!status_ || age() < duration_) return status_;
  if (!last_attempt_) return last_attempt_;
  if (Status committing = check_committing(); !committing) return committing;
  return failed(Code::kUnavailable, "cannot use the database: it does not confirm writes");
}

bool Lease::is_exclusive() const {
  return !ended_.stop_requested() && monotonic_now() < exclusive_until_.load();
}

}  // namespace waggle::cluster
