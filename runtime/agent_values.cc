#include "runtime/agent_values.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "agent/writing/outbox.h"
#include "memory/rocksdb_store.h"
#include "protocol/detached.h"
#include "runtime/io/random.h"
#include "runtime/request_client.h"

namespace waggle {
namespace {

constexpr std::int64_t kUploadSilenceMillis = 10'000;
constexpr std::chrono::minutes kUnusedValueKept{10};
constexpr std::chrono::seconds kUploadRetry{1};

bool puts_queued(const Mutation& mutation, std::uint64_t id) {
  return std::ranges::any_of(mutation.entries, [id](const Entry& entry) {
    const std::optional<Stub> stub = stub_of(entry.op);
    return stub && stub->queued && stub->id == id;
  });
}

bool is_temporary(Code code) {
  return code == Code::kUnavailable || code == Code::kTimeout || code == Code::kOverloaded;
}

}  // namespace

// A failure to erase only wastes space until the next start.
AgentValues::AgentValues(Setup setup, const std::vector<OutboxRow>& outbox)
    : setup_(std::move(setup)) {
  if (setup_.store == nullptr) return;
  for (const OutboxRow& row : outbox)
    for (const Entry& entry : row.mutation->entries)
      if (const std::optional<Stub> stub = stub_of(entry.op); stub && stub->queued)
        queued_.emplace(stub->id, Queued{entry.key});
  std::uint64_t first = 0;
  for (const auto& [id, value] : queued_)
    (void)setup_.store->erase_queued(std::exchange(first, id + 1), id);
  (void)setup_.store->erase_queued(first, UINT64_MAX);
}

Result<Register> AgentValues::store(const Key& key, ValueSource source,
                                    std::int64_t timeout_millis) {
  return store_value(
      setup_.swarm, setup_.keys.get(), key, std::move(source),
      [&](ValueSource& chunks) -> Result<Stub> {
        if (setup_.store != nullptr) return queue(key, chunks);
        const auto client = setup_.dial(timeout_millis, {true});
        if (client) return (*client)->upload(key, chunks, timeout_millis);
        return failed(client.error().code,
                      "without a data directory, a value of more than 1 MiB needs a connection: " +
                          client.error().text);
      });
}

Result<Stub> AgentValues::queue(const Key& key, ValueSource& chunks) {
  Stub stub{.content = chunks.content, .id = random_seed() >> 1, .queued = true};
  Status stored;
  for (std::uint32_t index = 0; stored; ++index) {
    Result<std::string> chunk = chunks.next();
    if (chunk && chunk->empty()) break;
    if (chunk) stub.extend(*chunk);
    stored = chunk ? setup_.store->queue_chunk({{{}, {}, stub.id, index}, *std::move(chunk)})
                   : to_status(chunk);
  }
  if (!stored) {
    (void)setup_.store->erase_queued(stub.id, stub.id + 1);
    return std::unexpected(std::move(stored.error()));
  }
  const MutexLock lock(mutex_);
  queued_.emplace(stub.id, Queued{key, Clock::now() + kUnusedValueKept});
  return stub;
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
  const FetchChunk fetch = [&](std::uint32_t index) -> Result<std::string> {
    if (Result<std::string> chunk = stub.queued ? read_queued(stub, index) : std::string();
        chunk && stub.queued)
      return chunk;
    if (!client) {
      auto dialled = offline_ ? failed(Code::kUnavailable, "the agent is offline")
                              : setup_.dial(timeout_millis, {true});
      if (!dialled)
        return failed(dialled.error().code,
                      fmt::format("the value of '{}' is detached, and reading it needs a "
                                  "connection: {}",
                                  key.value(), dialled.error().text));
      client = *std::move(dialled);
      // A queued value that is gone here has been committed.
      const Stub stored{stub.content, stub.size, stub.hash, stub.queued ? 0 : stub.id};
      remote = client->fetcher(key, stored, timeout_millis, range);
    }
    return remote(index);
  };
  return read_value(setup_.swarm, setup_.keys.get(), key, stub, range, fetch, sink);
}

void AgentValues::on_upload_wanted(const UploadWanted& wanted) {
  const MutexLock lock(mutex_);
  if (wanted_) return;  // the core repeats it
  wanted_ = wanted;
  start_thread();
}

void AgentValues::collect(const Outbox& outbox) {
  const MutexLock lock(mutex_);
  for (auto value = queued_.begin(); value != queued_.end();) {
    const std::uint64_t id = value->first;
    const bool in_outbox = std::ranges::any_of(
        outbox.hoped_for(value->second.key),
        [id](const Pending* write) { return puts_queued(write->mutation, id); });
    if (in_outbox) value->second.kept_until = {};
    if (in_outbox || Clock::now() < value->second.kept_until) {
      ++value;
      continue;
    }
    unused_.push_back(id);
    value = queued_.erase(value);
    start_thread();
  }
}

void AgentValues::stop() {
  std::jthread ending;  // joined after the mutex is released
  const MutexLock lock(mutex_);
  stopped_ = true;
  ending = std::move(thread_);
}

// Or wakes it.
void AgentValues::start_thread() {
  if (!stopped_ && !thread_.joinable())
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  changed_.notify_one();
}

void AgentValues::run(const std::stop_token& stop) {
  MutexLock lock(mutex_);
  const auto has_work = [this]() WAGGLE_REQUIRES(mutex_) { return wanted_ || !unused_.empty(); };
  while (changed_.wait(lock, stop, has_work) && !stop.stop_requested()) {
    const std::vector<std::uint64_t> unused = std::exchange(unused_, {});
    const std::optional<UploadWanted> wanted = wanted_;
    lock.unlock();
    const Status uploaded = wanted ? upload(*wanted, stop) : Status();
    if (!uploaded && !is_temporary(uploaded.error().code))
      setup_.on_failure({wanted->write, uploaded.error()});
    for (const std::uint64_t id : unused) (void)setup_.store->erase_queued(id, id + 1);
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
