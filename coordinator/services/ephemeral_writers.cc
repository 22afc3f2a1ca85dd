#include "coordinator/services/ephemeral_writers.h"

#include <algorithm>
#include <cstdint>
#include <set>
#include <vector>

namespace waggle::coord {
namespace {

constexpr std::size_t kAbsentKeysKept = side_table(AuxTable::kEphemeralWriters).entries / 2;
// No key is empty. This note has the latest timestamp of a forgotten one.
constexpr std::string_view kForgottenWriters = {};
// A restored note may have its timestamp from another node's clock.
constexpr std::int64_t kWriterClockSkewMillis = 10'000;

// Commands never republish, so they count as one writer.
std::uint64_t ephemeral_writer_of(const Session& session) {
  return session.role == Role::kMember ? session.process.value() : 0;
}

}  // namespace

bool EphemeralWriters::is_superseded(const Session& session, const EphemeralEntry& entry) const {
  if (!entry.republished && !entry.resent) return false;
  // The earliest time at which it can have been written. Its age does not include the time in
  // transit, but was measured after the session opened.
  const Instant written = session.opened + Millis{-entry.age_millis};
  if (const auto* last = writers_.find(entry.key.value()))
    return last->number != ephemeral_writer_of(session) && written <= latest_time(*last);
  const auto* forgotten = writers_.find(kForgottenWriters);
  return forgotten != nullptr && written <= latest_time(*forgotten);
}

Instant EphemeralWriters::latest_time(const StoredNames::Note& note) const {
  if (note.at != Instant::never()) return note.at;
  const std::int64_t start = restored_.wall_millis - kWriterClockSkewMillis;
  return restored_.monotonic +
         Millis{std::min(std::max<std::int64_t>(note.wall_millis, 0), start) - start};
}

void EphemeralWriters::on_applied(const Session& session, const EphemeralEntry& entry) {
  const auto* last = writers_.find(entry.key.value());
  if (last != nullptr && last->number == ephemeral_writer_of(session)) return;
  if (last != nullptr || !entry.value) tables_.force();
  writers_.put(entry.key.value(), {step_.wall_millis(), ephemeral_writer_of(session), step_.now()});
  unstored_ = true;
}

void EphemeralWriters::sweep(const EphemeralKeys& keys) {
  if (!unstored_) return;
  if (writers_.size() > keys.size() + 2 * kAbsentKeysKept) prune(keys);
  tables_.hasten();
  unstored_ = !step_.writable();
}

void EphemeralWriters::prune(const EphemeralKeys& keys) {
  std::set<const StoredNames::Note*> kept{writers_.find(kForgottenWriters)};
  StoredNames::Note horizon = *kept.begin() != nullptr ? **kept.begin() : StoredNames::Note{0};
  for (const Change& change : keys.list({}, std::nullopt, SIZE_MAX))
    kept.insert(writers_.find(change.key.value()));
  std::vector<std::int64_t> times;
  for (const auto& [hash, note] : writers_.by_hash())
    if (!kept.contains(&note)) times.push_back(note.wall_millis);
  const auto newest = times.end() - kAbsentKeysKept - 1;
  std::ranges::nth_element(times, newest);
  horizon = {std::max(horizon.wall_millis, *newest), 0, latest_time(horizon)};
  writers_.erase_if([&](const auto& note) {
    if (note.wall_millis > *newest || kept.contains(&note)) return false;
    horizon.at = std::max(horizon.at, latest_time(note));
    return true;
  });
  writers_.put(kForgottenWriters, horizon);
}

}  // namespace waggle::coord
