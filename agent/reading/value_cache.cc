#include "agent/reading/value_cache.h"

#include <algorithm>

#include "base/bytes.h"

namespace waggle::agent_core {
namespace {

constexpr std::size_t kCacheBytes = std::size_t{32} << 20;

std::size_t cost_of(const Key& key, const std::string& bytes) {
  constexpr std::size_t kOverhead = 192;
  return kOverhead + key.value().size() + bytes.size();
}

}  // namespace

ValueCache::ValueCache(Step& step, std::vector<AuxRow>& stored) : step_(step) {
  for (AuxRow& row : stored) {
    if (row.table != AuxTable::kCachedValues) continue;
    ByteReader in("cached value", row.key);
    const Hash128 hash{in.fixed64(), in.fixed64()};
    insert({Key(in.take(in.remaining())), hash}, std::move(row.value));
  }
  std::erase_if(stored, [](const AuxRow& row) { return row.table == AuxTable::kCachedValues; });
}

const std::string* ValueCache::find(const Key& key, const Stub& stub) {
  const auto found = values_.find({key, stub.hash});
  if (found == values_.end()) return nullptr;
  by_use_.erase(std::exchange(found->second.used, ++uses_));
  by_use_.emplace(uses_, found);
  return &found->second.bytes;
}

void ValueCache::add(const Key& key, const Stub& stub, std::string bytes) {
  if (find(key, stub) != nullptr) return;
  if (step_.options().stored) store({key, stub.hash}, bytes);
  insert({key, stub.hash}, std::move(bytes));
  while (bytes_ > kCacheBytes) erase(by_use_.begin()->second);
}

void ValueCache::keep_only(const Key& key, const std::vector<Stub>& stubs) {
  for (auto one = values_.lower_bound({key, {}}); one != values_.end() && one->first.first == key;)
    one =
        std::ranges::count(stubs, one->first.second, &Stub::hash) > 0 ? std::next(one) : erase(one);
}

void ValueCache::clear() {
  while (!empty()) erase(values_.begin());
}

void ValueCache::insert(Name name, std::string bytes) {
  bytes_ += cost_of(name.first, bytes);
  ++uses_;
  by_use_.emplace(uses_, values_.emplace(std::move(name), Cached{std::move(bytes), uses_}).first);
}

ValueCache::Values::iterator ValueCache::erase(Values::iterator value) {
  bytes_ -= cost_of(value->first.first, value->second.bytes);
  by_use_.erase(value->second.used);
  store(value->first, {});
  return values_.erase(value);
}

void ValueCache::store(const Name& name, std::string bytes) {
  ByteWriter key;
  key.fixed64(name.second.high);
  key.fixed64(name.second.low);
  key.raw(name.first.value());
  step_.rows().emplace_back(
      AuxRow{step_.options().swarm, AuxTable::kCachedValues, key.take(), std::move(bytes)});
}

}  // namespace waggle::agent_core
