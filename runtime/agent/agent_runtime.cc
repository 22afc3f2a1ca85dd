#include "runtime/agent/agent_runtime.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <map>
#include <mutex>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "agent/agent.h"
#include "agent/writing/write_start.h"
#include "base/check.h"
#include "client/request_client.h"
#include "client/sealing.h"
#include "client/worktree_paths.h"
#include "memory/database/origin_stamp.h"
#include "memory/database/store_directory.h"
#include "memory/memory_store.h"
#include "memory/rocksdb_store.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/calls/writes.h"
#include "protocol/values/detached.h"
#include "protocol/writes/shape.h"
#include "runtime/agent/agent_values.h"
#include "runtime/io/addresses/beacon.h"
#include "runtime/io/host.h"
#include "runtime/io/journal.h"
#include "runtime/io/local_names.h"
#include "runtime/io/polling/loop.h"
#include "runtime/io/random.h"
#include "runtime/io/sockets/zmq_agent.h"
#include "runtime/io/sockets/zmq_context.h"
#include "runtime/io/system_clock.h"
#include "runtime/store_key_file.h"

namespace waggle {

// ---- the loop ----------------------------------------------------------------------------------

struct AgentLoop::Parts {
  ZmqContext context;
  SystemClock clock;
  BroadcastCache broadcasts;
  Loop loop;
  std::atomic<std::uint64_t> next_request;
  std::map<const Host*, std::function<void(const Error&)>> on_stopped;  // on the loop's thread
  std::thread thread;
};

AgentLoop::AgentLoop() : parts_(std::make_shared<Parts>()) {
  // Begins at random, so that a question of an earlier process is not taken for one of this.
  parts_->next_request = random_seed() >> 3;
  parts_->loop.set_on_stopped([parts = parts_.get()](Host& host) {
    const auto found = parts->on_stopped.find(&host);
    if (found != parts->on_stopped.end()) found->second(*host.stopped());
  });
  parts_->thread = std::thread([parts = parts_] { parts->loop.run(); });
}

AgentLoop::~AgentLoop() {
  parts_->loop.stop();
  if (on_loop_thread()) {
    // A callback dropped the last agent: the thread ends after it and frees what it holds.
    parts_->thread.detach();
  } else {
    parts_->thread.join();
  }
}

bool AgentLoop::on_loop_thread() const {
  return std::this_thread::get_id() == parts_->thread.get_id();
}

// ---- one agent ---------------------------------------------------------------------------------

namespace {

constexpr std::int64_t kLargePutSilenceMillis = 10'000;

// The size of the application's values in a command.
std::size_t value_bytes(const Command& command) {
  const auto size = [](const std::optional<Register>& value) {
    return value ? value->bytes.size() : 0;
  };
  if (const auto* ephemeral = get_if<EphemeralCommand>(&command)) return size(ephemeral->value);
  if (const auto* offer = get_if<OfferCommand>(&command)) return size(offer->value);
  if (const auto* claim = get_if<ClaimCommand>(&command)) return size(claim->checkpoint);
  std::size_t bytes = 0;
  if (const auto* write = get_if<WriteCommand>(&command))
    for (const Entry& entry : write->entries)
      bytes += entry.key.value().size() + input_bytes(entry);
  return bytes;
}

}  // namespace

struct AgentRuntime::Parts {
  std::shared_ptr<AgentLoop> loop;
  DeliverFn deliver;
  Sealing sealing;
  std::unique_ptr<CommitStore> store;
  std::unique_ptr<Agent> core;
  std::unique_ptr<Transport> transport;
  std::function<void()> hang_up;
  std::unique_ptr<Journal> journal;
  std::unique_ptr<Host> host;
  std::vector<PollSource*> sources;
  std::optional<StateResponder> responder;
  std::optional<AgentValues> values;  // after all that its thread uses
  bool in_server = false;
  bool sees_worktree = false;
  bool stopped_responding = false;
  bool hands_over_changes = false;

  mutable std::mutex mutex;
  Error stopped{Code::kCommitted, {}};  // guarded by mutex

