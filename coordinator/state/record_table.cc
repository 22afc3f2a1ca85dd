#include "coordinator/state/record_table.h"

#include <algorithm>
#include <variant>

#include "base/check.h"
#include "base/collections/tree_edit.h"
#include "base/prefetch.h"
#include "protocol/values/compact_changes.h"
#include "protocol/values/detached.h"

namespace waggle {
namespace {

// Larger values gain little from packing, and every read would copy them. They can also be the
// base of a delta.
constexpr std::size_t kPackedValueBytes = kPackLeast - 1;

const Metadata& detach_only() {
  static const Metadata kOption{{kDetachMetadata, kDetachWanted}};
  return kOption;
}

const Register* packable_value(const Record& record) {
  const auto* value = register_in(&record);
  const bool only_detach = !record.metadata.empty() && record.metadata == detach_only();
  const bool fits = value != nullptr && value->bytes.size() <= kPackedValueBytes &&
                    record.writer.seq.value() <= UINT32_MAX &&
                    is_bare(record, {.metadata = only_detach});
  return fits ? value : nullptr;
}

bool is_sparse(std::size_t entries, std::size_t used) {
  return entries > 2 * used + 64;
}

}  // namespace

template <typename T>
std::uint32_t RecordTable::Pool<T>::add(T value) {
  if (unused.empty()) {
    values.push_back(std::move(value));
    return static_cast<std::uint32_t>(values.size() - 1);
  }
  const std::uint32_t handle = unused.back();
  unused.pop_back();
  values[handle] = std::move(value);
  return handle;
}

template <typename T>
void RecordTable::Pool<T>::remove(std::uint32_t handle) {
  values[handle] = {};
  unused.push_back(handle);
}

RecordPtr RecordTable::record(const Slot& slot) const {
  if (!slot.packed()) return unpacked_.values[slot.handle_];
  if (last_slot_ == &slot) return last_record_;
  // The last rebuilt record is reused, with its buffers, once nobody else holds it.
  if (!sole_owner(last_record_)) last_record_ = std::make_shared<Record>();
  Record& rebuilt = *last_record_;
  if (!rebuilt.value) rebuilt.value = Register();
  auto& value = std::get<Register>(*rebuilt.value);
  value.content = slot.content_type_;
  value.bytes.assign(slot.bytes_.get(), slot.size_);
  rebuilt.version = slot.version_;
  rebuilt.commit_wall_millis = slot.wall_millis_;
  rebuilt.hlc = slot.hlc_;
  const SharedWriter& writer = writers_.values[slot.handle_];
  rebuilt.writer.agent = writer.agent;
  rebuilt.writer.incarnation = writer.incarnation;
  rebuilt.writer.seq = Seq(slot.seq_);
  rebuilt.content = slot.content_;
  if (slot.detach_option_ == rebuilt.metadata.empty())
    rebuilt.metadata = slot.detach_option_ ? detach_only() : Metadata();
  last_slot_ = &slot;
  return last_record_;
}

void RecordTable::prefetch_value(const Key& key) const {
  const Item* const item = slots_.find_cached(key);
  if (item == nullptr) return;
  if (item->second.packed()) prefetch_bytes({item->second.bytes_.get(), item->second.size_});
  __builtin_prefetch(&by_version_[item->second.position_]);
}

RecordTable::Replaced RecordTable::put(const Key& key, const RecordPtr& next) {
  const auto [item, added] = slots_.try_emplace(key);
  Slot& slot = item->second;
  Replaced replaced{added ? nullptr : record(slot), slot.packed()};
  const std::uint32_t old_handle = slot.handle_;
  store(slot, next);
  if (!added) {
    release(replaced.was_packed, old_handle);
    if (replaced.record->version == next->version) return replaced;
    by_version_[slot.position_].item = nullptr;
  }
  if (is_sparse(by_version_.size(), size())) rebuild_version_order();
  if (!by_version_.empty() && next->version < by_version_.back().version) sorted_ = false;
  slot.position_ = static_cast<std::uint32_t>(by_version_.size());
  by_version_.push_back({next->version, item});
  return replaced;
}

void RecordTable::erase(const Item& item) {
  release(item.second.packed(), item.second.handle_);
  by_version_[item.second.position_].item = nullptr;
  slots_.erase(item);
  if (is_sparse(by_version_.size(), size())) rebuild_version_order();
}

void RecordTable::store(Slot& slot, const RecordPtr& next) {
  slot.version_ = next->version;
  slot.live_ = next->live();
  const Register* value = packable_value(*next);
  if (value == nullptr) {
    slot.bytes_.reset();
    slot.handle_ = unpacked_.add(next);
    return;
  }
  if (!slot.packed() || slot.size_ != value->bytes.size())
    slot.bytes_ = std::make_unique_for_overwrite<char[]>(value->bytes.size());
  std::ranges::copy(value->bytes, slot.bytes_.get());
  slot.size_ = static_cast<std::uint16_t>(value->bytes.size());
  slot.content_type_ = value->content;
  slot.detach_option_ = !next->metadata.empty();
  slot.wall_millis_ = next->commit_wall_millis;
  slot.hlc_ = next->hlc;
  slot.content_ = next->content;
  slot.seq_ = static_cast<std::uint32_t>(next->writer.seq.value());
  slot.handle_ = share_writer(next->writer);
}

void RecordTable::release(bool packed, std::uint32_t handle) {
  if (!packed) return unpacked_.remove(handle);
  last_slot_ = nullptr;
  SharedWriter& writer = writers_.values[handle];
  if (--writer.uses > 0) return;
  writer_handles_.erase({writer.incarnation, writer.agent});
  writers_.remove(handle);
}

std::uint32_t RecordTable::share_writer(const Writer& writer) {
  const SharedWriter* last = writers_.values.empty() ? nullptr : &writers_.values[last_writer_];
  if (last == nullptr || last->uses == 0 || last->incarnation != writer.incarnation ||
      last->agent != writer.agent) {
    const auto [known, added] = writer_handles_.try_emplace({writer.incarnation, writer.agent});
    if (added) known->second = writers_.add({writer.agent, writer.incarnation});
    last_writer_ = known->second;
  }
  ++writers_.values[last_writer_].uses;
  return last_writer_;
}

void RecordTable::rebuild_version_order() const {
  std::erase_if(by_version_, [](const Versioned& entry) { return entry.item == nullptr; });
  if (!std::exchange(sorted_, true)) std::ranges::stable_sort(by_version_, {}, &Versioned::version);
  std::uint32_t position = 0;
  for (const Versioned& entry : by_version_) entry.item->second.position_ = position++;
}

void RecordTable::for_each_since(Revision since,
                                 const std::function<bool(const Item&)>& visit) const {
  if (!sorted_) rebuild_version_order();
  for (auto entry = std::ranges::upper_bound(by_version_, since, {}, &Versioned::version);
       entry != by_version_.end(); ++entry)
    if (entry->item != nullptr && !visit(*entry->item)) return;
}

void RecordTable::check_invariants() const {
  std::size_t packed = 0;
  for (const Item& item : by_key()) {
    const Versioned& entry = by_version_.at(item.second.position_);
    WAGGLE_CHECK(entry.item == &item && entry.version == item.second.version_,
                 "a record without its index entry");
    packed += item.second.packed() ? 1 : 0;
  }
  const auto indexed = [](const Versioned& entry) { return entry.item != nullptr; };
  WAGGLE_CHECK(std::ranges::count_if(by_version_, indexed) == std::ssize(by_key()));
  WAGGLE_CHECK(unpacked_.values.size() - unpacked_.unused.size() == size() - packed);
  for (const auto& [writer, handle] : writer_handles_) packed -= writers_.values[handle].uses;
  WAGGLE_CHECK(packed == 0, "a writer's uses are miscounted");
}

}  // namespace waggle
