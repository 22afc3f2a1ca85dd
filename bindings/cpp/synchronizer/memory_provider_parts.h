#pragma once

// What a public MemoryProvider is made of.

#include <memory>
#include <mutex>
#include <optional>

#include <waggle/memory_provider.h>

#include "base/status.h"
#include "bindings/cpp/exit_hook.h"
#include "memory/namespace_store.h"

namespace waggle {

struct MemoryProvider::Parts {
  ExitHook exit_hook;
  std::mutex mutex;
  std::unique_ptr<NamespaceStore> memory;  // guarded by mutex; null once the process exits
  // Why the last look through the window failed: its functions give no errors of their own.
  std::shared_ptr<std::optional<Error>> window_failure = std::make_shared<std::optional<Error>>();
};

}  // namespace waggle
