#include "memory/log/log_replay.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/prefetch.h"
#include "memory/rows/store_keys.h"

namespace waggle::oplog {

KeyReplay::KeyReplay(std::string_view prefix, std::string_view key, std::size_t image_bytes)
    : key_size_(static_cast<std::uint32_t>(prefix.size() + key.size())) {
  bytes_.reserve(key_size_ + image_bytes);
  bytes_.append(prefix).append(key);
}

void KeyReplay::add(const LoggedOp& op) {
  if (op.kind == OpKind::kClear || op.kind == OpKind::kForget) return release();
  if (!needs_previous(op.image)) return replace(op.image);
  if (!differences_) differences_ = std::make_unique<std::vector<std::string>>();
  differences_->emplace_back(op.image);
}

void KeyReplay::replace(std::string_view image) {
  bytes_.resize(key_size_);
  bytes_.append(image);
  if (bytes_.capacity() > bytes_.size() + bytes_.size() / 4) bytes_.shrink_to_fit();
  differences_.reset();
  replaced_ = true;
}

void KeyReplay::prefetch() const {
  prefetch_bytes(bytes_);
}

Result<RecordPtr> KeyReplay::finish(RecordPtr base,
                                    const std::function<void(const RecordPtr&)>& superseded) const {
  Result<RecordPtr> record = replaced_ ? RecordPtr() : std::move(base);
  if (bytes_.size() > key_size_)
    record = apply_image(std::string_view(bytes_).substr(key_size_), nullptr);
  if (!differences_) return record;
  for (const std::string& image : *differences_) {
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
  std::vector<std::uint32_t> hashes(entry.ops.size());
  for (std::size_t i = 0; i < hashes.size(); ++i) {
    hashes[i] = static_cast<std::uint32_t>(std::hash<std::string_view>()(entry.ops[i].key) ^ seed);
    __builtin_prefetch(&slots_[hashes[i] & mask]);
  }
  for (const std::uint32_t hash : hashes)
    if (const Slot slot = slots_[hash & mask]; slot.hash == hash && slot.number != 0)
      __builtin_prefetch(&items_[slot.number - 1]);
  for (const std::uint32_t hash : hashes)
    if (const Slot slot = slots_[hash & mask]; slot.hash == hash && slot.number != 0)
      items_[slot.number - 1].prefetch();
  for (std::size_t i = 0; i < hashes.size(); ++i) {
    const LoggedOp& op = entry.ops[i];
    Slot& slot = slot_of(prefix, op.key, hashes[i]);
    if (slot.number == 0) {
      items_.emplace_back(prefix, op.key, op.image.size());
      slot = {hashes[i], static_cast<std::uint32_t>(items_.size())};
    }
    items_[slot.number - 1].add(op);
  }
}

void LogReplay::reserve(std::size_t keys) {
  if (2 * keys < slots_.size()) return;
  for (const Slot& slot : std::exchange(slots_, std::vector<Slot>(std::bit_ceil(2 * keys + 1)))) {
    if (slot.number == 0) continue;
    std::size_t at = slot.hash;
    while (slots_[at &= slots_.size() - 1].number != 0) ++at;
    slots_[at] = slot;
  }
}

LogReplay::Slot& LogReplay::slot_of(std::string_view prefix, std::string_view key,
                                    std::uint32_t hash) {
  for (std::size_t at = hash;; ++at) {
    Slot& slot = slots_[at & (slots_.size() - 1)];
    if (slot.number == 0) return slot;
    if (slot.hash != hash) continue;
    const std::string_view row_key = items_[slot.number - 1].row_key();
    if (row_key.starts_with(prefix) && row_key.substr(prefix.size()) == key) return slot;
  }
}

KeyReplay* LogReplay::find(std::string_view prefix, std::string_view key) {
  if (slots_.empty()) return nullptr;
  const std::hash<std::string_view> hash;
  const Slot& slot = slot_of(prefix, key, static_cast<std::uint32_t>(hash(key) ^ hash(prefix)));
  return slot.number == 0 ? nullptr : &items_[slot.number - 1];
}

Status LogReplay::drain(const std::function<Status(KeyReplay&)>& take) {
  slots_ = std::vector<Slot>();
  for (; !items_.empty(); items_.pop_front())
    if (Status taken = take(items_.front()); !taken) return taken;
  return {};
}

std::vector<KeyReplay*> LogReplay::sorted_by_key() {
  std::vector<KeyReplay*> sorted;
  sorted.reserve(size());
  for (KeyReplay& item : items_) sorted.push_back(&item);
  std::ranges::sort(sorted, {}, &KeyReplay::row_key);
  return sorted;
}

}  // namespace waggle::oplog
