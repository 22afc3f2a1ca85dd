#include "bindings/cpp/conversion/large_values.h"

#include <algorithm>
#include <cstdint>
#include <sstream>

#include <fmt/format.h>

#include "base/limits.h"
#include "bindings/cpp/conversion/convert.h"

namespace waggle {
namespace {

constexpr std::uint64_t kLoadedBytesMax = std::uint64_t{64} << 20;
constexpr int kListAttempts = 8;

}  // namespace

bool replaces_with_put(const WriteGroup& group, const std::string& key) {
  return std::ranges::any_of(group.parts().entries, [&](const Entry& entry) {
    return entry.key.value() == key && std::holds_alternative<PutOp>(entry.op) &&
           !group.parts().streams.contains(entry.key);
  });
}

std::unexpected<Error> value_not_loaded(const std::string& key) {
  return failed(
      Code::kRejected,
      fmt::format("'{}' holds a large value that this program received without its bytes; "
                  "read it with get() or get_stream(), or replace it with put_stream()",
                  key));
}

Expected<StateItem> UnloadedValues::load(const std::string& swarm, Expected<StateItem> item,
                                         const GetStream& get_stream) {
  if (item && !item->stub) note(swarm, *item);
  if (!item || !item->stub) return item;
  if (item->stub->size > kLoadedBytesMax)
    return failure(StatusCode::kRejected,
                   fmt::format("'{}' has more than 64 MiB; read it with get_stream()", item->key));
  std::ostringstream bytes;
  Expected<StateItem> loaded = get_stream(item->key, bytes);
  if (loaded) {
    loaded->bytes = std::move(bytes).str();
    if (loaded->stub) loaded->content = ContentKind::kDetached;
  } else if (loaded.error().code == StatusCode::kDenied &&
             item->stub->content == ContentKind::kSealed) {
    item->content = ContentKind::kSealed;
    item->sealed = loaded.error().text;
    note(swarm, *item);
    return item;
  }
  return loaded;
}

Expected<ItemList> UnloadedValues::list(const std::string& swarm, bool stubs_only,
                                        const std::function<Expected<ItemList>()>& list_stubs,
                                        const GetStream& get_stream) {
  for (int attempt = 0; attempt < kListAttempts; ++attempt) {
    Expected<ItemList> listed = list_stubs();
    if (listed && stubs_only) note(swarm, listed->items);
    if (!listed || stubs_only) return listed;
    std::uint64_t bytes = 0;
    for (const StateItem& item : listed->items) bytes += item.stub ? item.stub->size : 0;
    if (bytes > kLoadedBytesMax)
      return failure(StatusCode::kRejected,
                     "the listed large values have more than 64 MiB; set stubs_only, and read them "
                     "with get_stream()");
    bool replaced = false;
    for (StateItem& item : listed->items) {
      if (!item.stub) {
        note(swarm, item);
        continue;
      }
      Expected<StateItem> loaded = load(swarm, item, get_stream);
      if (!loaded && loaded.error().code != StatusCode::kNotFound)
        return failure(loaded.error().code,
                       loaded.error().text + "; to list without large values, set stubs_only");
      replaced = !loaded || loaded->stub != item.stub;
      if (replaced) break;
      item.content = loaded->content;
      item.bytes = std::move(loaded->bytes);
      item.sealed = std::move(loaded->sealed);
    }
    if (!replaced) return listed;
  }
  return failure(
      StatusCode::kUnavailable,
      "large values were replaced during every attempt to list them; retry, or set stubs_only");
}

void UnloadedValues::note(const std::string& swarm, const StateItem& item, bool loaded) {
  const MutexLock lock(mutex_);
  // A smaller value has a stub only where the application has asked for that.
  if (item.stub && item.stub->size > limits::kValueBytes) {
    Received& last = keys_[{swarm, item.key}];
    last = {item.stub->hash, loaded || (last.loaded && last.hash == item.stub->hash)};
  } else if (!keys_.empty()) {
    keys_.erase({swarm, item.key});
  }
}

Status UnloadedValues::admit(const std::string& swarm, const WriteGroup& group) {
  const MutexLock lock(mutex_);
  if (keys_.empty()) return {};
  const WriteGroup::Parts& parts = group.parts();
  for (const Entry& entry : parts.entries)
    if (const auto last = keys_.find({swarm, entry.key.value()});
        last != keys_.end() && !last->second.loaded && replaces_with_put(group, entry.key.value()))
      return value_not_loaded(entry.key.value());
  for (const Entry& entry : parts.entries)
    if (is_one_of<PutOp, DeleteOp>(entry.op)) keys_.erase({swarm, entry.key.value()});
  return {};
}

}  // namespace waggle
