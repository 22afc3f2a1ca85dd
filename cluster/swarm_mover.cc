#include "cluster/swarm_mover.h"

#include <string>
#include <utility>

#include <fmt/format.h>

#include "cluster/postgres/move_record.h"
#include "cluster/sleep.h"
#include "runtime/io/system_clock.h"

namespace waggle::cluster {
namespace {

constexpr Millis kMoveWatchInterval{100};
constexpr Millis kMoveStepPoll{2};
// Below the time after which a lease ends if its shard commits nothing.
constexpr Millis kMoveStepTimeout{30'000};
// Copying in advance ends when a pass finds this little, or when it does not catch up.
constexpr std::size_t kSmallPassBytes = std::size_t{2} << 20;
constexpr int kMaxPasses = 5;

}  // namespace

SwarmMover::SwarmMover(const NodeContext& node, std::int64_t shard, Lease& lease, ShardCopy& copy,
                       std::function<void()> stop_serving)
    : node_(node),
      shard_(shard),
      lease_(lease),
      copy_(copy),
      stop_serving_(std::move(stop_serving)),
      thread_([this] { run(); }) {}

void SwarmMover::run() {
  while (!has_stopped_serving() && sleep_for(kMoveWatchInterval, lease_.ended())) {
    if (!needs_action(node_.directory->view()->move)) continue;
    Connection database(node_.database);
    database.abandon_on(lease_.ended());
    // The view may be from before this term.
    const Result<MoveRow> move = MoveRecord(database).read();
    if (!move || !needs_action(*move)) continue;
    move_ = *move;
    if (move_.source == shard_) {
      last_step_ = LastStep::kPause;
      stop_serving();
    } else if (move_.state == MoveState::kCopying) {
      receive(database);
    } else {
      fail(database, {Code::kUnavailable, "the target shard changed owners"});
    }
  }
}

bool SwarmMover::needs_action(const MoveRow& move) const {
  return (move.source == shard_ && move.state == MoveState::kReady) ||
         (move.target == shard_ && move.active());
}

void SwarmMover::stop_serving() {
  const MutexLock lock(mutex_);
  stop_serving_();
  stopped_ = true;
}

bool SwarmMover::has_stopped_serving() const {
  const MutexLock lock(mutex_);
  return stopped_;
}

// Once the swarm is marked as incoming, the term must end: the next one serves or erases the rows.
void SwarmMover::receive(Connection& database) {
  ShardLog log(database, shard_);
  transfer_.emplace(SwarmId(move_.swarm), std::bind_front(&SwarmMover::read_source, this), copy_,
                    lease_.fence().term);
  const Result<bool> vacant = transfer_->begin(sink_for(log));
  if (!vacant) {
    fail(database, vacant.error());
    return;
  }
  if (*vacant) received_ = copy_in_advance(database);
  stop_serving();
  if (!*vacant) return;
  if (received_) received_ = copy_rest(database);
  last_step_ = received_ ? LastStep::kCommit : LastStep::kFail;
}

RecordSink SwarmMover::sink_for(ShardLog& log) {
  return [this, &log](std::int64_t seq, std::string_view body) {
    return lease_.append(log, seq, body);
  };
}

Status SwarmMover::copy_in_advance(Connection& database) {
  node_.inform(
      fmt::format("shard {}: copying swarm '{}' from shard {}", shard_, move_.swarm, move_.source));
  ShardLog log(database, shard_);
  for (int pass = 0; pass < kMaxPasses; ++pass) {
    const Result<ShardRow> source = ShardLog(database, move_.source).read_row();
    if (!source) return std::unexpected(source.error());
    source_seq_ = source->confirmed;
    const auto copied = transfer_->copy_rows(sink_for(log));
    if (!copied) return std::unexpected(copied.error());
    if (*copied <= kSmallPassBytes) break;
  }
  if (Status ready = MoveRecord(database).set_ready(move_); !ready) return ready;
  database.close();  // in a full pool, the source is waiting for this connection
  const auto is_paused = [this](const ClusterView& view) {
    if (view.move.id != move_.id || view.move.state != MoveState::kPaused) return false;
    move_ = view.move;
    return true;
  };
  return await(is_paused, "the source shard did not pause");
}

Status SwarmMover::copy_rest(Connection& database) {
  ShardLog log(database, shard_);
  source_seq_ = move_.seq;
  return to_status(transfer_->copy_rows(sink_for(log)));
}

Result<RowPage> SwarmMover::read_source(std::string_view family, const RowRange& range) {
  Result<RowPage> page;
  // A copy is unavailable while it is opened again or rebuilt.
  const auto is_read = [&](const ClusterView& /*view*/) {
    page = node_.copies->read_rows(move_.source, family, range);
    return page ? page->position.seq >= source_seq_ : page.error().code != Code::kUnavailable;
  };
  if (const Status read = await(is_read, "the target's owner is behind on the source shard"); !read)
    return std::unexpected(read.error());
  if (page && move_.state == MoveState::kPaused && page->position.seq != move_.seq)
    return failed(Code::kUnavailable, "the source shard resumed");
  return page;
}

Status SwarmMover::await(const std::function<bool(const ClusterView&)>& is_met,
                         std::string_view complaint) const {
  const Instant deadline = monotonic_now() + kMoveStepTimeout;
  do {
    const std::shared_ptr<const ClusterView> view = node_.directory->view();
    if (view->move.id > move_.id || (view->move.id == move_.id && !view->move.active()))
      return failed(Code::kUnavailable, "the move has ended");
    if (is_met(*view)) return {};
    if (monotonic_now() >= deadline) return failed(Code::kTimeout, std::string(complaint));
  } while (sleep_for(kMoveStepPoll, lease_.ended()));
  return lease_.status();
}

void SwarmMover::finish(Connection& database, const std::stop_token& stop) {
  // Otherwise a node that shuts down would wait for the other shard or for the database.
  const std::stop_callback on_stop(
      stop, [this] { lease_.end({Code::kUnavailable, "the node is shutting down"}); });
  thread_.join();
  Status done;
  switch (last_step_) {
    case LastStep::kNone:
      break;
    case LastStep::kPause:
      done = pause(database);
      break;
    case LastStep::kCommit:
      done = commit(database);
      break;
    case LastStep::kFail:
      done = received_;
      break;
  }
  if (!done) fail(database, done.error());
}

// Returns an error also when the move has ended. Failing a move that has ended does nothing.
Status SwarmMover::pause(Connection& database) {
  const std::int64_t seq = copy_.position().seq;
  const auto record = [&](Fence fence) {
    return MoveRecord(database).set_paused(move_, fence, seq);
  };
  if (Status paused = lease_.confirm(record); !paused) return paused;
  const auto has_no_owner = [this](const ClusterView& view) {
    const ShardRow* const target = view.find_shard(move_.target);
    return target == nullptr || !target->served();
  };
  if (Status waited = await(has_no_owner, "the target shard did not finish in time"); !waited)
    return waited;
  return failed(Code::kUnavailable, "the target shard lost its owner");
}

Status SwarmMover::commit(Connection& database) {
  const Result<SwarmTransfer::Handover> handover = transfer_->prepare_handover();
  if (!handover) return std::unexpected(handover.error());
  const LogRecord departure = record_after(handover->source, handover->departure.changes());
  const std::string source_body =
      RecordSealer(node_.database.cluster_id, move_.source, node_.store_key)
          .seal(entry_place(departure.position.seq, move_.term), encode_log_record(departure));
  const auto append = [&](std::int64_t seq, std::string_view body) -> Status {
    const MoveRecord::LastEntries entries{seq, body, handover->source.hash,
                                          handover->source.generation, source_body};
    Result<std::string> problem;
    Status answered = lease_.confirm([&](Fence fence) -> Status {
      problem = MoveRecord(database).finish(move_, fence, entries);
      return to_status(problem);
    });
    if (!answered || problem->empty()) return answered;
    return failed(Code::kUnavailable, *problem);
  };
  Status done = copy_.append(lease_.fence().term, handover->arrival.changes(), append);
  if (done)
    node_.inform(fmt::format("shard {}: swarm '{}' has arrived from shard {}", shard_, move_.swarm,
                             move_.source));
  return done;
}

// Without the lease, it is up to the next owner whether the move goes on.
void SwarmMover::fail(Connection& database, const Error& error) {
  if (lease_.status()) (void)MoveRecord(database).set_failed(move_, error.text);
}

}  // namespace waggle::cluster
