#include <utility>

#include <waggle/memory_provider.h>

#include "bindings/cpp/convert.h"
#include "bindings/cpp/memory_provider_parts.h"
#include "runtime/store_key_file.h"

namespace waggle {
namespace {

// Of a call that may look through the window: its failure comes first.
template <typename T>
Expected<T> answer(std::optional<Error>& window_failure, Result<T> result) {
  if (std::optional<Error> failed_window = std::exchange(window_failure, std::nullopt))
    return std::unexpected(to_failure(std::move(*failed_window)));
  if (!result) return failure_of(result);
  if constexpr (std::is_void_v<T>) {
    return {};
  } else {
    return std::move(*result);
  }
}

}  // namespace

Expected<std::unique_ptr<MemoryProvider>> MemoryProvider::open(const std::string& directory,
                                                               const std::string& store_key) {
  if (directory.empty() && !store_key.empty())
    return std::unexpected(to_failure({Code::kRejected, "store_key requires a directory"}));
  Result<StoreKeyPtr> key = read_store_key(store_key);
  if (!key) return failure_of(key);
  Result<std::unique_ptr<KeyValues>> values = std::make_unique<MapKeyValues>();
  if (!directory.empty()) values = open_rocksdb_key_values(directory, *key);
  if (!values) return failure_of(values);
  auto parts = std::make_unique<Parts>();
  parts->memory =
      std::make_unique<NamespaceStore>(NamespaceStore::SynchronizedState{}, std::move(*values));
  return std::make_unique<MemoryProvider>(std::move(parts));
}

MemoryProvider::MemoryProvider(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
MemoryProvider::~MemoryProvider() = default;

Expected<void> MemoryProvider::store(const std::string& space, const std::string& key,
                                     const std::string& value) {
  const std::lock_guard lock(parts_->mutex);
  return answer(*parts_->window_failure, parts_->memory->store(space, key, value));
}

Expected<std::optional<std::string>> MemoryProvider::retrieve(const std::string& space,
                                                              const std::string& key) {
  const std::lock_guard lock(parts_->mutex);
  return answer(*parts_->window_failure, parts_->memory->retrieve(space, key));
}

Expected<bool> MemoryProvider::remove(const std::string& space, const std::string& key) {
  const std::lock_guard lock(parts_->mutex);
  return answer(*parts_->window_failure, parts_->memory->remove(space, key));
}

Expected<std::vector<std::string>> MemoryProvider::list_keys(const std::string& space,
                                                             const std::string& pattern) {
  const std::lock_guard lock(parts_->mutex);
  return answer(*parts_->window_failure, parts_->memory->list_keys(space, pattern));
}

Expected<std::uint64_t> MemoryProvider::clear_namespace(const std::string& space) {
  const std::lock_guard lock(parts_->mutex);
  return answer(*parts_->window_failure, parts_->memory->clear_namespace(space));
}

Expected<std::map<std::string, MemoryProvider::Usage>> MemoryProvider::stats() {
  const std::lock_guard lock(parts_->mutex);
  auto used = parts_->memory->stats();
  if (!used) return failure_of(used);
  std::map<std::string, Usage> stats;
  for (const auto& [space, usage] : *used) stats[space] = {usage.keys, usage.bytes};
  return stats;
}

}  // namespace waggle
