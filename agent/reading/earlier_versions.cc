#include "agent/reading/earlier_versions.h"

#include <algorithm>
#include <utility>

namespace waggle::agent_core {
namespace {

constexpr std::size_t kSavedVersionBytesMax = side_table(AuxTable::kReceivedVersions).bytes;
constexpr std::size_t kSavedVersionOverhead = 160;
// This row exists if the directory has stored versions from its start. Reserved keys have none.
constexpr std::string_view kCompleteMark = "~";

std::size_t saved_bytes(const Key& key, const EarlierVersion& version) {
  std::size_t bytes = kSavedVersionOverhead + key.value().size();
  for (const std::string& name : version.field) bytes += sizeof(std::string) + name.size();
  return bytes;
}

bool is_at_most(const Cursor& bound, const Cursor& seen) {
  return !bound.revision || (bound.epoch == seen.epoch && bound.revision <= seen.revision);
}

// Returns true if the floor has changed.
bool lower_floor(std::optional<EarlierVersion>& floor, const EarlierVersion& version) {
  EarlierVersion lowered = floor.value_or(EarlierVersion{version.seen, true});
  lowered.absent = lowered.absent && version.absent;
  if (!is_at_most(lowered.seen, version.seen))
    lowered.seen = is_at_most(version.seen, lowered.seen) ? version.seen : Cursor();
  return std::exchange(floor, lowered) != lowered;
}

}  // namespace

void layout(Fields& fields, EarlierVersion& version) {
  fields.fixed(version.seen.epoch);
  fields.number(version.seen.revision);
  fields.byte(version.absent);
  fields.series(version.field, [&](std::string& name) { fields.string(name); });
}

EarlierVersionStore::EarlierVersionStore(Step& step, const Cursor& replica)
    : step_(step), any_dirty_(step.options().stored && !replica.epoch) {
  bool marked = !replica.epoch;
  step.tables().restore_bytes(
      AuxTable::kReceivedVersions, [&](const std::string& key, const std::string& row) {
        // Without its row a key would count as never received. No existing key satisfies
        // revision 0.
        const Result<EarlierVersion> decoded = decode_fields<EarlierVersion>(row);
        const EarlierVersion version = decoded.value_or(EarlierVersion());
        if (key == kCompleteMark) {
          marked = true;
        } else if (key.empty()) {
          floor_ = stored_floor_ = version;
        } else {
          bytes_ += saved_bytes(Key(key), version);
          saved_.emplace(Key(key), Saved{version, version.seen});
        }
        return decoded || key == kCompleteMark;
      });
  // Under a release that stored none, the application may have received any version.
  if (!marked) lower_floor(floor_, {.seen = {}, .absent = true});
}

const EarlierVersion* EarlierVersionStore::find(const Key& key) const {
  if (const auto found = saved_.find(key); found != saved_.end()) return &found->second.version;
  return floor_ ? &*floor_ : nullptr;
}

void EarlierVersionStore::save(const Key& key, EarlierVersion version) {
  const auto [slot, is_new] = saved_.try_emplace(key);
  Saved& saved = slot->second;
  if (!is_new && saved.version == version) return;
  // The update can wait if the disk already has a version that allows no more than this one.
  const bool can_wait = saved.stored
                            ? is_at_most(*saved.stored, version.seen) &&
                                  saved.version.field == version.field && !saved.version.absent
                            : stored_floor_ && is_at_most(stored_floor_->seen, version.seen) &&
                                  !stored_floor_->absent;
  bytes_ += saved_bytes(key, version);
  if (!is_new) bytes_ -= saved_bytes(key, saved.version);
  saved.version = std::move(version);
  if (can_wait)
    any_dirty_ = saved.dirty = true;
  else
    store(key, saved);
  if (bytes_ > kSavedVersionBytesMax) forget_older_half();
}

void EarlierVersionStore::save_floor(const EarlierVersion& version) {
  if (step_.options().stored && lower_floor(stored_floor_, version))
    write_row({}, stored_floor_.value_or(version));
}

void EarlierVersionStore::forget(const Key& key, const EarlierVersion& version) {
  if (saved_.contains(key)) return;
  lower_floor(floor_, version);
  save_floor(version);
}

void EarlierVersionStore::forget_older_half() {
  std::vector<std::map<Key, Saved>::iterator> by_age;
  for (auto one = saved_.begin(); one != saved_.end(); ++one) by_age.push_back(one);
  std::ranges::stable_sort(by_age, {}, [](auto one) { return one->second.version.seen.revision; });
  for (auto oldest = by_age.begin(); bytes_ > kSavedVersionBytesMax / 2; ++oldest) {
    const auto gone = saved_.extract(*oldest);
    bytes_ -= saved_bytes(gone.key(), gone.mapped().version);
    forget(gone.key(), gone.mapped().version);
    step_.tables().erase(AuxTable::kReceivedVersions, gone.key().value());
  }
}

void EarlierVersionStore::rebase(Epoch epoch, const std::function<Revision(Epoch)>& end_of) {
  const auto move_to_epoch = [&](Cursor& seen) {
    seen = {epoch, seen.revision <= end_of(seen.epoch) ? seen.revision : Revision()};
  };
  for (auto& [key, saved] : saved_) {
    move_to_epoch(saved.version.seen);
    store(key, saved);
  }
  if (floor_) move_to_epoch(floor_->seen);
  if (!stored_floor_) return;
  move_to_epoch(stored_floor_->seen);
  write_row({}, *stored_floor_);
}

void EarlierVersionStore::flush() {
  if (!std::exchange(any_dirty_, false)) return;
  if (saved_.empty() && !floor_) write_row(Key(kCompleteMark), {});
  for (auto& [key, saved] : saved_)
    if (saved.dirty) store(key, saved);
}

void EarlierVersionStore::store(const Key& key, Saved& saved) {
  saved.stored = saved.version.seen;
  saved.dirty = false;
  write_row(key, saved.version);
}

void EarlierVersionStore::write_row(const Key& key, const EarlierVersion& version) {
  step_.tables().put(AuxTable::kReceivedVersions, key.value(), encode_fields(version));
}

}  // namespace waggle::agent_core
