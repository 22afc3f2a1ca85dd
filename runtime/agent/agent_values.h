#pragma once

// Moves an agent's large values, beside its core, which only handles their stubs.
//
// With a data directory, a value is first queued there, so that its put works offline and survives
// a restart. The coordinator postpones that put, the core delivers UploadWanted, and a thread here
// uploads the bytes. Without a data directory, store() uploads them itself.
//
// A value that was read or written stays in a cache for as long as the replica or the outbox has
// its stub. In the data directory, a queued value and its cached copy are the same chunks.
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
#include "client/transfer_options.h"
#include "client/value_stream.h"
#include "protocol/calls/writes.h"
#include "protocol/storage/row.h"
#include "runtime/agent/large_value_cache.h"

namespace waggle {

class Agent;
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
  // Erases the values that are neither cached nor put by a write in `outbox`.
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
  // Drops the values that the agent no longer refers to. Call it on the agent's thread.
  void collect(const Agent& agent);

 private:
  using Clock = std::chrono::steady_clock;
  using Chunks = std::vector<std::string>;
  // The value of a write. Its bytes are in the data directory, if there is one.
  struct Queued {
    Key key;
    Stub stub;
    Clock::time_point kept_until =
        {};  // even if it is not in the outbox, because its put may follow
  };

  [[nodiscard]] Result<Stub> queue(const Key& key, ValueSource& chunks);
  [[nodiscard]] Result<Stub> upload_now(const Key& key, ValueSource& chunks,
                                        std::int64_t timeout_millis);
  [[nodiscard]] Result<Stub> write_chunks(ValueSource& chunks) const;
  [[nodiscard]] Result<std::string> read_queued(const Stub& stub, std::uint32_t index) const;
  void cache_download(const Key& key, const Stub& stub, Chunks chunks);
  void keep(LargeValueCache::Value value, bool for_write);
  void release(const Stub& stub) WAGGLE_REQUIRES(mutex_);
  // Saves the cache's index, and erases the unused values.
  void update_store();
  void start_thread() WAGGLE_REQUIRES(mutex_);
  void run(const std::stop_token& stop);
  [[nodiscard]] Status upload(const UploadWanted& wanted, const std::stop_token& stop);

  const Setup setup_;
  std::atomic<bool> offline_ = false;
  std::atomic<Clock::time_point> unreachable_until_{};
  Mutex store_mutex_;                                               // taken before mutex_
  std::uint64_t erased_bytes_ WAGGLE_GUARDED_BY(store_mutex_) = 0;  // since the last compaction
  Mutex mutex_;
  std::condition_variable_any changed_;
  std::map<std::uint64_t, Queued> queued_ WAGGLE_GUARDED_BY(mutex_);  // by id
  LargeValueCache cache_ WAGGLE_GUARDED_BY(mutex_);
  std::vector<Stub> unused_ WAGGLE_GUARDED_BY(mutex_);
  std::optional<UploadWanted> wanted_ WAGGLE_GUARDED_BY(mutex_);  // stays set during its upload
  bool stopped_ WAGGLE_GUARDED_BY(mutex_) = false;
  std::jthread thread_ WAGGLE_GUARDED_BY(mutex_);  // last, so that it stops first
};

}  // namespace waggle
