#pragma once

// What a StateSynchronizer is made of: clients of a coordinator, and unless that runs elsewhere,
// the coordinator on a thread of its own.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include <waggle/state_synchronizer.h>

#include "bindings/cpp/client_pool.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/conversion/large_values.h"
#include "bindings/cpp/exit_hook.h"
#include "client/request_client.h"
#include "runtime/io/addresses/beacon.h"
#include "runtime/server/coordinator_runtime.h"

namespace waggle {

// For an answer of the coordinator, on a busy machine.
inline constexpr std::int64_t kAnswerMillis = 30'000;

struct StateSynchronizer::Parts {
  ExitHook exit_hook;
  UnloadedValues unloaded;
  std::unique_ptr<CoordinatorRuntime> runtime;  // null after connect()
  std::optional<ClientPool> clients;
  std::string endpoint;
  Level level = Level::kNone;
  std::thread thread;
  std::atomic<std::thread::id> running_on;  // `thread`, while it runs the coordinator

  std::mutex mutex;  // guards what follows
  std::unique_ptr<Beacon> beacon;
  bool stopped = false;
  Status ended;  // of run(), once stopped

  std::mutex joining;  // held by who waits for the thread to end

  ~Parts() {
    if (thread.joinable()) stop();
  }
  // Returns once the coordinator's thread has ended.
  void stop() {
    if (runtime) runtime->stop();
    const std::lock_guard lock(joining);
    if (thread.joinable()) thread.join();
  }

  // Runs `use` with a client of that swarm: one that is idle, or a new one. `what` names the call.
  template <typename T>
  [[nodiscard]] Expected<T> with_client(const std::string& swarm, std::string_view what,
                                        const std::function<Result<T>(RequestClient&)>& use);
  [[nodiscard]] Expected<void> check_running();
  [[nodiscard]] Expected<QueryResult> query(const std::string& swarm, std::string_view what,
                                            const Ask& ask);
  // These two return only the stub of a large value.
  [[nodiscard]] Expected<ItemList> list(const std::string& swarm, const std::string& pattern);
  [[nodiscard]] Expected<StateItem> find(const std::string& swarm, const std::string& key,
                                         std::uint64_t at_least = 0);
  [[nodiscard]] Expected<WriteResult> write(
      const std::string& swarm, std::string_view what,
      const std::function<Result<Outcome>(RequestClient&)>& send);
  // Fails within a validator, merger, voting algorithm or anonymizer of this coordinator, where a
  // call would wait for its own thread.
  [[nodiscard]] Expected<void> check_thread(std::string_view call) const;
  // The swarm if one is given, and otherwise all that exist.
  [[nodiscard]] Expected<std::vector<std::string>> chosen_swarms(const std::string& swarm);
  [[nodiscard]] Expected<SyncResult> synchronize(const std::string& swarm,
                                                 const SyncRequest& request, std::string_view what);
};

template <typename T>
Expected<T> StateSynchronizer::Parts::with_client(
    const std::string& swarm, std::string_view what,
    const std::function<Result<T>(RequestClient&)>& use) {
  if (Expected<void> may = may_block(what); !may) return std::unexpected(std::move(may.error()));
  if (Expected<void> may = check_thread(what); !may) return std::unexpected(std::move(may.error()));
  if (Expected<void> may = check_running(); !may) return std::unexpected(std::move(may.error()));
  Result<T> result = clients->use(swarm, use);
  if (!result) return failure_of(result);
  return std::move(*result);
}

}  // namespace waggle
