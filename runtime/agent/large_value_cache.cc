#include "runtime/agent/large_value_cache.h"

#include <algorithm>

#include "base/bytes.h"

namespace waggle {

LargeValueCache::LargeValueCache(std::string_view saved) {
  for (ByteReader in("cache index", saved); in.remaining() > 0;) {
    Key key(in.string(limits::kKeyBytes));
    const std::optional<Stub> stub = decode_stub(in.string(limits::kKeyBytes));
    if (!stub) break;
    values_.push_back({std::move(key), *stub});
  }
}

std::string LargeValueCache::save() const {
  ByteWriter out;
  for (const Value& value : values_) {
    out.string(value.key.value());
    out.string(to_register(value.stub).bytes);
  }
  return out.take();
}

bool LargeValueCache::contains(std::uint64_t id) const {
  return std::ranges::any_of(values_, [id](const Value& one) { return one.stub.id == id; });
}

std::optional<LargeValueCache::Value> LargeValueCache::use(const Key& key, const Stub& stub) {
  const auto found = std::ranges::find_if(
      values_, [&](const Value& one) { return one.key == key && one.stub.same_value(stub); });
  if (found == values_.end()) return std::nullopt;
  std::rotate(values_.begin(), found, found + 1);
  return values_.front();
}

void LargeValueCache::add(Value value) {
  std::uint64_t bytes = value.stub.size;
  evict_if([&](const Value& older) {
    const bool is_same = older.key == value.key && older.stub.same_value(value.stub);
    if (is_same || bytes + older.stub.size > kBytes) return true;
    bytes += older.stub.size;
    return false;
  });
  values_.insert(values_.begin(), std::move(value));
}

void LargeValueCache::evict_if(const std::function<bool(const Value&)>& is_obsolete) {
  std::erase_if(values_, [&](const Value& one) {
    if (!is_obsolete(one)) return false;
    evicted_.push_back(one.stub);
    return true;
  });
}

}  // namespace waggle