  bool post(Command command, std::size_t captured_bytes = 0) {
    const std::size_t bytes = captured_bytes + value_bytes(command);
    return loop->parts().loop.post(*host, Event(sealing.seal(std::move(command))), bytes);
  }

  [[nodiscard]] Command store_large_values(Command command) {
    auto* const write = get_if<WriteCommand>(&command);
    if (write == nullptr) return command;
    for (Entry& entry : write->entries) {
      if (!may_be_large(entry.op, sealing.keys()) || in_server || loop->on_loop_thread()) continue;
      if (!write->start) (void)post(announcement(write->start = start_write(write->entries)));
      auto& put = std::get<PutOp>(entry.op);
      Result<Register> stored = values->store(
          entry.key, source_of({put.content, std::move(put.bytes)}), kLargePutSilenceMillis);
      if (!stored) return refused_command(write->request, entry.key, std::move(stored.error()));
      put = {stored->content, std::move(stored->bytes)};
    }
    return command;
  }

  template <typename Kind>
  void use(std::unique_ptr<Kind> opened) {
    sources = {opened.get()};
    hang_up = [kind = opened.get()] { kind->hang_up(); };
    transport = std::move(opened);
  }

  void note_stopped(const Error& error) {
    {
      const std::lock_guard lock(mutex);
      stopped = error;
    }
    take(LinkChanged{Link::kEnded, error.code, error.text, core->replica().cursor(), {}});
  }

