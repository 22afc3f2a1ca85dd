#include "bindings/cpp/large_values.h"

#include <cstdint>
#include <sstream>

#include <fmt/format.h>

#include "bindings/cpp/convert.h"

namespace waggle {
namespace {

constexpr std::uint64_t kLoadedBytesMax = std::uint64_t{64} << 20;

}  // namespace

StateItem UnloadedValues::load(
    const std::string& swarm, StateItem item,
    const std::function<Expected<StateItem>(std::ostream&)>& get_stream) {
  if (!item.stub) {
    forget(swarm, item.key);
    return item;
  }
  std::ostringstream bytes;
  if (item.stub->size <= kLoadedBytesMax)
    if (Expected<StateItem> loaded = get_stream(bytes)) {
      loaded->bytes = std::move(bytes).str();
      if (loaded->stub) loaded->content = ContentKind::kDetached;
      return *std::move(loaded);
    }
  const MutexLock lock(mutex_);
  keys_.emplace(swarm, item.key);
  return item;
}

void UnloadedValues::forget(const std::string& swarm, const std::string& key) {
  const MutexLock lock(mutex_);
  if (!keys_.empty()) keys_.erase({swarm, key});
}

Status UnloadedValues::admit(const std::string& swarm, const WriteGroup& group) {
  const MutexLock lock(mutex_);
  if (keys_.empty()) return {};
  const WriteGroup::Parts& parts = group.parts();
  for (const Entry& entry : parts.entries)
    if (std::holds_alternative<PutOp>(entry.op) && !parts.streams.contains(entry.key) &&
        keys_.contains({swarm, entry.key.value()}))
      return failed(
          Code::kRejected,
          fmt::format("'{}' holds a large value whose bytes the last read did not return; "
                      "read it with get_stream(), or replace it with put_stream()",
                      entry.key.value()));
  for (const Entry& entry : parts.entries)
    if (is_one_of<PutOp, DeleteOp>(entry.op)) keys_.erase({swarm, entry.key.value()});
  return {};
}

}  // namespace waggle
