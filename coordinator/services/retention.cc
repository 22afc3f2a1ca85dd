#include "coordinator/services/retention.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include <fmt/format.h>

namespace waggle::coord {
namespace {

constexpr std::uint64_t kPurgeBatch = 1'024;
constexpr std::uint64_t kMaxPurgeBatch = 65'536;
constexpr std::uint64_t kTombstonesWhenShort = 4'096;  // of memory
constexpr std::int64_t kHeadSamples = 16;
// After a start, members have this long to reconnect before their records can be purged.
constexpr std::int64_t kForgetGraceMillis = 10 * 60 * 1000;

// Three times as many take less than a tenth of the state.
std::uint64_t tombstones_when_full(const StepContext& step) {
  const std::uint64_t share = std::max<std::uint64_t>(step.options().state_bytes_max / 8'192, 16);
  return step.memory_is_short() ? std::min(share, kTombstonesWhenShort) : share;
}

}  // namespace

void Retention::compact(const Session& session, const CompactRequest& request,
                        CompactResult& result) {
  if (Violation text = access_.check_pattern(session, Act::kAdminister, "*")) {
    result.code = Code::kDenied;
    result.text = *std::move(text);
  } else if (request.floor > ledger_.head()) {
    result.code = Code::kRejected;
    result.text = fmt::format("cannot compact up to revision {}: the head is {}",
                              request.floor.value(), ledger_.head().value());
  } else if (!step_.may_delete()) {
    result.code = Code::kUnavailable;
    result.text = step_.read_only_reason();
  } else if (request.history && ledger_.state().bytes() > step_.history_room()) {
    result.code = Code::kUnavailable;
    result.text = fmt::format(
        "discarding the history first copies the current values in it; the swarm has {} MiB, and "
        "the disk has room for {} MiB, so delete more keys or free some space",
        (ledger_.state().bytes() >> 20) + 1, step_.history_room() >> 20);
  } else {
    Revision floor = request.floor;
    if (!floor) {
      // Stop at the lowest cursor, so that no attached agent needs a snapshot.
      floor = ledger_.head();
      for (const Session* member : step_.sessions().of_swarm(session.swarm))
        if (member->attached && member->cursor.epoch == step_.epoch(ledger_.id()))
          floor = std::min(floor, member->cursor.revision);
    }
    if (floor > ledger_.state().floor()) {
      result.forgotten = ledger_.raise_floor(floor, UINT64_MAX);
    }
    ledger_.compact_store(request.history);
    result.floor = ledger_.state().floor();
    access_.audit_admin(
        session, "compact",
        fmt::format("compacted up to revision {}, tombstones removed: {}{}", result.floor.value(),
                    result.forgotten, request.history ? ", history discarded" : ""));
  }
}

// A tombstone takes more room than a small value or task, so deleting must not pile them up.
Instant Retention::next_wake() const {
  const bool due = ledger_.full() && step_.may_delete() &&
                   ledger_.state().tombstones() > 3 * tombstones_when_full(step_);
  return due ? step_.now() : Instant::never();
}

void Retention::tick() {
  if (next_wake() <= step_.now()) purge_tombstones(tombstones_when_full(step_), {});
}

void Retention::sweep() {
  if (!step_.may_delete()) return;
  const std::int64_t cutoff = step_.wall_millis() - step_.options().tombstone_millis;
  purge_tombstones(
      step_.options().tombstones_max,
      std::max(aged_head(), ledger_.state().newest_tombstone_before(cutoff, kPurgeBatch)));
  ledger_.forget_old_writers(step_.uptime() >= Millis{kForgetGraceMillis});
}

void Retention::purge_tombstones(std::uint64_t budget, Revision floor) {
  const SwarmState& state = ledger_.state();
  std::uint64_t limit = kPurgeBatch;
  // Mail has a budget of its own, or acknowledgements would force absent agents into snapshots.
  if (state.uncounted_tombstones() > budget) {
    const std::uint64_t excess = std::min(state.uncounted_tombstones() - budget, kMaxPurgeBatch);
    ledger_.forget_uncounted_tombstones(excess);
    step_.count("tombstones_forgotten", excess);
  }
  if (const std::uint64_t others = state.tombstones() - state.uncounted_tombstones();
      others > budget) {
    limit = std::clamp(state.tombstones() - budget, kPurgeBatch, kMaxPurgeBatch);
    floor = std::max(floor, state.tombstone_version(others - budget - 1));
  }
  if (floor > state.floor()) step_.count("tombstones_forgotten", ledger_.raise_floor(floor, limit));
  ledger_.forget_old_counters(budget);
}

// The commit stores the row anyway, and the process may not live until the next sweep.
void Retention::on_commit(const Commit& /*commit*/) {
  sample_head();
}

std::int64_t Retention::steady_wall_millis() {
  if (!wall_offset_millis_) wall_offset_millis_ = step_.wall_millis() - step_.now().millis;
  return *wall_offset_millis_ + step_.now().millis;
}

bool Retention::sample_head() {
  std::vector<HeadSample>& samples = ledger_.head_samples();
  const Revision head = ledger_.head();
  if (head <= ledger_.state().floor() || samples.size() >= kHeadSamplesMax) return false;
  const std::int64_t spacing = step_.options().tombstone_millis / kHeadSamples;
  const std::int64_t now = steady_wall_millis();
  if (!samples.empty() &&
      (head <= samples.back().head || now - samples.back().wall_millis <= spacing))
    return false;
  samples.push_back({now, head});
  return true;
}

Revision Retention::aged_head() {
  std::vector<HeadSample>& samples = ledger_.head_samples();
  const Revision floor = ledger_.state().floor();
  std::erase_if(samples, [floor](const HeadSample& sample) { return sample.head <= floor; });
  if (sample_head()) ledger_.mark_dirty();
  const std::int64_t now = steady_wall_millis();
  const std::int64_t age = step_.options().tombstone_millis;
  Revision aged;
  for (HeadSample& sample : samples) {
    // A clock that was set back must not suspend retention until it has caught up.
    if (sample.wall_millis - now > age) {
      sample.wall_millis = now;
      ledger_.mark_dirty();
    }
    if (now - sample.wall_millis > age) aged = sample.head;
  }
  return std::min(aged, ledger_.head());
}

}  // namespace waggle::coord