  void take(const Delivery& delivery) {
    if (const auto* request = get_if<StateRequested>(&delivery); request && responder)
      return responder->ask(*request);
    if (const auto* wanted = get_if<UploadWanted>(&delivery))
      return values->on_upload_wanted(*wanted);
    if (is_one_of<WriteQueued, WriteSettled, StateChanged, CaughtUp, SubscriptionsListed>(delivery))
      values->collect(*core);
    if (const auto* link = get_if<LinkChanged>(&delivery))
      values->set_offline(link->link == Link::kLost || link->link == Link::kEnded);
    // Posted first, so that it precedes the writes that the application makes in response.
    if (const auto* changed = get_if<StateChanged>(&delivery);
        hands_over_changes && changed != nullptr && !changed->changes.empty())
      (void)post(received(*changed));
    deliver(sealing ? sealing.open(delivery) : delivery);
    // An agent that ended looks at its sockets no more, and they would try to connect for ever.
    if (const auto* link = get_if<LinkChanged>(&delivery);
        link != nullptr && link->link == Link::kEnded)
      hang_up();
  }
};

namespace {

// Runs `task` on the loop's thread. REQUIRES of both: the loop runs and is not stopped.
void call(Loop& loop, const std::function<void()>& task) {
  while (!loop.call(task)) std::this_thread::sleep_for(std::chrono::milliseconds(1));
}
void call_and_wait(Loop& loop, const std::function<void()>& task) {
  const auto done = std::make_shared<std::promise<void>>();
  call(loop, [&task, done] {
    task();
    done->set_value();
  });
  done->get_future().wait();
}

Result<std::unique_ptr<CommitStore>> open_store(const AgentRuntimeOptions& options) {
  if (options.data.empty()) return std::make_unique<MemoryStore>();
  Result<StoreKeyPtr> key = read_store_key(options.store_key);
  if (!key) return std::unexpected(std::move(key.error()));
  RocksdbOptions disk;
  disk.path = absolute_path(options.data);
  disk.kind = StoreKind::kAgent;
  // Small beside a coordinator's: many agents may share a process.
  disk.write_buffer_bytes = std::size_t{4} << 20;
  disk.open_files_max = 64;
  disk.key = std::move(*key);
  Result<std::unique_ptr<RocksdbStore>> opened = open_rocksdb(disk);
  if (!opened) return std::unexpected(std::move(opened.error()));
  if ((*opened)->read_only())
    return failed(Code::kUnavailable, fmt::format("the disk of '{}' is full, so this agent cannot "
                                                  "store its writes; free space and restart",
                                                  options.data));
  return std::unique_ptr<CommitStore>(std::move(*opened));
}

Status check_options(const AgentRuntimeOptions& options) {
  if (Status shape = check_swarm_id(options.swarm.value()); !shape) return shape;
  if (Status shape = check_agent_id(options.agent.value()); !shape) return shape;
  if (options.role == Role::kClient)
    return failed(Code::kRejected, "an agent cannot have the client role; use member or observer");
  if (options.role == Role::kMember && is_reserved_agent(options.agent))
    return failed(Code::kRejected,
                  fmt::format("'{}' is not a valid member id: ids starting with '~' are reserved",
                              options.agent.value()));
  if (options.interval) {
    if (Status valid = check_interval(*options.interval); !valid) return valid;
    if (Status valid = options.partial ? check_unpaced(*options.partial) : Status(); !valid)
      return valid;
  }
  if (options.open_port && !options.partial)
    return failed(Code::kRejected, "an agent inside a server must be a partial replica");
  return options.partial ? check_partial_replica(*options.partial) : Status();
}

Result<ZmqAgentTransport::Options> socket_options(const AgentRuntimeOptions& options) {
  ZmqAgentTransport::Options sockets;
  Result<LinkKeysPtr> keys = read_link_keys(options.key, options.coordinator_key);
  if (!keys) return std::unexpected(std::move(keys.error()));
  const Result<std::string> address = resolve_coordinator(options.coordinator, *keys);
  if (!address) return std::unexpected(address.error());
  Result<std::vector<Endpoint>> dial = parse_dial_list(*address);
  if (!dial) return std::unexpected(std::move(dial.error()));
  if (std::ranges::count(*dial, Endpoint::Kind::kInproc, &Endpoint::kind) > 0)
    return failed(
        Code::kRejected,
        fmt::format(
            "'{}': agents cannot use inproc endpoints; expected tcp://HOST:PORT or ipc://PATH",
            options.coordinator));
  sockets.coordinator = dial->front();
  sockets.other_nodes.assign(dial->begin() + 1, dial->end());
  sockets.default_address = options.coordinator.empty();
  sockets.keys = std::move(*keys);
  sockets.explain = options.explain || sockets.keys != nullptr;
  return sockets;
}

auto transfer_dialer(const AgentRuntimeOptions& options, const LinkKeysPtr& keys) {
  return [address = options.coordinator, swarm = options.swarm, agent = options.agent,
          in_server = options.open_port != nullptr,
          keys](std::int64_t timeout_millis,
                TransferOptions transfers) -> Result<std::unique_ptr<RequestClient>> {
    if (in_server) return failed(Code::kRejected, "this value was not uploaded to the server");
    return RequestClient::dial(address, swarm, timeout_millis, keys, agent, std::move(transfers));
  };
}

}  // namespace

Result<std::unique_ptr<AgentRuntime>> AgentRuntime::open(const AgentRuntimeOptions& options,
                                                         std::shared_ptr<AgentLoop> loop,
                                                         DeliverFn deliver,
                                                         const BeforeStart& before_start) {
  if (loop->on_loop_thread())
    return failed(Code::kRejected,
                  "opening an agent from another agent's callback would deadlock; open it on a "
                  "different thread");
  if (Status fine = check_options(options); !fine) return std::unexpected(std::move(fine.error()));
  Result<ZmqAgentTransport::Options> sockets =
      options.open_port ? ZmqAgentTransport::Options{} : socket_options(options);
  if (!sockets) return std::unexpected(std::move(sockets.error()));

  Result<GroupKeysPtr> group_keys = read_group_keys(options.group_keys);
  if (!group_keys) return std::unexpected(std::move(group_keys.error()));

  auto parts = std::make_unique<Parts>();
  parts->loop = std::move(loop);
  parts->deliver = std::move(deliver);
  parts->hands_over_changes = options.hands_over_changes;
  parts->sealing = Sealing(options.swarm, *group_keys);
  parts->in_server = options.open_port != nullptr;
  Result<std::unique_ptr<CommitStore>> store = open_store(options);
  if (!store) return std::unexpected(std::move(store.error()));
  parts->store = std::move(*store);
  Replica records;
  Result<AgentState> state = parts->store->load_agent(
      [&records](ReplicaRow row) { records.restore(row.key, std::move(row.record)); });
  if (!state) return std::unexpected(std::move(state.error()));
  const IdentityRow& owner = state->identity;
  if (owner.token != Token{} && (owner.swarm != options.swarm || owner.agent != options.agent))
    return failed(Code::kRejected,
                  fmt::format("'{}' belongs to agent '{}' of swarm '{}', not to '{}' of '{}'; give "
                              "each agent a directory of its own",
                              options.data, owner.agent.value(), owner.swarm.value(),
                              options.agent.value(), options.swarm.value()));

  Parts* const borrowed = parts.get();
  parts->values.emplace(
      AgentValues::Setup{
          options.swarm, *group_keys, dynamic_cast<RocksdbStore*>(parts->store.get()),
          transfer_dialer(options, sockets->keys),
          [borrowed](UploadFailedCommand failure) { (void)borrowed->post(std::move(failure)); },
          [borrowed] { (void)borrowed->loop->parts().loop.post(*borrowed->host, SlowTransfer{}); }},
      state->outbox);

  AgentOptions core;
  core.seed = random_seed();
  if (!parts->in_server) {  // there, they are not those of the application
    core.user = local_user();
    core.device = local_device();
  }
  core.swarm = options.swarm;
  core.agent = options.agent;
  core.role = options.role;
  core.partial = options.partial;
  core.interval = options.interval;
  core.accept_new_store = options.accept_new_store;
  core.assigned_name = options.assigned_name;
  core.keeps_change_backlog = options.keeps_change_backlog;
  core.lost_claims = options.lost_claims;
  core.remote_application = options.remote_application;
  parts->sees_worktree = !options.remote_application;
  core.explicit_tokens = options.explicit_tokens;
  core.resumes = options.resumes;
  core.run = options.run;
  if (!options.data.empty()) core.boot = hash128(boot_identity()).low;
  core.process = options.process;
  core.start_from_head = options.start_from_head;
  core.changes_only = options.changes_only;
  core.asks_application = options.on_state_request != nullptr || options.delivers_state_requests;
  core.stored = !options.data.empty();
  if (sockets->keys != nullptr && options.sign)
    core.sign = [own = sockets->keys->own](std::string_view bytes) { return own->sign(bytes); };
  parts->core = std::make_unique<Agent>(std::move(core), std::move(*state), std::move(records));
  AgentLoop::Parts& shared = parts->loop->parts();
  if (options.open_port) {
    parts->use(std::make_unique<LocalTransport>(
        options.open_port, [borrowed] { return borrowed->core->session(); },
        [&shared, borrowed] { (void)shared.loop.post(*borrowed->host, Tick{}); }));
  } else {
    sockets->broadcasts = &shared.broadcasts;
    auto transport = ZmqAgentTransport::open(shared.context, *sockets);
    if (!transport) return std::unexpected(std::move(transport.error()));
    parts->use(*std::move(transport));
  }
  if (options.data.empty()) {
    parts->journal = std::make_unique<InlineJournal>(*parts->store);
  } else {
    auto journal = std::make_unique<ThreadJournal>(*parts->store);
    parts->sources.push_back(journal.get());
    parts->journal = std::move(journal);
  }
  parts->host =
      std::make_unique<Host>(*parts->core, *parts->transport, *parts->journal, shared.clock,
                             [borrowed](const Delivery& delivery) { borrowed->take(delivery); });
  if (options.on_state_request)
    parts->responder.emplace(options.on_state_request, [borrowed](StateReplyCommand reply) {
      // If the queue is full, the round reports this agent as missing.
      (void)borrowed->post(std::move(reply));
    });

  std::unique_ptr<AgentRuntime> runtime(new AgentRuntime(std::move(parts)));
  if (before_start) before_start(*runtime, borrowed->core->outbox().awaited_outcomes());
  call_and_wait(shared.loop, [&shared, borrowed] {
    shared.on_stopped[borrowed->host.get()] = std::bind_front(&Parts::note_stopped, borrowed);
    shared.loop.add(*borrowed->host, borrowed->sources);
  });
  return runtime;
}

AgentRuntime::AgentRuntime(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

AgentRuntime::~AgentRuntime() {
  stop_responding(HandlerPool::Clock::now() + kHandlerGrace);
  parts_->values->stop();
  AgentLoop::Parts& shared = parts_->loop->parts();
  if (!parts_->loop->on_loop_thread()) {
    call_and_wait(shared.loop, [&] {
      shared.on_stopped.erase(parts_->host.get());
      shared.loop.remove(*parts_->host);
      parts_->hang_up();
    });
    return;
  }
  // In the middle of a turn, perhaps of this very agent: after it, and after what was posted
  // before. What is decided meanwhile is still delivered.
  call(shared.loop, [&shared, parts = std::shared_ptr<Parts>(std::move(parts_))] {
    shared.on_stopped.erase(parts->host.get());
    // The last share of the parts, and with them perhaps of the loop, goes with the function.
    shared.loop.remove_when_done(*parts->host, [parts] {});
  });
}

bool AgentRuntime::post(Command command, std::size_t captured_bytes) {
  if (auto* claim = get_if<ClaimCommand>(&command); claim != nullptr && parts_->sees_worktree)
    mark_directories(*claim);
  return parts_->post(parts_->store_large_values(std::move(command)), captured_bytes);
}

Result<Register> AgentRuntime::store_value(const Key& key, ValueSource source,
                                           std::int64_t timeout_millis) {
  if (Status shape = check_key(key.value()); !shape)
    return std::unexpected(std::move(shape.error()));
  return parts_->values->store(key, std::move(source), timeout_millis);
}

Result<ContentType> AgentRuntime::read_value(const Key& key, Revision version, const Stub& stub,
                                             const ValueSink& sink, std::int64_t timeout_millis,
                                             ByteRange range) {
  Result<ContentType> content = parts_->values->read(key, stub, sink, timeout_millis, range);
  if (content) {
    // The key may have been deleted during the download.
    inspect([this](const Agent& agent) { parts_->values->collect(agent); });
  } else {
    ReceivedCommand::Item unread = item_of_note(UnreceivedKey{key});
    unread.at.revision = version;
    (void)parts_->post(ReceivedCommand{{std::move(unread)}});
  }
  return content;
}

void AgentRuntime::stop_responding(HandlerPool::Clock::time_point deadline) {
  if (parts_->responder && !std::exchange(parts_->stopped_responding, true))
    parts_->responder->stop(deadline);
}

void AgentRuntime::stop(const Error& why) {
  parts_->values->stop();
  Loop& loop = parts_->loop->parts().loop;
  const auto ended = std::make_shared<std::promise<void>>();
  call(loop, [&] {
    loop.remove_when_done(*parts_->host, [this, &why, ended] {
      parts_->note_stopped(why);
      ended->set_value();
    });
  });
  ended->get_future().wait();
}

bool AgentRuntime::keeps_writes() const {
  const auto* on_disk = dynamic_cast<const RocksdbStore*>(parts_->store.get());
  return on_disk != nullptr && on_disk->in_place();
}

RequestId AgentRuntime::next_request() {
  return RequestId(++parts_->loop->parts().next_request);
}

void AgentRuntime::inspect(const std::function<void(const Agent&)>& look) {
  WAGGLE_CHECK(!parts_->loop->on_loop_thread(), "inspect() would wait for its own thread");
  call_and_wait(parts_->loop->parts().loop, [&] { look(*parts_->core); });
}

Error AgentRuntime::stopped() const {
  const std::lock_guard lock(parts_->mutex);
  return parts_->stopped;
}

}  // namespace waggle
