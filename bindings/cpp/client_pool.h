#pragma once

// Lends connections to a coordinator, each to one call at a time. Thread-safe.

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "ops/executor/client_executor.h"

namespace waggle {

// Without any, those that the user's settings name.
[[nodiscard]] Result<std::vector<std::string>> group_keys_or_default(
    const std::vector<std::string>& files);

class ClientPool {
 public:
  // The swarm of the options is ignored.
  explicit ClientPool(cli::ClientOptions options) : options_(std::move(options)) {}

  // Its writes are part of the calling thread's task, and have seen what any earlier call has.
  template <typename T>
  [[nodiscard]] Result<T> use(const std::string& swarm,
                              const std::function<Result<T>(RequestClient&)>& call) {
    Result<std::unique_ptr<RequestClient>> client = take(swarm);
    if (!client) return std::unexpected(client.error());
    Result<T> result = call(**client);
    // A denial can end a client for good, although a new one may be admitted.
    give_back(swarm, *std::move(client), result || result.error().code != Code::kDenied);
    return result;
  }
  [[nodiscard]] cli::ClientOptions options_for(const std::string& swarm) const;
  void close_idle();

 private:
  struct Swarm {
    std::vector<std::unique_ptr<RequestClient>> idle;
    Cursor known;
  };

  [[nodiscard]] Result<std::unique_ptr<RequestClient>> take(const std::string& swarm);
  void give_back(const std::string& swarm, std::unique_ptr<RequestClient> client, bool reusable);

  const cli::ClientOptions options_;
  Mutex mutex_;
  std::map<std::string, Swarm> swarms_ WAGGLE_GUARDED_BY(mutex_);
};

}  // namespace waggle
