#include "memory/log/log_replay.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/prefetch.h"
#include "memory/rows/store_keys.h"

namespace waggle::oplog {

void KeyReplay::add(const LoggedOp& op) {
  const bool removes = op.kind == OpKind::kClear || op.kind == OpKind::kForget;
  if (!removes && needs_previous(op.image)) {
    differences_.emplace_back(op.image);
    return;
  }
  replaced_ = true;
  whole_ = removes ? std::string_view("") : op.image;
  differences_.clear();
}

void KeyReplay::prefetch() const {
  prefetch_bytes(whole_);
}

Result<RecordPtr> KeyReplay::finish(RecordPtr base,
                                    const std::function<void(const RecordPtr&)>& superseded) const {
  Result<RecordPtr> record = replaced_ ? RecordPtr() : std::move(base);
  if (!whole_.empty()) record = apply_image(whole_, nullptr);
  for (const std::string& image : differences_) {
    if (!record) break;
    const RecordPtr previous = *record;
    record = apply_image(image, previous);
    if (record && superseded && (*record)->version != previous->version) superseded(previous);
  }
  return record;
}

void LogReplay::add(const SwarmId& swarm, const LogEntry& entry) {
  reserve(size() + entry.ops.size());
  const std::string prefix = store_keys::state(swarm, Key());
  const std::size_t seed = std::hash<std::string_view>()(prefix);
  const std::size_t mask = slots_.size() - 1;
  std::vector<Slot> found(entry.ops.size());
  for (std::size_t i = 0; i < found.size(); ++i) {
    found[i].hash = std::hash<std::string_view>()(entry.ops[i].key) ^ seed;
    __builtin_prefetch(&slots_[found[i].hash & mask]);
  }
  for (const Slot& slot : found) __builtin_prefetch(slots_[slot.hash & mask].item);
  for (std::size_t i = 0; i < found.size(); ++i) {
    found[i].item = &item_of(prefix, entry.ops[i].key, found[i].hash);
    found[i].item->steps.prefetch();
  }
  for (std::size_t i = 0; i < found.size(); ++i) found[i].item->steps.add(entry.ops[i]);
}

void LogReplay::reserve(std::size_t keys) {
  if (2 * keys < slots_.size()) return;
  for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(std::bit_ceil(2 * keys + 1)))) {
    if (slot.item == nullptr) continue;
    std::size_t at = slot.hash;
    while (slots_[at &= slots_.size() - 1].item != nullptr) ++at;
    slots_[at] = slot;
  }
}

LogReplay::Item& LogReplay::item_of(std::string_view prefix, std::string_view key,
                                    std::size_t hash) {
  for (std::size_t at = hash;; ++at) {
    Slot& slot = slots_[at & (slots_.size() - 1)];
    if (slot.item == nullptr) {
      slot = {hash, &items_.emplace_back(Item{std::string(prefix).append(key)})};
      return *slot.item;
    }
    if (slot.hash != hash) continue;
    const std::string_view row_key = slot.item->row_key;
    if (row_key.starts_with(prefix) && row_key.substr(prefix.size()) == key) return *slot.item;
  }
}

std::vector<LogReplay::Item*> LogReplay::sorted_by_key() {
  std::vector<Item*> sorted;
  sorted.reserve(size());
  for (Item& item : items_) sorted.push_back(&item);
  std::ranges::sort(sorted, {}, [](const Item* item) { return std::string_view(item->row_key); });
  return sorted;
}

}  // namespace waggle::oplog
