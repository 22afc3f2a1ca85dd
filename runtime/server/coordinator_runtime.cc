#include "runtime/server/coordinator_runtime.h"

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <map>
#include <mutex>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/size_text.h"
#include "memory/database/origin_stamp.h"
#include "memory/database/store_directory.h"
#include "memory/memory_store.h"
#include "memory/rocksdb_store.h"
#include "protocol/sessions/token_identity.h"
#include "protocol/storage/side_tables.h"
#include "runtime/io/host.h"
#include "runtime/io/journal.h"
#include "runtime/io/polling/loop.h"
#include "runtime/io/random.h"
#include "runtime/io/snapshot_socket.h"
#include "runtime/io/sockets/zap.h"
#include "runtime/io/sockets/zmq_context.h"
#include "runtime/io/sockets/zmq_coordinator.h"
#include "runtime/io/system_clock.h"
#include "runtime/io/worker_thread.h"
#include "runtime/monitoring/alarms.h"
#include "runtime/monitoring/monitor.h"
#include "runtime/server/memory_budget.h"
#include "runtime/server/server_keys.h"
#include "runtime/shard/replicated_store.h"
#include "runtime/shard/shard_gate.h"
#include "runtime/store_key_file.h"

namespace waggle {

// The members that came or went while the store was read-only. Without them, the first member to
// reconnect after the store is opened again would be a quorum.
struct UnstoredMembers {
  std::map<SwarmId, SwarmRow> swarms;
  std::map<std::tuple<SwarmId, AuxTable, std::string>, AuxRow> members;
};

namespace {

// Returns false, and keeps them for the next attempt, if the store cannot be written.
bool store_members(UnstoredMembers& unstored,
                   const std::vector<CoordinatorRuntime::SwarmHead>& stored_swarms,
                   RocksdbStore& store) {
  for (const auto& [swarm, head, keys] : stored_swarms) unstored.swarms.erase(swarm);
  Batch batch;
  for (const auto& [id, row] : unstored.swarms) batch.rows.emplace_back(row);
  for (const auto& [id, row] : unstored.members) batch.rows.emplace_back(row);
  if (!batch.rows.empty() && store.commit(batch) != CommitResult::kDone) return false;
  unstored = {};
  return true;
}

// Of a store that could be opened for reading only. What a coordinator wants to keep while it
// refuses writes (addresses, confirmations) can be lost without harm, so its batches go nowhere.
// Safety: no commit and no round is in them, since the core was told that the disk is full.
class ReadOnlyJournal final : public StoreJournal {
 public:
  ReadOnlyJournal(CommitStore& store, UnstoredMembers& unstored)
      : StoreJournal(store), unstored_(unstored) {}
  [[nodiscard]] Progress start(Batch batch) override {
    for (const Row& row : batch.rows) {
      const auto* outcomes = std::get_if<OutcomeRow>(&row);
      if (is_one_of<RecordRow, ReceiptRow, ConflictRow, LogRow>(row) ||
          (outcomes != nullptr && !outcomes->outcomes.empty()))
        return Progress::kUnknown;
      if (const auto* swarm = std::get_if<SwarmRow>(&row)) unstored_.swarms[swarm->swarm] = *swarm;
      if (const auto* aux = std::get_if<AuxRow>(&row);
          aux != nullptr && side_table(aux->table).has(SideTable::kKeptWhileReadOnly))
        unstored_.members.insert_or_assign({aux->swarm, aux->table, aux->key}, *aux);
    }
    return Progress::kDone;
  }
  [[nodiscard]] Progress poll() override { return Progress::kIdle; }
  [[nodiscard]] std::string failure() const override {
    return "the store is read-only because the disk was full";
  }

