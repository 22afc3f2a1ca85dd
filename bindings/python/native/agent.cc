// An agent for Python. Only opening and closing block, so other calls take turns at a CallGate.

#include "agent/agent.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <optional>
#include <ranges>
#include <shared_mutex>
#include <thread>
#include <vector>

#include <poll.h>

#include "base/glob.h"
#include "base/limits.h"
#include "bindings/python/native/batch_results.h"
#include "bindings/python/native/call_gate.h"
#include "bindings/python/native/held_writes.h"
#include "bindings/python/native/plain_calls.h"
#include "bindings/python/native/read_cache.h"
#include "bindings/python/native/simulation.h"
#include "bindings/python/native/state_requests.h"
#include "bindings/python/native/support.h"
#include "bindings/python/native/transfers.h"
#include "client/inherited_attempt.h"
#include "features/realtime/calls.h"
#include "ops/executor/call_queue.h"
#include "ops/executor/instance_finder.h"
#include "ops/input/interval_mode.h"
#include "ops/json/value_json.h"
#include "runtime/io/system_clock.h"

namespace waggle::python {
namespace {

constexpr std::size_t kOpenCallsMax = 100'000;
constexpr std::size_t kOpenCallBytesMax = 2 * limits::kOutboxBytes;
constexpr std::size_t kReceivedBatch = 4'096;
constexpr std::chrono::milliseconds kFirstAnswerMax{2'000};

// A write applies even if its caller stops waiting. A claim, which names its "caller", a wait and
// a round that waits for offers are given up.
bool outlives_its_caller(const Json& call) {
  const Json* const op = call.find("op");
  if (op == nullptr || op->text() == nullptr) return false;
  const std::string& name = *op->text();
  const cli::Operation* const operation = cli::find_operation(name);
  return operation != nullptr && operation->effect != cli::Effect::kRead &&
         call.find("caller") == nullptr && call.find("wait") == nullptr &&
         call.find("min_offers") == nullptr;
}

AgentRuntimeOptions runtime_options(const Arguments& given) {
  AgentRuntimeOptions options;
  options.coordinator = given.text("coordinator");
  options.swarm = SwarmId(given.text("swarm"));
  options.agent = AgentId(given.text("id"));
  options.role = given.flag("observer") ? Role::kObserver : Role::kMember;
  options.data = given.text("data");
  options.store_key = given.text("store_key");
  options.key = given.text("key");
  options.coordinator_key = given.text("coordinator_key");
  options.group_keys = given.texts("group_keys");
  options.accept_new_store = given.flag("accept_new_store");
  options.explain = true;
  options.attempt = inherited_attempt();
  options.interval = value_or_throw(cli::interval_from(given));
  if (given.has("subscribe")) {
    options.partial.emplace();
    if (const std::vector<std::string> patterns = given.texts("subscribe"); !patterns.empty())
      options.partial->subscriptions.push_back({patterns.front(), patterns});
  }
  return options;
}

class NativeAgent : public ProcessBound {
 public:
  // Adds what JSON cannot express to a call's request.
  using Amendment = std::function<void(cli::Request&)>;

  // A ticket with the list of its results, or 0 with an event.
  using Output = std::vector<std::pair<std::uint64_t, std::string>>;

  explicit NativeAgent(const std::string& text) {
    const Arguments given = parse_options(text);
    AgentRuntimeOptions options = runtime_options(given);
    timeout_millis_ = given.integer("timeout_ms");
    has_group_keys_ = !options.group_keys.empty();
    if (given.flag("answers_rounds"))
      options.on_state_request = std::bind_front(&StateRequests::ask, state_requests_);
    // A subscription's consistency level can make a read wait, which only the agent can decide.
    if (!options.partial) cache_.emplace();
    prepare_store(options.data);
    if (given.flag("any_instance")) {
      open_free_instance(std::move(options), client_options(given));
    } else {
      const WithoutGil released;
      open(options, timeout_millis_);
    }
    if (given.flag("timeout_measures_silence")) executor_->measure_silence();
    state_requests_->on_request([executor = executor_.get()] { executor->wake(); });
  }

  ~NativeAgent() { state_requests_->on_request(nullptr); }

  // `encode` turns the calls into JSON text. Unless their values were `stored`, it starts nothing
  // and returns false if one is large, because the runtime would block to upload it.
  bool submit(std::uint64_t ticket, const py::list& given, const py::function& encode,
              bool from_handler, std::uint64_t caller, bool stored) {
    check_process();
    std::optional<Json::Array> calls = convert_plain_calls(given);
    if (!calls) calls = *value_or_throw(parse_json(encode(given).cast<std::string>())).array();
    if (!stored && std::ranges::any_of(*calls, has_large_value)) return false;
    start_batch(ticket, *std::move(calls), [from_handler, caller](cli::Request& request) {
      request.from_handler = from_handler;
      request.caller = CallerId(caller);
      if (request.command) set_caller(*request.command, request.caller);
    });
    return true;
  }

  // Takes calls that submit() will get later, without their large values.
  void announce(std::uint64_t ticket, const std::vector<std::string>& calls) {
    const CallGate::Pass pass(gate_);
    if (!is_open()) return;
    report_received();
    for (std::size_t index = 0; index < calls.size(); ++index)
      if (const auto request = cli::make_request(parse_json(calls[index]).value_or(Json()), id_))
        if (auto start = held_.add(ticket, index, *request))
          calls_->note_received(announcement(std::move(start)));
  }

  // Runs a "changes" call for one page; see RequestClient::delta().
  void fetch_page(std::uint64_t ticket, const std::string& text, std::uint64_t page) {
    check_process();
    start_batch(ticket, Json::Array(1, value_or_throw(parse_json(text))),
                [page](cli::Request& request) { request.page = Revision(page); });
  }

  // The ticket gets an empty result once the earlier writes are in the outbox or have failed.
  void await_queued(std::uint64_t ticket) {
    const CallGate::Pass pass(gate_);
    if (!is_open()) throw CodedError(Code::kUnavailable, "the agent is closed");
    (void)held_.release(ticket);
    awaiting_queued_.emplace(calls_->last_id(), ticket);
    executor_->wake();
  }

  // These two block, and close() waits for them.
  std::string store(const std::string& key, const py::object& file) {
    return put_arguments(transferred(with_runtime([&](AgentRuntime& runtime, WithoutGil& released) {
      return runtime.store_value(Key(key), python_source(file, released), timeout_millis_);
    })));
  }

  std::string_view read(const std::string& key, std::uint64_t version, const std::string& text,
                        const py::function& write) {
    const Stub stub = parse_stub(text, has_group_keys_);
    return to_text(transferred(with_runtime([&](AgentRuntime& runtime, WithoutGil& released) {
      return runtime.read_value(Key(key), Revision(version), stub, python_sink(write, released),
                                timeout_millis_);
    })));
  }

  // Runs a "realtime_watch" call with the simulation.
  void join(std::uint64_t ticket, const std::string& text, NativeSimulation& simulation) {
    check_process();
    gate_.stop_relying_on_gil();
    start_batch(ticket, Json::Array(1, value_or_throw(parse_json(text))),
                [rules = simulation.start()](cli::Request& request) {
                  realtime::Call call = *get_as<RealtimeCommand>(request.command.value()).call;
                  std::get<realtime::JoinCall>(call.what).simulation = rules;
                  request.command.emplace(realtime::command(std::move(call)));
                });
  }

  // In interval mode, the writes of these tickets start a sync instead of waiting for one.
  void expedite(const std::vector<std::uint64_t>& tickets) {
    const CallGate::Pass pass(gate_);
    if (!is_open()) return;
    for (const std::uint64_t ticket : tickets)
      if (const auto batch = batches_.find(ticket); batch != batches_.end())
        calls_->expedite(batch->second.ids);
    calls_->start();
    if (!output_.empty()) executor_->wake();
  }

  // False if the results are already on their way to Python. Those that exist and those of writes
  // still follow, so that grants are released and refusals logged. The others are empty objects.
  bool abandon(std::uint64_t ticket) {
    const CallGate::Pass pass(gate_);
    if (!is_open() || !batches_.contains(ticket)) return false;
    Batch& batch = batches_.at(ticket);
    for (std::size_t index = 0; index < batch.ids.size(); ++index) {
      if (batch.writes[index] || batch.results.has(index)) continue;
      calls_->abandon(batch.ids[index]);
      batch.results.set(index, Json::Object{});
    }
    const std::vector<cli::ObservedPtr> reads = std::exchange(batch.reads, {});
    for (const cli::ObservedPtr& read : reads | std::views::reverse)
      calls_->note_received(cli::received_reads(*read, {}));
    if (batch.results.complete()) {
      complete(batch);
      executor_->wake();
    }
    return true;
  }

  Output poll() {
    const CallGate::Pass pass(gate_);
    if (inherited() || state_ == State::kClosing) return {};
    if (state_ == State::kOpen) {
      executor_->poll();
      calls_->start();
      recovered_ = recovered_ || executor_->idle();
      for (const Json& request : state_requests_->take()) emit(request);
    }
    std::erase_if(awaiting_queued_, [this](const auto& one) {
      if (one.first > calls_->queued_through()) return false;
      output_.emplace_back(one.second, "[{}]");
      return true;
    });
    return std::exchange(output_, {});
  }

  // The key's typed value, or an empty string if it takes a "get" call to find out.
  [[nodiscard]] std::string peek(const std::string& key, std::uint64_t caller) {
    const CallGate::Pass pass(gate_);
    if (!is_open() || !cache_ || !recovered_ || calls_->writing() || executor_->failure())
      return {};
    const RecordPtr record = cache_->find(key);
    if (record == nullptr) return {};
    const Cursor cursor = cache_->cursor();
    note_received({Key(key), {cursor.epoch, record->version}, false, record, {}, cursor.revision},
                  caller);
    return cli::value_json(*record->value).dump();
  }

  // The application has taken this change from a stream.
  void received(const std::string& key, std::uint64_t version, bool deleted, std::uint64_t caller) {
    const CallGate::Pass pass(gate_);
    if (is_open()) note_received({Key(key), {{}, Revision(version)}, deleted}, caller);
  }

  // The application is being given all keys with this prefix, so the others are absent.
  void listed(const std::string& prefix, std::uint64_t revision, std::uint64_t caller) {
    const CallGate::Pass pass(gate_);
    if (!is_open() || has_wildcard(prefix)) return;
    report_received();
    const Listed range{{prefix + '*'}, {}, {{}, Revision(revision)}};
    ReceivedCommand::Item item = item_of_note(range);
    item.caller = CallerId(caller);
    calls_->note_received({{std::move(item)}});
  }

  // Throws unless one subscription contains the pattern. Returns the subscribed patterns.
  std::vector<std::string> check_subscribed(const std::string& pattern) {
    const CallGate::Pass pass(gate_);
    std::vector<std::string> patterns;
    Status covered;
    if (!is_open()) return patterns;
    executor_->runtime().inspect([&](const Agent& agent) {
      if (agent.subscriptions() == nullptr) return;
      covered = agent.subscriptions()->check_covered(ReadCommand{{}, {}, pattern, {}});
      for (const auto& [subscription, cursor] : agent.subscriptions()->list({}, {}))
        patterns.insert(patterns.end(), subscription.patterns.begin(), subscription.patterns.end());
    });
    if (!covered) throw CodedError(covered.error().code, covered.error().text);
    return patterns;
  }

  void answer(std::uint64_t number, const std::optional<std::string>& offers) {
    check_process();
    Offers parsed = failed(Code::kInternal, "it raised an exception");
    if (offers) parsed = parse_offers(value_or_throw(parse_json(*offers)));
    {
      // The report is based on what the handler has read.
      const CallGate::Pass pass(gate_);
      if (is_open()) report_received();
    }
    state_requests_->answer(number, std::move(parsed));
  }

  void watch(bool on) {
    const CallGate::Pass pass(gate_);
    if (is_open()) executor_->watch(on);
  }

  // The next poll() returns the last results and the "left" event.
  void close() {
    {
      const CallGate::Pass pass(gate_);
      if (!is_open()) return;
      state_ = State::kClosing;
    }
    {
      const WithoutGil released;
      const std::lock_guard no_transfers(transfers_);
      calls_->close();
      cache_.reset();
      instances_.reset();
    }
    const CallGate::Pass pass(gate_);
    state_ = State::kClosed;
    executor_->wake();
  }

  [[nodiscard]] const std::string& id() const { return id_.value(); }
  [[nodiscard]] int fd() const { return executor_->fd(); }
  [[nodiscard]] bool ready() {
    const CallGate::Pass pass(gate_);
    return !is_open() || executor_->ready();
  }
  // The seconds since a long transfer last made progress.
  [[nodiscard]] double silence() const {
    return std::chrono::duration<double>(executor_->silence()).count();
  }

  [[nodiscard]] bool writing() {
    const CallGate::Pass pass(gate_);
    return is_open() && (calls_->writing() || executor_->has_recovered_writes());
  }

 private:
  enum class State { kOpen, kClosing, kClosed };
  struct Batch {
    std::uint64_t ticket = 0;
    BatchResults results;
    std::vector<cli::CallQueue::CallId> ids{};
    std::vector<bool> writes{};             // see outlives_its_caller()
    std::vector<cli::ObservedPtr> reads{};  // they are taken back if the caller gives up
    std::size_t bytes = 0;
  };

  [[nodiscard]] bool is_open() const { return state_ == State::kOpen && !inherited(); }

  template <typename Use>
  std::invoke_result_t<Use, AgentRuntime&, WithoutGil&> with_runtime(const Use& use) {
    check_process();
    WithoutGil released;
    const std::shared_lock transferring(transfers_);
    if (!is_open()) return failed(Code::kUnavailable, "the agent is closed");
    return use(executor_->runtime(), released);
  }

  void open(const AgentRuntimeOptions& options, std::int64_t timeout_millis) {
    id_ = options.agent;
    executor_ = value_or_throw(cli::AgentExecutor::open(options, timeout_millis, callbacks()));
    calls_.emplace(*executor_);
  }

  // With a key, this needs an answer from the coordinator.
  Result<AgentId> await_free_id() {
    WithoutGil released;
    const Instant deadline = monotonic_now() + Millis{timeout_millis_};
    Result<AgentId> id = instances_->find({});
    while (!id && id.error().code == Code::kUnavailable && monotonic_now() < deadline &&
           !released.interrupted()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
      id = instances_->find({});
    }
    if (!id) instances_.reset();  // waits for the last attempt, so it must not hold the GIL
    return id;
  }

  // Waits for the coordinator's first answer, because the id may be in use on another machine.
  void open_free_instance(AgentRuntimeOptions options, const cli::ClientOptions& client) {
    using Clock = std::chrono::steady_clock;
    const std::chrono::milliseconds timeout(client.timeout_millis);
    instances_.emplace(client, options.agent);
    while (true) {
      options.agent = transferred(await_free_id());
      options.assigned_name = !instances_->is_chosen(options.agent);
      const WithoutGil released;
      open(options, client.timeout_millis);
      const auto deadline = Clock::now() + std::min(timeout, kFirstAnswerMax);
      while (link_.link == Link::kJoining && Clock::now() < deadline) {
        pollfd readable{executor_->fd(), POLLIN, 0};
        ::poll(&readable, 1, 10);
        executor_->poll();
      }
      if (!cli::reports_taken_id(link_)) return executor_->wake();
      calls_->close();
      calls_.reset();
      executor_.reset();
      output_.clear();
      link_ = {};
      instances_->avoid(id_);
    }
  }

  void start_batch(std::uint64_t ticket, Json::Array calls, const Amendment& amend = {}) {
    const CallGate::Pass pass(gate_);
    const HeldWrites::Starts starts = held_.release(ticket);
    if (state_ != State::kOpen) throw CodedError(Code::kUnavailable, "the agent is closed");
    if (calls_->size() >= kOpenCallsMax || open_bytes_ >= kOpenCallBytesMax) {
      for (const Json& call : calls) calls_->note_dropped(cli::make_request(call, id_));
      throw CodedError(Code::kOverloaded, "too many calls are open; wait for their results");
    }
    report_received();
    Batch& batch =
        batches_.emplace(ticket, Batch{ticket, BatchResults(calls.size())}).first->second;
    for (Json& call : calls) {
      const std::size_t index = batch.ids.size();
      batch.bytes += json_bytes(call);
      batch.writes.push_back(outlives_its_caller(call));
      Result<cli::Request> request = cli::make_request(std::move(call), id_);
      const auto records = request ? cli::ListedRecords(*request) : cli::ListedRecords();
      const auto on_result = [this, &batch, index, records](const cli::Reply& reply) {
        if (const cli::ObservedPtr& seen = reply.observed;
            seen && (!seen->read.empty() || seen->listing))
          batch.reads.push_back(seen);
        batch.results.set(index, reply.body, reply.ok() ? records : cli::ListedRecords());
        if (batch.results.complete()) complete(batch);
      };
      const auto add_to_range = [&batch, index](const WriteSettled& settled) {
        return batch.results.add_to_range(index, settled);
      };
      if (request && amend) amend(*request);
      if (starts.contains(index) && request && request->command)
        if (auto* write = get_if<WriteCommand>(&*request->command)) write->start = starts.at(index);
      batch.ids.push_back(calls_->add(std::move(request), on_result, {.filter = add_to_range}));
    }
    open_bytes_ += batch.bytes;
    if (calls.empty()) complete(batch);
    calls_->start();
    if (!output_.empty()) executor_->wake();
  }

  cli::AgentCallbacks callbacks() {
    cli::AgentCallbacks all;
    all.handler_calls = cli::HandlerCalls::kMarked;
    all.on_event = [this](const Json& event) {
      if (cache_ && *event.find("event") == Json("lagged")) cache_->clear();
      emit(event);
    };
    all.on_notice = [this](std::string_view text) {
      emit(Json::object({{"event", "notice"}, {"text", text}}));
    };
    all.on_delivery = [this](const Delivery& delivery) {
      if (cache_) cache_->apply(delivery);
      if (holds_alternative<LinkChanged>(delivery)) link_ = get_as<LinkChanged>(delivery);
      // Otherwise the collected records would keep replaced and deleted values alive.
      if (holds_alternative<StateChanged>(delivery)) report_received();
      if (holds_alternative<SubscriptionsListed>(delivery))
        emit(Json::object({{"event", "subscriptions"}}));
    };
    all.on_first_state = [this] { emit(Json::object({{"event", "ready"}})); };
    return all;
  }

  // Collected until the next call, which is the first that they can affect.
  void note_received(ReceivedCommand::Item item, std::uint64_t caller) {
    item.caller = CallerId(caller);
    std::pair place(item.key, item.caller);
    // The order of two callers' reads matters only if they differ.
    const auto other = received_.lower_bound({item.key, {}});
    if (received_.size() >= kReceivedBatch ||
        (other != received_.end() && other->first.first == item.key && other->first != place &&
         other->second.at.revision != item.at.revision))
      report_received();
    received_.insert_or_assign(std::move(place), std::move(item));
  }

  void report_received() {
    if (received_.empty()) return;
    ReceivedCommand command;
    for (auto& [key, item] : std::exchange(received_, {})) command.items.push_back(std::move(item));
    calls_->note_received(std::move(command));
  }

  void emit(const Json& event) { output_.emplace_back(0, event.dump()); }

  void complete(const Batch& batch) {
    output_.emplace_back(batch.ticket, batch.results.text());
    forget(batch);
  }

  void forget(const Batch& batch) {
    const std::uint64_t ticket = batch.ticket;
    open_bytes_ -= batch.bytes;
    batches_.erase(ticket);
  }

  CallGate gate_;
  // Shared with the responder's threads.
  std::shared_ptr<StateRequests> state_requests_ = std::make_shared<StateRequests>();
  AgentId id_;
  LinkChanged link_;
  std::optional<cli::InstanceFinder> instances_;  // reserves id_ on this machine
  std::unique_ptr<cli::AgentExecutor> executor_;
  std::optional<cli::CallQueue> calls_;
  std::optional<ReadCache> cache_;
  std::map<std::uint64_t, Batch> batches_;
  std::multimap<cli::CallQueue::CallId, std::uint64_t> awaiting_queued_;  // to tickets
  HeldWrites held_;
  std::size_t open_bytes_ = 0;  // of the calls in batches_
  std::map<std::pair<Key, CallerId>, ReceivedCommand::Item> received_;
  Output output_;
  std::atomic<State> state_ = State::kOpen;
  std::shared_mutex transfers_;  // guards no field; closing waits for its holders
  std::int64_t timeout_millis_ = 0;
  bool has_group_keys_ = false;
  bool recovered_ = false;  // the writes of an earlier process have settled
};

}  // namespace

void bind_agent(py::module_& module) {
  BoundClass<NativeAgent>(module, "Agent")
      .def(py::init<const std::string&>())
      .def("submit", &NativeAgent::submit, py::arg(), py::arg(), py::arg(), py::arg(), py::arg(),
           py::arg("stored") = false)
      .def("announce", &NativeAgent::announce)
      .def("fetch_page", &NativeAgent::fetch_page)
      .def("await_queued", &NativeAgent::await_queued)
      .def("store", &NativeAgent::store)
      .def("read", &NativeAgent::read)
      .def("join", &NativeAgent::join)
      .def("expedite", &NativeAgent::expedite)
      .def("abandon", &NativeAgent::abandon)
      .def("poll", &NativeAgent::poll)
      .def("peek", &NativeAgent::peek)
      // A key that UTF-8 cannot encode misses the cache, and the full read refuses it.
      .def("peek", [](const NativeAgent&, const py::str&, std::uint64_t) { return std::string(); })
      .def("received", &NativeAgent::received)
      .def("listed", &NativeAgent::listed)
      .def("check_subscribed", &NativeAgent::check_subscribed)
      .def("answer", &NativeAgent::answer)
      .def("watch", &NativeAgent::watch)
      .def("close", &NativeAgent::close)
      .def("id", &NativeAgent::id)
      .def("fileno", &NativeAgent::fd)
      .def("ready", &NativeAgent::ready)
      .def("silence", &NativeAgent::silence)
      .def("writing", &NativeAgent::writing);
}

}  // namespace waggle::python
