#include "coordinator/state/earlier_versions.h"

#include <memory>
#include <utility>

#include "base/packing.h"
#include "crdt/value_delta.h"

namespace waggle {
namespace {

// About what is no longer shared with the next version: nodes on the path of what changed.
constexpr std::size_t kStructureBytes = 2'048;
constexpr std::size_t kMinCollectionBytes = 256;

std::size_t cost_of(const Record& record) {
  if (type_of(*record.value) != ValueType::kRegister) return kStructureBytes;
  return size_of(*record.value) +
         (record.part_dates ? record.part_dates->size() * sizeof(PartDate) : 0);
}

}  // namespace

bool EarlierVersions::is_useful_base(const Record& record) {
  if (!record.live()) return false;
  const ValueType type = type_of(*record.value);
  if (type == ValueType::kRegister) return size_of(*record.value) >= kPackLeast;
  return has_delta(type) && size_of(*record.value) >= kMinCollectionBytes;
}

void EarlierVersions::add(const Key& key, RecordPtr record) {
  if (is_useful_base(*record)) {
    const std::size_t cost = cost_of(*record);
    chains_.add(key, std::move(record), cost, kPerKey, dropped_);
  } else {
    chains_.forget(key, dropped_);
  }
  dropped_.clear();
}

// A record without a value marks the gap.
void EarlierVersions::skip(const Key& key, const Record& record) {
  const RecordPtr newest = chains_.newest(key, [](const Record&) { return true; });
  if (!newest || !newest->live()) return;
  auto gap = std::make_shared<Record>();
  gap->version = record.version;
  chains_.add(key, std::move(gap), sizeof(Record), kPerKey, dropped_);
  dropped_.clear();
}

void EarlierVersions::forget(const Key& key) {
  chains_.forget(key, dropped_);
  dropped_.clear();
}

RecordPtr EarlierVersions::held_at(const Key& key, Revision since, const Record& later) const {
  if (later.version <= since) return nullptr;
  RecordPtr held = chains_.newest(key, [since](const Record& one) { return one.version <= since; });
  return held && held->live() ? held : nullptr;
}

}  // namespace waggle
