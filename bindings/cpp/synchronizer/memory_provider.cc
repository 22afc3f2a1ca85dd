#include <utility>

#include <waggle/memory_provider.h>

#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/synchronizer/memory_provider_parts.h"
#include "runtime/io/blocked_signals.h"
#include "runtime/store_key_file.h"

namespace waggle {
namespace {

// A failure to read the synchronized state comes first.
template <typename Call, typename T = std::invoke_result_t<Call, NamespaceStore&>::value_type>
Expected<T> use_memory(MemoryProvider::Parts& parts, const Call& call) {
  const std::lock_guard lock(parts.mutex);
  if (!parts.memory) return failure(StatusCode::kUnavailable, "the process is exiting");
  Result<T> result = call(*parts.memory);
  if (std::optional<Error> failed_window = std::exchange(*parts.window_failure, std::nullopt))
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
  if (const Status usable = check_can_open_store(directory); !usable) return failure_of(usable);
  const BlockedSignals blocked;
  Result<StoreKeyPtr> key = read_store_key(store_key);
  if (!key) return failure_of(key);
  Result<std::unique_ptr<KeyValues>> values = std::make_unique<MapKeyValues>();
  if (!directory.empty()) values = open_rocksdb_key_values(directory, *key);
  if (!values) return failure_of(values);
  auto parts = std::make_unique<Parts>();
  parts->memory =
      std::make_unique<NamespaceStore>(NamespaceStore::SynchronizedState{}, std::move(*values));
  if (!directory.empty())
    parts->exit_hook.set(/*has_store=*/true, {}, [&open = *parts](auto /*deadline*/) {
      const std::lock_guard lock(open.mutex);
      open.memory.reset();
    });
  return std::make_unique<MemoryProvider>(std::move(parts));
}

MemoryProvider::MemoryProvider(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}
MemoryProvider::~MemoryProvider() {
  if (!parts_->exit_hook.release()) std::ignore = parts_.release();
}

Expected<void> MemoryProvider::store(const std::string& space, const std::string& key,
                                     const std::string& value) {
  return use_memory(*parts_,
                    [&](NamespaceStore& memory) { return memory.store(space, key, value); });
}

Expected<std::optional<std::string>> MemoryProvider::retrieve(const std::string& space,
                                                              const std::string& key) {
  return use_memory(*parts_, [&](NamespaceStore& memory) { return memory.retrieve(space, key); });
}

Expected<bool> MemoryProvider::remove(const std::string& space, const std::string& key) {
  return use_memory(*parts_, [&](NamespaceStore& memory) { return memory.remove(space, key); });
}

Expected<std::vector<std::string>> MemoryProvider::list_keys(const std::string& space,
                                                             const std::string& pattern) {
  return use_memory(*parts_,
                    [&](NamespaceStore& memory) { return memory.list_keys(space, pattern); });
}

Expected<std::uint64_t> MemoryProvider::clear_namespace(const std::string& space) {
  return use_memory(*parts_, [&](NamespaceStore& memory) { return memory.clear_namespace(space); });
}

Expected<std::map<std::string, MemoryProvider::Usage>> MemoryProvider::stats() {
  const auto used = use_memory(*parts_, [](NamespaceStore& memory) { return memory.stats(); });
  if (!used) return std::unexpected(used.error());
  std::map<std::string, Usage> stats;
  for (const auto& [space, usage] : *used) stats[space] = {usage.keys, usage.bytes};
  return stats;
}

}  // namespace waggle