 private:
  UnstoredMembers& unstored_;
};

// Between two attempts to write a store that could only be opened for reading.
constexpr Millis kBetweenStarts{5'000};
constexpr Millis kBetweenStartsMax{60'000};

// Deletions are logged and flushed like other writes, so they stop too, at a part of the reserve.
std::uint64_t deletion_reserve(std::uint64_t reserve) {
  return std::min(reserve / 4, std::uint64_t{40} << 20);
}

// Bounds the write buffer and a swarm's ended tasks. Both take a multiple of their counted size and
// outlast a backlog, so they could otherwise keep an idle process over its budget.
std::uint64_t memory_share(std::uint64_t budget) {
  return std::max(measure_memory(budget).budget / 16, std::uint64_t{4} << 20);
}

std::uint64_t disk_room(const std::vector<NamedCount>& counters, std::uint64_t reserve) {
  const auto space = std::ranges::find(counters, "disk_free_bytes", &NamedCount::name);
  return space == counters.end() ? UINT64_MAX : space->count - std::min(space->count, reserve);
}

// Includes what the store frees as an upload proceeds.
std::uint64_t upload_room(const std::vector<NamedCount>& counters, std::uint64_t reserve) {
  const auto held = std::ranges::find(counters, "store_reclaimable_bytes", &NamedCount::name);
  const std::uint64_t space = disk_room(counters, 0);
  if (held == counters.end() || space == UINT64_MAX) return disk_room(counters, reserve);
  return std::max(space + held->count, reserve) - reserve;
}

// Discarding a history first copies its live values, which are at most as large as the log.
std::uint64_t history_room(const std::vector<NamedCount>& counters, std::uint64_t reserve) {
  const auto log = std::ranges::find(counters, "store_log_bytes", &NamedCount::name);
  const std::uint64_t room = disk_room(counters, deletion_reserve(reserve));
  return log == counters.end() || log->count <= room ? UINT64_MAX : room;
}

}  // namespace

struct CoordinatorRuntime::Parts {
  // The core on one opened store. Replaced as a whole when a full disk has space again.
  struct Service {
    std::unique_ptr<CommitStore> store;
    MemoryStore* in_memory = nullptr;       // `store`, when it is one
    RocksdbStore* on_disk = nullptr;        // `store`, when it is one
    ReplicatedStore* replicated = nullptr;  // `store` of a shard; `on_disk` is then behind it
    std::unique_ptr<Coordinator> core;
    std::unique_ptr<Journal> journal;
    std::unique_ptr<WorkerThread> worker;
    std::unique_ptr<Host> host;
  };

  explicit Parts(CoordinatorRuntimeOptions given) : options(std::move(given)) {}

  CoordinatorRuntimeOptions options;
  Endpoint listen;  // with the port that was taken
  std::atomic<Level> level = Level::kMemory;
  Epoch epoch;
  StoreOrigin origin;
  std::vector<SwarmHead> recovered;
  std::mutex noticing;
  std::string notice;  // guarded by `noticing`: a new start on the loop's thread replaces it

  ZmqContext context{ZmqContext::Options{.io_threads = options.io_threads}};
  SystemClock clock;
  std::shared_ptr<ServerKeys> keys;
  std::unique_ptr<ZapHandler> handler;
  StoreKeyPtr store_key;  // null: the store is not encrypted
  LocalPeers local;
  std::unique_ptr<ZmqCoordinatorTransport> transport;
  std::unique_ptr<ShardGate> gate;
  Monitor monitor;
  UnstoredMembers unstored;
  bool read_only = false;  // until the store is opened again
  Service service;
  Loop loop;
  bool writable = true;  // as the core was told
  bool may_delete = true;
  Alarms alarms;
  Instant start_again_at{0};  // with a store that could only be opened for reading, not before
  Millis between_starts = kBetweenStarts;
  std::optional<Error> failure;  // set on the loop's thread, read after run()
  // Reads the store on a thread of its own, so it ends before the store does.
  std::unique_ptr<SnapshotSocket> snapshots;

  [[nodiscard]] Status start();
  [[nodiscard]] Status open_keys();
  [[nodiscard]] Status open_sockets();
  void deliver(const Delivery& delivery) const;
  [[nodiscard]] std::string offer_snapshots();
  void measure();
  void expire_fetches(const MemoryUse& memory);
  void watch_disk();
  void maintain_store();
  // Of what was called for. After a failed start_again() there is no core, and run() returns.
  void tell_core(Event event) {
    if (service.host != nullptr) service.host->post(std::move(event));
  }
  void start_again();
};

Status CoordinatorRuntime::Parts::open_keys() {
  const Result<std::shared_ptr<ServerKeys>> opened =
      options.shard != nullptr
          ? options.shard->keys
          : ServerKeys::open(options.key, options.authorized_keys, options.on_access);
  if (!opened) return std::unexpected(opened.error());
  keys = *opened;
  handler = keys->guard(context);
  return {};
}

Status CoordinatorRuntime::Parts::open_sockets() {
  ZmqCoordinatorTransport::Options sockets;
  sockets.listen = listen;
  sockets.channel_port_low = options.channel_port_low;
  sockets.channel_port_high = options.channel_port_high;
  sockets.local = &local;
  sockets.key = keys->secret();
  sockets.admission = &keys->admission();
  sockets.users = options.users;
  sockets.peer_queue_bytes = options.peer_queue_bytes;
  sockets.accepts_links = options.shard != nullptr;
  sockets.relays.accepted = options.accept_relays;
  sockets.relays.on_refusal = options.on_alarm;
  // Shards fill the port range from the top, and channels from the bottom.
  if (options.shard != nullptr) sockets.listen.port = options.channel_port_high;
  auto opened = ZmqCoordinatorTransport::open(context, sockets);
  while (!opened && options.shard != nullptr && sockets.listen.port > options.channel_port_low) {
    --sockets.listen.port;
    opened = ZmqCoordinatorTransport::open(context, sockets);
  }
  if (!opened) return std::unexpected(std::move(opened.error()));
  transport = std::move(*opened);
  listen = transport->endpoint();
  if (options.shard != nullptr)
    gate = std::make_unique<ShardGate>(*transport, *options.shard, *service.core);
  return {};
}

void CoordinatorRuntime::Parts::deliver(const Delivery& delivery) const {
  if (const auto* told = get_if<Alarm>(&delivery); told != nullptr) alarms.raise(told->text);
  if (const auto* note = get_if<AccessNote>(&delivery); note != nullptr && options.on_access)
    options.on_access(*note);
}

// Opens the store and everything on top of it. Start and restart are this one path.
Status CoordinatorRuntime::Parts::start() {
  CoordinatorOptions core = options.core;
  core.seed = random_seed();
  core.version = WAGGLE_VERSION;
  core.own_epochs = true;
  const std::uint64_t share = memory_share(options.memory_budget_bytes);
  core.ended_task_bytes = std::min(core.ended_task_bytes, share);
  // An absent file may be about to come.
  if (std::error_code no; keys->secret() && std::filesystem::exists(options.authorized_keys, no))
    core.keys = keys->admission().fingerprints();
  if (options.token_ids) core.tokens = options.token_ids();
  std::string told;
  std::string full;
  if (options.shard != nullptr) {
    auto store = std::make_unique<ReplicatedStore>(*options.shard);
    service.replicated = store.get();
    service.store = std::move(store);
    service.on_disk = options.shard->store.get();
    read_only = service.on_disk != nullptr && service.on_disk->read_only();
    core.new_epoch = options.shard->new_epoch;
  } else if (options.data.empty()) {
    auto store = std::make_unique<MemoryStore>();
    service.in_memory = store.get();
    service.store = std::move(store);
  } else {
    RocksdbOptions disk;
    disk.path = options.data;
    disk.kind = StoreKind::kCoordinator;
    disk.sync = options.sync;
    disk.accept_rollback = options.accept_rollback;
    disk.checks_origin = true;
    disk.key = store_key;
    disk.history = options.history;
    disk.write_buffer_bytes = std::min(disk.write_buffer_bytes, share);
    Result<std::unique_ptr<RocksdbStore>> opened = open_rocksdb(disk);
    if (!opened) return std::unexpected(std::move(opened.error()));
    service.on_disk = opened->get();
    service.store = std::move(*opened);
    origin = service.on_disk->origin();
    core.never_restored = !options.accept_rollback && origin.first_epoch && origin.never_restored;
    if (const std::string lost = service.on_disk->rolled_back(); !lost.empty()) {
      core.new_epoch = true;
      told = fmt::format("{}starting a new epoch: {}",
                         options.accept_rollback ? "rollback accepted, " : "", lost);
      if (service.on_disk->only_relocated() && !options.accept_rollback)
        alarms.clear(std::exchange(told, {}));
    }
    read_only =
        service.on_disk->read_only() || !store_members(unstored, recovered, *service.on_disk);
    if (read_only) {
      if (core.new_epoch)
        return failed(Code::kUnavailable,
                      fmt::format("the disk of '{}' is full, and --accept-rollback needs to write; "
                                  "free space and restart",
                                  options.data));
      full = "the disk was full when the store was opened; it is read-only until space is freed";
    } else if (const Result<std::uint64_t> space = free_bytes(options.data);
               space && *space < options.disk_reserve_bytes) {
      full = fmt::format(
          "the free space at '{}' is less than the reserve of {}: writes are refused until space "
          "is freed",
          options.data, size_text(options.disk_reserve_bytes));
      core.may_delete = *space >= deletion_reserve(options.disk_reserve_bytes);
    }
  }
  if (service.on_disk != nullptr) service.on_disk->set_disk_reserve(options.disk_reserve_bytes);
  // The core begins with it: what it finds undecided is not decided on a full disk.
  core.not_writable = full;
  writable = full.empty();
  may_delete = writable || core.may_delete;
  if (!writable) told += (told.empty() ? "" : "; ") + full;
  core.level = level = service.store->level();
  core.has_log = service.on_disk != nullptr;
  core.has_worker = true;
  core.bump_wall_millis = clock.now().wall_millis;
  RecordTables records;
  Result<CoordinatorState> state = service.store->load_coordinator(
      [&](const RecordRow& row) { records[row.swarm].put(row.key, row.record); });
  if (!state) return std::unexpected(std::move(state.error()));
  service.core =
      std::make_unique<Coordinator>(std::move(core), std::move(*state), std::move(records));
  epoch = service.core->epoch();
  recovered.clear();
  for (const SwarmId& id : service.core->swarms()) {
    const SwarmState* swarm = service.core->swarm(id);
    recovered.push_back({id, swarm->head(), swarm->live_keys()});
  }

  // Kept over a new start of the core: the addresses stay, and peers learn that their sessions
  // ended.
  if (!transport)
    if (Status opened = open_sockets(); !opened) return opened;

  service.worker = std::make_unique<WorkerThread>();
  std::vector<PollSource*> sources = {transport.get(), service.worker.get()};
  if (gate) sources.push_back(gate.get());
  if (service.on_disk == nullptr) {
    service.journal = std::make_unique<InlineJournal>(*service.store);
  } else if (read_only) {
    service.journal = std::make_unique<ReadOnlyJournal>(*service.store, unstored);
  } else {
    auto journal = std::make_unique<ThreadJournal>(
        *service.store, ThreadJournal::Options{.replicated = service.replicated != nullptr});
    sources.push_back(journal.get());
    service.journal = std::move(journal);
  }
  Transport& admitted = gate ? static_cast<Transport&>(*gate) : *transport;
  Transport& metered = monitor.watch(admitted, *service.core);
  service.host = std::make_unique<Host>(
      *service.core, metered, *service.journal, clock,
      [this](const Delivery& delivery) { deliver(delivery); }, service.worker.get());
  loop.add(*service.host, std::move(sources));
  if (const std::string why = offer_snapshots(); !why.empty())
    told += (told.empty() ? "" : "; ") + why;
  const std::lock_guard lock(noticing);
  notice = std::move(told);
  return {};
}

// Without them a coordinator is still one. Gives why there are none.
std::string CoordinatorRuntime::Parts::offer_snapshots() {
  if (service.on_disk == nullptr) return {};
  const auto make = [this, store = service.on_disk](const ByteSink& sink) -> Status {
    const auto made = store->snapshot({WAGGLE_VERSION, clock.now().wall_millis}, sink);
    log_local_action(options.on_access, "snapshot", options.data,
                     made ? "snapshot completed" : made.error().text);
    return to_status(made);
  };
  auto opened = SnapshotSocket::open(options.data, StoreDirectory::kSocket, make);
  if (!opened) return "online snapshots are unavailable: " + opened.error().text;
  snapshots = std::move(*opened);
  return {};
}

void CoordinatorRuntime::Parts::measure() {
  const ZmqCoordinatorTransport::Counters& seen = transport->counters();
  const ConnectionGuard::Counters connections = transport->connections();
  const MemoryUse memory = measure_memory(options.memory_budget_bytes);
  expire_fetches(memory);
  alarms.watch_connections(connections);
  std::vector<NamedCount> counters = {
      {"transport_frames_in", seen.frames_in},
      {"transport_bytes_in", seen.bytes_in},
      {"transport_frames_out", seen.frames_out},
      {"transport_bytes_out", seen.bytes_out},
      {"transport_broadcasts", seen.broadcasts},
      {"transport_broadcast_bytes", seen.broadcast_bytes},
      {"transport_nobody", seen.nobody},
      {"transport_malformed", seen.malformed},
      {"transport_multipart", seen.multipart},
      {"transport_upstream", seen.upstream},
      {"transport_ignored", seen.ignored},
      {"transport_overflowed", seen.overflowed},
      {"transport_queued", seen.queued},
      {"transport_dropped", seen.dropped},
      {"transport_peers_lost", seen.peers_lost},
      {"transport_peers_queued", seen.peers_queued},
      {"transport_bytes_queued", seen.bytes_queued + transport->relays().queued_bytes()},
      {"connections", connections.open},
      {"connections_refused", connections.refused},
      {"connections_ended", connections.unwelcome},
      {"descriptors_used", connections.descriptors_used},
      {"descriptors_usable", connections.descriptors_usable},
      {"memory_resident_bytes", memory.resident},
      {"memory_used_bytes", memory.used},
      {"memory_limit_bytes", memory.limit},
      {"memory_budget_bytes", memory.budget},
      {"swarms_without_port", transport->channel_errors().size()},
  };
  if (service.on_disk != nullptr) {
    const std::vector<NamedCount> stored = service.on_disk->statistics();
    counters.insert(counters.end(), stored.begin(), stored.end());
    TaskFailures::Causes failing = service.on_disk->failing_tasks();
    if (options.shard != nullptr) failing.merge(options.shard->failing_tasks());
    counters.push_back({"store_errors", failing.size()});
    alarms.watch_tasks(std::move(failing));
  }
  if (options.shard != nullptr)
    for (NamedCount& counter : options.shard->counters()) counters.push_back(std::move(counter));
  if (options.counters)
    for (const auto& [name, count] : options.counters()) counters.push_back({name, count});
  std::vector<RelayInfo> relays = transport->relays().list();
  monitor.sample(*service.host, options, relays, counters);
  Measured measured{.counters = std::move(counters), .relays = std::move(relays)};
  measured.disk_room = upload_room(measured.counters, options.disk_reserve_bytes);
  const std::uint64_t for_deletions = deletion_reserve(options.disk_reserve_bytes);
  measured.start_room = disk_room(measured.counters, 3 * for_deletions);
  measured.progress_room = disk_room(measured.counters, 2 * for_deletions);
  measured.history_room = history_room(measured.counters, options.disk_reserve_bytes);
  if (options.memory_budget_bytes != UINT64_MAX) {
    alarms.watch_memory(memory);
    measured.memory_room = static_cast<std::int64_t>(memory.budget - memory.used);
  }
  // A full queue: measured again at the next look.
  static_cast<void>(loop.post(*service.host, std::move(measured)));
}

void CoordinatorRuntime::Parts::expire_fetches(const MemoryUse& memory) {
  const Instant now = clock.now().monotonic;
  if (service.on_disk != nullptr) service.on_disk->expire_fetches(now);
  // Downloads of replaced values give way before the budget stops writes.
  const bool has_room = memory.used < memory.budget / 10 * 9;
  if (service.in_memory != nullptr)
    service.in_memory->expire_fetches(now, has_room ? options.core.state_bytes_max : 0);
}

void CoordinatorRuntime::Parts::watch_disk() {
  if (service.on_disk == nullptr) return;
  if (!service.on_disk->in_place()) {
    failure = Error{Code::kUnavailable,
                    fmt::format("the data directory '{}' was moved, deleted or replaced while the "
                                "coordinator was running; acknowledged writes are in the original "
                                "directory, so move it back or restart with --data at its new path",
                                options.data)};
    if (options.shard != nullptr) failure->text = fmt::format("'{}' is gone", options.data);
    loop.stop();
    return;
  }
  // Writes may borrow from the reserve what the store is about to free.
  const std::uint64_t borrowed =
      std::min(service.on_disk->reclaimable_bytes(), options.disk_reserve_bytes / 2);
  const Result<std::uint64_t> space = free_bytes(options.data);
  if (!space) return;
  const bool enough = *space + borrowed >= options.disk_reserve_bytes;
  service.on_disk->set_disk_low(*space < options.disk_reserve_bytes);
  const std::uint64_t for_deletions = deletion_reserve(options.disk_reserve_bytes);
  const bool deletes = *space >= for_deletions;
  if (enough == writable && deletes == may_delete) return;
  if (read_only) {
    if (clock.now().monotonic >= start_again_at)
      static_cast<void>(loop.call([this] { start_again(); }));
    return;
  }
  const std::string measured = fmt::format("{} are free at '{}'", size_text(*space), options.data);
  // Clients get this text for as long as the shortage lasts, so it holds no measurement.
  const std::string refusal = fmt::format(
      "the disk of the coordinator is nearly full: '{}' has less than the reserve of {} free; "
      "writes resume when space is freed{}",
      options.data, size_text(options.disk_reserve_bytes),
      deletes ? fmt::format(": {}, and then run `waggle compact --history`", kHowToMakeRoom)
              : ", and deletions at " + size_text(for_deletions));
  // A full queue: told at the next look.
  if (!loop.post(*service.host, SpaceChanged{enough, enough ? std::string() : refusal, deletes}))
    return;
  may_delete = deletes;
  if (std::exchange(writable, enough) != enough)
    enough ? alarms.clear("accepting writes again: " + measured)
           : alarms.raise(refusal + "; " + measured);
}

void CoordinatorRuntime::Parts::maintain_store() {
  // A shard's writes may block, so the commit thread does them.
  if (service.replicated != nullptr) {
    if (may_delete) service.replicated->schedule_maintenance(clock.now().wall_millis);
    service.host->force_commit();
    return;
  }
  // While a batch is in flight, the store belongs to the commit thread.
  if (service.on_disk == nullptr || !may_delete || failure || service.host->waiting_for_journal())
    return;
  if (Status done = service.on_disk->maintain(clock.now().wall_millis); !done) {
    failure = std::move(done.error());
    loop.stop();
  }
}

// There is space again, so the store can be opened for writing. To the agents it is a restart.
void CoordinatorRuntime::Parts::start_again() {
  if (service.on_disk == nullptr || !read_only) return;
  loop.remove(*service.host);
  snapshots.reset();
  service = Service{};
  if (Status started = start(); !started) {
    failure = std::move(started.error());
    loop.stop();
    return;
  }
  // Each start ends every session, and what keeps the store from being written may not be space.
  const bool in_vain = read_only;
  start_again_at = in_vain ? clock.now().monotonic + between_starts : Instant{0};
  between_starts =
      in_vain ? std::min(Millis{between_starts.count * 2}, kBetweenStartsMax) : kBetweenStarts;
  if (writable)
    alarms.clear(fmt::format("accepting writes again: '{}' has free space", options.data));
}

Result<std::unique_ptr<CoordinatorRuntime>> CoordinatorRuntime::open(
    const CoordinatorRuntimeOptions& options) {
  const bool keys = !options.key.empty();
  Result<Endpoint> listen = parse_server_listen(options.listen, options.allow_remote || keys);
  if (!listen) return std::unexpected(std::move(listen.error()));
  auto parts = std::make_unique<Parts>(options);
  parts->alarms = Alarms(options.on_alarm, options.on_alarm_over);
  parts->listen = *listen;
  if (Status opened = parts->open_keys(); !opened)
    return std::unexpected(std::move(opened.error()));
  Result<StoreKeyPtr> store_key = read_store_key(options.store_key);
  if (!store_key) return std::unexpected(std::move(store_key.error()));
  parts->store_key = std::move(*store_key);
  if (Status started = parts->start(); !started) return std::unexpected(std::move(started.error()));
  Parts* const borrowed = parts.get();
  parts->loop.set_watcher([borrowed] {
    borrowed->measure();
    borrowed->watch_disk();
    borrowed->alarms.watch_states(*borrowed->service.core, borrowed->options.core.state_bytes_max);
    borrowed->alarms.watch_channels(borrowed->transport->channel_errors());
    borrowed->maintain_store();
  });
  log_local_action(options.on_access, "start", parts->listen.text(), parts->notice);
  parts->loop.set_on_stopped([borrowed](Host& host) { borrowed->failure = host.stopped(); });
  return std::unique_ptr<CoordinatorRuntime>(new CoordinatorRuntime(std::move(parts)));
}

CoordinatorRuntime::CoordinatorRuntime(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

CoordinatorRuntime::~CoordinatorRuntime() {
  if (parts_->service.host) parts_->loop.remove(*parts_->service.host);
}

std::string CoordinatorRuntime::endpoint() const {
  return parts_->listen.text();
}
std::string CoordinatorRuntime::fingerprint() const {
  return parts_->keys->fingerprint();
}
std::size_t CoordinatorRuntime::authorized() const {
  return parts_->keys->admission().size();
}
Level CoordinatorRuntime::level() const {
  return parts_->level;
}
Epoch CoordinatorRuntime::epoch() const {
  return parts_->epoch;
}
Epoch CoordinatorRuntime::first_epoch() const {
  return parts_->origin.first_epoch ? parts_->origin.first_epoch : epoch();
}
std::vector<CoordinatorRuntime::SwarmHead> CoordinatorRuntime::recovered() const {
  return parts_->recovered;
}
std::string CoordinatorRuntime::notice() const {
  const std::lock_guard lock(parts_->noticing);
  return parts_->notice;
}

Status CoordinatorRuntime::run() {
  parts_->loop.run();
  parts_->local.close();
  if (parts_->failure) return std::unexpected(*parts_->failure);
  return {};
}

void CoordinatorRuntime::stop() {
  if (parts_->gate) parts_->gate->close();
  parts_->loop.stop();
}

void CoordinatorRuntime::close_store() {
  if (parts_->service.host) parts_->loop.remove(*parts_->service.host);
  parts_->snapshots.reset();
  const Parts::Service closing = std::exchange(parts_->service, {});
}

Status CoordinatorRuntime::reload() {
  // Safety: first the table, so that nobody who is ended comes in again; then the sessions, then
  // the connections to the broadcasts.
  return parts_->keys->reload(std::bind_front(&CoordinatorRuntime::revoke, this));
}

Status CoordinatorRuntime::revoke(const std::vector<IdentityPtr>& ended) {
  if (ended.empty()) return {};
  const bool taken = parts_->loop.call([parts = parts_.get(), ended] {
    for (const IdentityPtr& who : ended) {
      parts->tell_core(IdentityEnded{who});
      // A token has no connection to the broadcasts.
      if (!who->key.starts_with(kTokenIdentityPrefix)) parts->transport->shut_out(who->swarm);
    }
  });
  if (!taken) return failed(Code::kUnavailable, "the coordinator is not running");
  return {};
}

Status CoordinatorRuntime::set_access(AccessRulesPtr rules) {
  const bool taken = parts_->loop.call([parts = parts_.get(), rules = std::move(rules)] {
    parts->options.core.access = rules;  // for a new start of the core
    parts->tell_core(AccessChanged{rules});
  });
  if (!taken) return failed(Code::kUnavailable, "the coordinator is not running");
  log_local_action(parts_->options.on_access, "rules", {}, "access rules reloaded");
  return {};
}

std::unique_ptr<LocalPort> CoordinatorRuntime::local_port() {
  return parts_->local.open();
}

Backend CoordinatorRuntime::backend() {
  return {[this](const SwarmId&, IdentityPtr who) { return parts_->local.open_as(std::move(who)); },
          [this] { return parts_->monitor.observe(); }};
}

}  // namespace waggle
