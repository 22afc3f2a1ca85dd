#pragma once

// Moves an agent's large values, beside its core, which only handles their stubs.
//
// With a data directory, a value is first queued there, so that its put works offline and survives
// a restart. The coordinator postpones that put, the core delivers UploadWanted, and a thread here
// uploads the bytes. Without a data directory, store() uploads them itself.
//
// Thread-safe.

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "protocol/calls/writes.h"
#include "protocol/row.h"
#include "runtime/transfer_options.h"
#include "runtime/value_stream.h"

namespace waggle {

class Outbox;
class RequestClient;
class RocksdbStore;

class AgentValues {
 public:
  struct Setup {
    SwarmId swarm;
    GroupKeysPtr keys;
    RocksdbStore* store = nullptr;  // borrowed; null without a data directory
    std::function<Result<std::unique_ptr<RequestClient>>(std::int64_t timeout_millis,
                                                         TransferOptions)>
        dial;
    std::function<void(UploadFailedCommand)> on_failure;
    std::function<void()> on_progress;  // of a queued upload
  };
  // Erases the queued values that no write in `outbox` puts.
  AgentValues(Setup setup, const std::vector<OutboxRow>& outbox);

  // These block. See the functions of RequestClient.
  [[nodiscard]] Result<Register> store(const Key& key, ValueSource source,
                                       std::int64_t timeout_millis);
  [[nodiscard]] Result<ContentType> read(const Key& key, const Stub& stub, const ValueSink& sink,
                                         std::int64_t timeout_millis, ByteRange range);

  // Ends the background work for good, and waits for it.
  void stop();
  // While the agent has lost its coordinator, a read fails at once.
  void set_offline(bool offline) { offline_ = offline; }
  void on_upload_wanted(const UploadWanted& wanted);
  // Erases the queued values whose writes have left the outbox. Call it on the agent's thread.
  void collect(const Outbox& outbox);

 private:
  using Clock = std::chrono::steady_clock;
  struct Queued {
    Key key;
    Clock::time_point kept_until =
        {};  // even if it is not in the outbox, because its put may follow
  };

  [[nodiscard]] Result<Stub> queue(const Key& key, ValueSource& chunks);
  [[nodiscard]] Result<std::string> read_queued(const Stub& stub, std::uint32_t index) const;
  void start_thread() WAGGLE_REQUIRES(mutex_);
  void run(const std::stop_token& stop);
  [[nodiscard]] Status upload(const UploadWanted& wanted, const std::stop_token& stop);

  const Setup setup_;
  std::atomic<bool> offline_ = false;
  Mutex mutex_;
  std::condition_variable_any changed_;
  std::map<std::uint64_t, Queued> queued_ WAGGLE_GUARDED_BY(mutex_);  // by id
  std::vector<std::uint64_t> unused_ WAGGLE_GUARDED_BY(mutex_);
  std::optional<UploadWanted> wanted_ WAGGLE_GUARDED_BY(mutex_);  // stays set during its upload
  bool stopped_ WAGGLE_GUARDED_BY(mutex_) = false;
  std::jthread thread_ WAGGLE_GUARDED_BY(mutex_);  // last, so that it stops first
};

}  // namespace waggle
