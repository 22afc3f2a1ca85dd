#include "runtime/agent/agent_values.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "agent/agent.h"
#include "agent/following/replica.h"
#include "agent/writing/outbox.h"
#include "client/request_client.h"
#include "client/temporary_failure.h"
#include "memory/rocksdb_store.h"
#include "protocol/values/detached.h"
#include "runtime/io/blocked_signals.h"
#include "runtime/io/random.h"

namespace waggle {
namespace {

constexpr std::int64_t kUploadSilenceMillis = 10'000;
constexpr std::chrono::minutes kUnusedValueKept{10};
constexpr std::chrono::seconds kUploadRetry{1};
// The cache's index is stored like a value, so a release without the cache erases it with the rest.
constexpr std::uint64_t kCacheIndexId = 0;

std::uint64_t new_value_id() {
  return (random_seed() >> 1) | 1;
}

bool is_in_outbox(const Outbox& outbox, const Key& key, const Stub& value) {
  return std::ranges::any_of(outbox.hoped_for(key), [&](const Pending* write) {
    const std::optional<Stub> stub = stub_of(write->entry_of(key)->op);
    return stub && (stub->queued ? stub->id == value.id : stub->same_value(value));
  });
}

}  // namespace

// A failure to erase only wastes space until the next start.
AgentValues::AgentValues(Setup setup, const std::vector<OutboxRow>& outbox)
    : setup_(std::move(setup)) {
  if (setup_.store == nullptr) return;
  for (const OutboxRow& row : outbox)
    for (const Entry& entry : row.mutation->entries)
      if (const std::optional<Stub> stub = stub_of(entry.op); stub && stub->queued)
        queued_.emplace(stub->id, Queued{entry.key, *stub});
  cache_ = LargeValueCache(setup_.store->read_chunk({{}, {}, kCacheIndexId}).value_or(""));
  std::set<std::uint64_t> used = {UINT64_MAX};
  for (const auto& [id, value] : queued_) used.insert(id);
  for (const auto& value : cache_.values()) used.insert({kCacheIndexId, value.stub.id});
  std::uint64_t first = 0;
  for (const std::uint64_t id : used)
    (void)setup_.store->erase_queued(std::exchange(first, id + 1), id, queued_.empty());
}

Result<Register> AgentValues::store(const Key& key, ValueSource source,
                                    std::int64_t timeout_millis) {
  return store_value(setup_.swarm, setup_.keys.get(), key, std::move(source),
                     [&](ValueSource& chunks) {
                       return setup_.store != nullptr ? queue(key, chunks)
                                                      : upload_now(key, chunks, timeout_millis);
                     });
}

Result<Stub> AgentValues::queue(const Key& key, ValueSource& chunks) {
  Result<Stub> stub = write_chunks(chunks);
  if (stub) keep({key, *stub}, /*for_write=*/true);
  return stub;
}

Result<Stub> AgentValues::upload_now(const Key& key, ValueSource& chunks,
                                     std::int64_t timeout_millis) {
  // The puts that have waited behind a failed one do not each wait for the timeout again.
  const bool waits = !offline_ || Clock::now() >= unreachable_until_.load();
  const auto client = waits ? setup_.dial(timeout_millis, {true})
                            : failed(Code::kUnavailable, "the agent is offline");
  if (!client && waits) unreachable_until_ = Clock::now() + kUploadRetry;
  if (!client)
    return failed(client.error().code,
                  "without a data directory, a value of more than 1 MiB needs a connection: " +
                      client.error().text);
  auto copy = chunks.size > LargeValueCache::kBytes ? nullptr : std::make_shared<Chunks>();
  ValueSource copying = chunks;
  copying.next = [&] {
    Result<std::string> chunk = chunks.next();
    if (copy && chunk && !chunk->empty()) copy->push_back(*chunk);
    if (copy && copy->size() > LargeValueCache::kBytes / kValueChunkBytes) copy.reset();
    return chunk;
  };
  MutexLock lock(mutex_);
  // An upload that can be resumed might be that of a pending put, which would use it up.
  if (std::ranges::any_of(queued_, [&](const auto& one) { return one.second.key == key; }))
    copying.rewind = nullptr;
  lock.unlock();
  if (copying.rewind)
    copying.rewind = [&] {
      if (copy) copy->clear();
      return chunks.rewind();
    };
  Result<Stub> stub = (*client)->upload(key, copying, timeout_millis);
  if (stub)
    keep({key, {stub->content, stub->size, stub->hash, new_value_id()}, copy}, /*for_write=*/true);
  return stub;
}

Result<Stub> AgentValues::write_chunks(ValueSource& chunks) const {
  Stub stub{.content = chunks.content, .id = new_value_id(), .queued = true};
  Status stored;
  for (std::uint32_t index = 0; stored; ++index) {
    Result<std::string> chunk = chunks.next();
    if (chunk && chunk->empty()) return stub;
    if (chunk) stub.extend(*chunk);
    stored = chunk ? setup_.store->queue_chunk({{{}, {}, stub.id, index}, *std::move(chunk)})
                   : to_status(chunk);
  }
  (void)setup_.store->erase_queued(stub.id, stub.id + 1, stub.size > LargeValueCache::kBytes);
  return std::unexpected(std::move(stored.error()));
}

// On a full disk, the value is not cached.
void AgentValues::cache_download(const Key& key, const Stub& stub, Chunks chunks) {
  if (setup_.store == nullptr)
    return keep({key, stub, std::make_shared<Chunks>(std::move(chunks))}, /*for_write=*/false);
  ValueSource source =
      chunks_of(stub, [&](std::uint32_t index) { return std::move(chunks[index]); });
  if (const Result<Stub> own = write_chunks(source)) keep({key, *own}, /*for_write=*/false);
}

void AgentValues::keep(LargeValueCache::Value value, bool for_write) {
  {
    const MutexLock lock(mutex_);
    if (for_write)
      queued_.emplace(value.stub.id,
                      Queued{value.key, value.stub, Clock::now() + kUnusedValueKept});
    if (value.stub.size > LargeValueCache::kBytes || !(value.chunks || value.stub.queued)) return;
    cache_.add(std::move(value));
    for (const Stub& evicted : cache_.take_evicted()) release(evicted);
  }
  update_store();
}

void AgentValues::release(const Stub& stub) {
  if (setup_.store == nullptr || queued_.contains(stub.id) || cache_.contains(stub.id)) return;
  unused_.push_back(stub);
  start_thread();
}

void AgentValues::update_store() {
  if (setup_.store == nullptr) return;
  const MutexLock updating(store_mutex_);
  MutexLock lock(mutex_);
  const std::string index = cache_.save();
  const std::vector<Stub> unused = std::exchange(unused_, {});
  std::uint64_t kept = LargeValueCache::kBytes;
  for (const auto& [id, value] : queued_) kept += value.stub.size;
  lock.unlock();
  // An outdated index does no harm, since a read fetches the chunks that are missing.
  (void)(index.empty() ? setup_.store->erase_queued(kCacheIndexId, kCacheIndexId + 1, false)
                       : setup_.store->queue_chunk({{{}, {}, kCacheIndexId}, index}));
  for (const Stub& stub : unused) {
    erased_bytes_ += stub.size;
    const bool compact = erased_bytes_ > kept;  // so it rewrites less than it frees
    if (compact) erased_bytes_ = 0;
    (void)setup_.store->erase_queued(stub.id, stub.id + 1, compact);
  }
}

Result<std::string> AgentValues::read_queued(const Stub& stub, std::uint32_t index) const {
  Result<std::string> chunk = failed(Code::kStale, {});
  if (setup_.store != nullptr) chunk = setup_.store->read_chunk({{}, {}, stub.id, index});
  if (chunk || chunk.error().code != Code::kStale) return chunk;
  return failed(Code::kRejected, "the value is not queued in this agent's data directory");
}

Result<ContentType> AgentValues::read(const Key& key, const Stub& stub, const ValueSink& sink,
                                      std::int64_t timeout_millis, ByteRange range) {
  std::unique_ptr<RequestClient> client;
  FetchChunk remote;
  MutexLock lock(mutex_);
  const LargeValueCache::Value local =
      cache_.use(key, stub).value_or(LargeValueCache::Value{key, stub});
  lock.unlock();
  const bool caches = stub.large() && stub.size <= LargeValueCache::kBytes;
  Chunks downloaded;
  const FetchChunk fetch = [&](std::uint32_t index) -> Result<std::string> {
    if (local.chunks) return local.chunks->at(index);
    if (local.stub.queued)
      if (Result<std::string> chunk = read_queued(local.stub, index)) return chunk;
    if (!client) {
      auto dialled = offline_ ? failed(Code::kUnavailable, "the agent is offline")
                              : setup_.dial(timeout_millis, {true});
      if (!dialled)
        return failed(dialled.error().code,
                      fmt::format("the value of '{}' is detached and not in this agent's cache; "
                                  "reading it needs a connection: {}",
                                  key.value(), dialled.error().text));
      client = *std::move(dialled);
      // A queued value that is gone here has been committed.
      const Stub stored{stub.content, stub.size, stub.hash, stub.queued ? 0 : stub.id};
      remote = client->fetcher(key, stored, timeout_millis, range);
    }
    Result<std::string> chunk = remote(index);
    if (chunk && caches && index == downloaded.size()) downloaded.push_back(*chunk);
    return chunk;
  };
  Result<ContentType> content =
      read_value(setup_.swarm, setup_.keys.get(), key, stub, range, fetch, sink);
  // A read of all chunks has verified the hash.
  if (content && downloaded.size() == stub.chunks())
    cache_download(key, stub, std::move(downloaded));
  return content;
}

void AgentValues::on_upload_wanted(const UploadWanted& wanted) {
  const MutexLock lock(mutex_);
  if (wanted_) return;  // the core repeats it
  wanted_ = wanted;
  start_thread();
}

void AgentValues::collect(const Agent& agent) {
  const MutexLock lock(mutex_);
  for (auto value = queued_.begin(); value != queued_.end();) {
    auto& [key, stub, kept_until] = value->second;
    const bool in_outbox = is_in_outbox(agent.outbox(), key, stub);
    if (in_outbox) kept_until = {};
    if (in_outbox || Clock::now() < kept_until) {
      ++value;
    } else {
      release(queued_.extract(value++).mapped().stub);
    }
  }
  cache_.evict_if([&](const LargeValueCache::Value& value) WAGGLE_REQUIRES(mutex_) {
    const std::optional<Stub> held = stub_of(register_in(agent.replica().find(value.key).get()));
    return !(held && held->same_value(value.stub)) && !queued_.contains(value.stub.id);
  });
  for (const Stub& evicted : cache_.take_evicted()) release(evicted);
}

void AgentValues::stop() {
  std::jthread ending;  // joined after the mutex is released
  const MutexLock lock(mutex_);
  stopped_ = true;
  ending = std::move(thread_);
}

// Or wakes it.
void AgentValues::start_thread() {
  if (!stopped_ && !thread_.joinable()) {
    const BlockedSignals blocked;
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  }
  changed_.notify_one();
}

void AgentValues::run(const std::stop_token& stop) {
  MutexLock lock(mutex_);
  const auto has_work = [this]() WAGGLE_REQUIRES(mutex_) { return wanted_ || !unused_.empty(); };
  while (changed_.wait(lock, stop, has_work)) {
    const bool erases = !unused_.empty();
    const std::optional<UploadWanted> wanted = stop.stop_requested() ? std::nullopt : wanted_;
    if (!erases && !wanted) return;
    lock.unlock();
    if (erases) update_store();
    const Status uploaded = wanted ? upload(*wanted, stop) : Status();
    if (!uploaded && !is_temporary(uploaded.error().code))
      setup_.on_failure({wanted->write, uploaded.error()});
    lock.lock();
    if (!uploaded) changed_.wait_for(lock, stop, kUploadRetry, [] { return false; });
    if (wanted) wanted_.reset();
  }
}

Status AgentValues::upload(const UploadWanted& wanted, const std::stop_token& stop) {
  // A short time, so that the agent can stop soon. The core asks again.
  const auto client =
      setup_.dial(kUploadSilenceMillis / 5, {true, [this](auto, auto) { setup_.on_progress(); }});
  if (!client) return to_status(client);
  (*client)->stop_when([&] { return stop.stop_requested(); });
  for (const auto& [key, stub] : wanted.values) {
    ValueSource chunks = chunks_of(stub, [&](std::uint32_t index) {
      if (index > 0) setup_.on_progress();  // the coordinator has the one before
      return read_queued(stub, index);
    });
    const Result<Stub> sent = (*client)->upload(key, chunks, kUploadSilenceMillis);
    if (!sent) return to_status(sent);
    if (!sent->same_value(stub)) return failed(Code::kRejected, "the queued value is damaged");
  }
  return {};
}

}  // namespace waggle
