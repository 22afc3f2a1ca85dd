#include "agent/reading/value_cache.h"

#include <algorithm>

namespace waggle::agent_core {
namespace {

constexpr std::size_t kCacheBytes = side_table(AuxTable::kCachedValues).bytes;

std::size_t cost_of(const Key& key, const std::string& bytes) {
  constexpr std::size_t kOverhead = 192;
  return kOverhead + key.value().size() + bytes.size();
}

struct CacheRowKey {
  Hash128 hash;
  std::string key;
};

void layout(Fields& fields, CacheRowKey& name) {
  fields.fixed(name.hash);
  fields.rest(name.key);
}

}  // namespace

ValueCache::ValueCache(Step& step) : step_(step) {
  step.tables().restore_bytes(AuxTable::kCachedValues,
                              [this](const std::string& row, std::string bytes) {
                                const Result<CacheRowKey> name = decode_fields<CacheRowKey>(row);
                                if (name) insert({Key(name->key), name->hash}, std::move(bytes));
                                return name.has_value();
                              });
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
  if (step_.options().stored)
    step_.tables().put(AuxTable::kCachedValues, encode_fields(CacheRowKey{stub.hash, key.value()}),
                       bytes);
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
  const auto& [key, hash] = value->first;
  step_.tables().erase(AuxTable::kCachedValues, encode_fields(CacheRowKey{hash, key.value()}));
  return values_.erase(value);
}

}  // namespace waggle::agent_core
