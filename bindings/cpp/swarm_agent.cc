#include <algorithm>
#include <atomic>
#include <utility>

#include <fmt/format.h>
#include <waggle/agent.h>

#include "agent/answer_time.h"
#include "base/element.h"
#include "base/limits.h"
#include "bindings/cpp/agent_desk.h"
#include "bindings/cpp/convert.h"
#include "bindings/cpp/interval.h"
#include "bindings/cpp/offers.h"
#include "bindings/cpp/proposal_view.h"
#include "bindings/cpp/subscription_options.h"
#include "features/claims/claim_record.h"
#include "features/claims/path_list.h"
#include "features/claims/path_pattern.h"
#include "features/presence/blocking.h"
#include "features/presence/calls.h"
#include "features/realtime/calls.h"
#include "features/tree/calls.h"
#include "ops/builders.h"
#include "protocol/actor.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/presence.h"
#include "protocol/calls/subscriptions.h"
#include "protocol/calls/tree.h"
#include "protocol/calls/waits.h"
#include "protocol/calls/writes.h"
#include "protocol/decision_keys.h"
#include "protocol/messages/queries.h"
#include "protocol/shape.h"
#include "resolver/update.h"
#include "runtime/agent_runtime.h"

namespace waggle {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

// What an answer that needs no network may take on a busy machine.
constexpr milliseconds kOwnTime = std::chrono::seconds(30);
constexpr milliseconds kGoodbyeTime = std::chrono::seconds(1);
constexpr milliseconds kUploadSilence = std::chrono::seconds(10);

AgentDesk::Deadline after(milliseconds time) {
  return steady_clock::now() + bounded(time);
}

// Unlike a thread id, this is never reused.
std::string this_thread_name() {
  static std::atomic<std::uint64_t> threads{0};
  thread_local const std::uint64_t number = ++threads;
  return fmt::format("~thread-{}", number);
}

// What the caller's function makes, be it a failure or thrown.
Result<std::vector<Entry>> entries_made(
    const std::function<Expected<WriteGroup>(const StateItem&)>& make, const StateItem& item) {
  const InCallback in_callback;
  try {
    const Expected<WriteGroup> group = make(item);
    if (group) return entries_of(*group, /*store=*/nullptr);  // unused in a callback
    return failed(static_cast<Code>(group.error().code), group.error().text);
  } catch (const std::exception& thrown) {
    return failed(Code::kRejected, std::string("the update callback threw: ") + thrown.what());
  } catch (...) {
    return failed(Code::kRejected, "the update callback threw");
  }
}

}  // namespace

std::string_view name_of(LinkState state) {
  return to_text(static_cast<Link>(state));
}

// ---- host --------------------------------------------------------------------------------------

struct SwarmHost::Parts {
  std::shared_ptr<AgentLoop> loop = std::make_shared<AgentLoop>();
};
SwarmHost::SwarmHost() : parts_(std::make_unique<Parts>()) {}
SwarmHost::~SwarmHost() = default;

// ---- opening and closing -----------------------------------------------------------------------

struct SwarmAgent::Parts {
  std::shared_ptr<AgentDesk> desk;
  std::string id;
  bool batches = false;  // in interval mode
  bool has_group_keys = false;
  std::shared_ptr<ProposalAnswers> answers;  // null: nobody wants to be asked
  std::unique_ptr<AgentRuntime> runtime;     // the last: callbacks may run until it is gone

  // If the command queue is full, the writes leave with the next scheduled sync.
  void send_waiting_writes() const {
    if (batches) (void)runtime->post(CatchUpCommand{});
  }
  [[nodiscard]] StoreValue value_store() const {
    return [this](const Key& key, ValueSource source) {
      return runtime->store_value(key, std::move(source), kUploadSilence.count());
    };
  }
  // Posts a command and waits for its answer.
  [[nodiscard]] Expected<Delivery> ask(Command command, milliseconds time, std::string_view what,
                                       const std::stop_token& stop = {}) {
    if (Expected<void> may = may_block(what); !may) return std::unexpected(std::move(may.error()));
    const RequestId request = runtime->next_request();
    desk->expect(request);
    if (Expected<void> posted = desk->post(request, std::move(command)); !posted)
      return std::unexpected(std::move(posted.error()));
    const std::stop_callback withdraw(stop, [&] { desk->withdraw(request); });
    return desk->wait(request, after(time), what);
  }
  // Waits for as long as the agent may take.
  [[nodiscard]] Expected<Delivery> ask(Command command, std::string_view what,
                                       const std::stop_token& stop = {}) {
    const AnswerTime time = answer_time(command);
    const milliseconds grace = std::max(milliseconds(time.grace.count), kOwnTime);
    return ask(std::move(command), bounded(milliseconds(time.wait.count)) + grace, what, stop);
  }
  // The same for a command that is answered with a `Done`.
  template <typename Done>
  [[nodiscard]] Expected<Done> ask_for(Command command, auto... time_and_name) {
    return transformed(ask(std::move(command), time_and_name...),
                       [](Delivery&& answer) { return std::move(get_as<Done>(answer)); });
  }

  // `request`: a new one, where none is given. `captured_bytes`: see AgentRuntime::post().
  [[nodiscard]] Expected<WriteTicket> post_write(Command command, RequestId request = {},
                                                 std::size_t captured_bytes = 0) {
    if (!request) request = runtime->next_request();
    if (Expected<void> room = desk->expect_write(request); !room)
      return std::unexpected(std::move(room.error()));
    if (Expected<void> posted = desk->post(request, std::move(command), captured_bytes); !posted)
      return std::unexpected(std::move(posted.error()));
    return WriteTicket{request.value()};
  }
  // Shows `look` the keys that the copy holds already, once it holds a state: no change tells of
  // them to an agent that comes back with its `data` or starts from the head.
  void show_standing(const std::string& glob, const std::function<void(const StateChange&)>& look);
  [[nodiscard]] Expected<SyncResult> synchronize(SyncCommand command, std::string_view what);
  [[nodiscard]] Expected<HeldClaim> claim(ClaimCommand command, std::string_view pattern,
                                          std::optional<std::string> checkpoint,
                                          std::string_view what, const std::stop_token& stop = {});
  // The same, and within a callback without waiting: nobody hears then what is wrong with it.
  [[nodiscard]] Expected<void> tell(Command command, std::string_view what) {
    if (InCallback::here()) return desk->post(runtime->next_request(), std::move(command));
    return without_value(ask(std::move(command), what));
  }
};

namespace {

// Tells of claims "leader/NAME" when their holder or token changes. The agent's thread.
class Leaders {
 public:
  static constexpr std::string_view kKeys = "~claim/leader/";
  explicit Leaders(std::function<void(const LeaderChange&)> tell) : tell_(std::move(tell)) {}
  void look(const StateChange& change) {
    if (change.cleared) forget_cleared(change);
    for (const StateItem& item : change.items) {
      if (!item.key.starts_with(kKeys)) continue;
      LeaderChange now{.name = item.key.substr(kKeys.size())};
      const auto holder = item.metadata.find("holder");
      const auto token = item.metadata.find("token");
      if (item.exists && holder != item.metadata.end() && token != item.metadata.end()) {
        now.leader = holder->second;
        now.token = std::strtoull(token->second.c_str(), nullptr, 10);
      }
      const std::uint64_t known = std::exchange(tokens_[now.name], now.token);
      if (now.token == 0) tokens_.erase(now.name);
      if (known != now.token) tell_(now);
    }
  }

 private:
  void forget_cleared(const StateChange& change) {
    std::erase_if(tokens_, [&](const auto& leader) {
      const std::string key = std::string(kKeys) + leader.first;
      if (std::ranges::count(change.items, key, &StateItem::key) > 0) return false;
      tell_({.name = leader.first});
      return true;
    });
  }

  std::function<void(const LeaderChange&)> tell_;
  std::map<std::string, std::uint64_t> tokens_;  // of the names that have a leader
};

// A write of an earlier process has no ticket, so without on_settled nobody would learn its fate.
void warn_of_refused_earlier_writes(AgentEvents& events) {
  if (events.on_settled || !events.on_warning) return;
  events.on_settled = [warn = events.on_warning](const SettledWrite& write) {
    const WriteResult& result = write.result;
    if (write.ticket.number != 0 || result.ok()) return;
    warn(fmt::format("an earlier write to '{}' was not applied: {}: {}", result.key,
                     name_of(result.code), result.text.empty() ? result.conflict : result.text));
  };
}

// Lets all holders of copies of the callback share its state.
template <typename Argument>
void share(std::function<void(Argument)>& callback) {
  if (!callback) return;
  callback = [one = std::make_shared<std::function<void(Argument)>>(std::move(callback))](
                 Argument argument) { (*one)(argument); };
}

}  // namespace

Expected<std::unique_ptr<SwarmAgent>> SwarmAgent::open(const AgentConfig& config,
                                                       AgentEvents events) {
  if (Expected<void> may = may_block("open()"); !may) return std::unexpected(may.error());
  AgentRuntimeOptions options;
  options.coordinator = config.coordinator;
  options.key = config.key;
  options.coordinator_key = config.coordinator_key;
  options.group_keys = config.group_keys;
  options.store_key = config.store_key;
  options.swarm = SwarmId(config.swarm);
  options.agent = AgentId(config.agent);
  options.role = config.observer ? Role::kObserver : Role::kMember;
  options.data = config.data;
  options.start_from_head = config.start_from_head;
  options.accept_new_store = config.accept_new_store;
  options.hands_over_changes = events.on_change != nullptr;
  options.on_state_request = to_handler(std::move(events.on_state_request));
  share(events.on_warning);
  warn_of_refused_earlier_writes(events);
  auto partial = to_partial_replica(config, events);
  if (!partial) return failure_of(partial);
  options.partial = *std::move(partial);
  auto parts = std::make_unique<Parts>();
  parts->id = config.agent;
  parts->batches = config.interval.has_value();
  parts->has_group_keys = !config.group_keys.empty();
  if (config.interval) options.interval = to_interval_options(*config.interval);
  std::shared_ptr<Leaders> leaders;
  if (events.on_leader) {
    leaders = std::make_shared<Leaders>(std::move(events.on_leader));
    events.on_change = [leaders, user = std::move(events.on_change)](const StateChange& change) {
      if (user) user(change);
      leaders->look(change);
    };
  }
  if (events.on_proposal || events.on_choice) {
    parts->answers =
        std::make_shared<ProposalAnswers>(config.agent, std::move(events.on_proposal),
                                          std::move(events.on_choice), events.on_warning);
    events.on_change = [answers = parts->answers,
                        user = std::move(events.on_change)](const StateChange& change) {
      if (user) user(change);
      answers->look(change);
    };
  }
  parts->desk = std::make_shared<AgentDesk>(std::move(events), config.coordinator);
  parts->desk->adapt(options);
  std::shared_ptr<AgentLoop> loop =
      config.host ? config.host->parts().loop : std::make_shared<AgentLoop>();
  Result<std::unique_ptr<AgentRuntime>> runtime = AgentRuntime::open(
      options, std::move(loop),
      [desk = parts->desk](const Delivery& delivery) { desk->deliver(delivery); },
      [&](AgentRuntime& opened, std::size_t writes) { parts->desk->connect(opened, writes); });
  if (!runtime) return failure_of(runtime);
  parts->runtime = std::move(*runtime);
  std::unique_ptr<SwarmAgent> agent(new SwarmAgent(std::move(parts)));
  if (leaders)
    agent->parts_->show_standing(
        fmt::format("{}*", Leaders::kKeys),
        [leaders](const StateChange& standing) { leaders->look(standing); });
  if (const std::shared_ptr<ProposalAnswers> answers = agent->parts_->answers) {
    answers->set_agent(agent.get());
    if (!config.start_from_head)
      agent->parts_->show_standing(
          fmt::format("{}*", kProposalKeys),
          [answers](const StateChange& standing) { answers->look(standing); });
  }
  return agent;
}

void SwarmAgent::Parts::show_standing(const std::string& glob,
                                      const std::function<void(const StateChange&)>& look) {
  ReadCommand read;
  read.request = runtime->next_request();
  read.glob = glob;
  read.internal = true;
  read.at_least = Revision(1);  // what the first revision brings is a change to everybody
  read.timeout_millis = bounded(milliseconds::max()).count();
  desk->expect(read.request, [look](const Delivery& answer) {
    if (const auto* done = get_if<ReadDone>(&answer)) {
      StateChange standing;
      standing.to = to_version(done->at);
      standing.items = to_items(done->changes);
      look(standing);
    }
  });
  // Nothing else was posted yet.
  static_cast<void>(runtime->post(std::move(read)));
}

const std::string& SwarmAgent::id() const {
  return parts_->id;
}

SwarmAgent::SwarmAgent(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

SwarmAgent::~SwarmAgent() {
  // A handler may use the agent and whatever it has captured until it returns.
  const AgentDesk::Deadline never = after(milliseconds::max());
  parts_->desk->release_held_calls();
  if (parts_->answers) parts_->answers->calls().stop();
  parts_->runtime->stop_responding(never);
  if (parts_->answers) parts_->answers->calls().wait_until_idle(never - steady_clock::now());
  // A question behind all writes: when it is answered, they are in the outbox.
  if (!InCallback::here())
    static_cast<void>(parts_->ask(StatusCommand{}, std::chrono::seconds(10), "closing"));
  parts_->desk->warn_of_unsettled_offers();
  parts_->desk->close();
}

Expected<void> SwarmAgent::leave(milliseconds timeout) {
  if (Expected<void> may = may_block("leave()"); !may) return may;
  const AgentDesk::Deadline deadline = after(timeout);
  parts_->send_waiting_writes();
  parts_->desk->wait_handed_over(deadline);
  if (parts_->desk->release_held_calls()) {
    parts_->send_waiting_writes();
    parts_->desk->wait_handed_over(after(kGoodbyeTime));
  }
  if (!parts_->runtime->post(LeaveCommand{}))
    return failure(StatusCode::kOverloaded, "the agent's command queue is full; retry later");
  // The goodbye itself takes no time that counts.
  if (Expected<void> ended = parts_->desk->wait_ended(std::max(deadline, after(kGoodbyeTime)));
      !ended)
    return ended;
  parts_->desk->warn_of_unsettled_offers();
  const std::size_t open = parts_->desk->wait_handed_over(deadline);  // over: nothing changes it
  if (open == 0) return {};
  if (const Error failed = parts_->runtime->stopped(); !failed.text.empty())
    return failure(StatusCode::kUnknown,
                   fmt::format("{} writes were not answered: {}", open, failed.text));
  if (parts_->runtime->keeps_writes()) return {};
  return failure(StatusCode::kUnknown,
                 fmt::format("{} writes were not answered, and are not kept without `data`, or "
                             "if that directory is gone; they may or may not be committed",
                             open));
}

// ---- writing -----------------------------------------------------------------------------------

Expected<WriteTicket> SwarmAgent::write(const WriteGroup& group) {
  Result<std::vector<Entry>> entries = entries_of(group, parts_->value_store());
  if (!entries) return failure_of(entries);
  return parts_->post_write(WriteCommand{{}, std::move(*entries)});
}

Expected<WriteTicket> SwarmAgent::patch(std::string_view key, std::string_view patch,
                                        PatchRule rule) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  const Result<PatchForm> form = patch_form_of(patch);
  if (!form) return failure_of(form);
  const Expect expect = rule == PatchRule::kUnchanged ? Expect(ExpectUnchanged{}) : Expect();
  return parts_->post_write(
      UpdateCommand{{},
                    Key(key),
                    [key = Key(key), form = *form, expect, text = std::string(patch)](
                        const Record* standing) -> Result<std::vector<Entry>> {
                      Result<Op> op = patch_op(standing, {}, form, text);
                      if (!op) return std::unexpected(std::move(op.error()));
                      return std::vector{Entry{key, expect, *std::move(op), {}}};
                    },
                    {},
                    rule == PatchRule::kUnchanged,
                    /*shows_value=*/false,
                    /*appends=*/false,
                    std::string(patch)},
      {}, patch.size());
}

Expected<WriteTicket> SwarmAgent::update(
    std::string_view key, std::function<Expected<WriteGroup>(const StateItem&)> make) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  UpdateCommand command{{}, Key(key), [key = Key(key), make = std::move(make)](const Record* now) {
                          return entries_made(make, to_item(key, now));
                        }};
  command.shows_value = true;
  return parts_->post_write(std::move(command));
}

Expected<WriteTicket> SwarmAgent::append(const std::string& key, std::vector<std::string> field,
                                         std::vector<std::string> inserted, ItemType type) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  std::size_t bytes = 0;
  for (std::string& element : inserted) {
    if (type == ItemType::kList) element = string_element(std::move(element));
    bytes += element.size();
  }
  return parts_->post_write(
      UpdateCommand{{},
                    Key(key),
                    [key = Key(key), field = std::move(field), inserted = std::move(inserted),
                     type](const Record* standing) -> Result<std::vector<Entry>> {
                      Op op = append_op(standing, field, inserted, static_cast<ValueType>(type));
                      return std::vector{Entry{key, {}, std::move(op), {}}};
                    },
                    /*fence=*/{},
                    /*retry=*/false,
                    /*shows_value=*/false,
                    /*appends=*/true},
      {}, bytes);
}

Expected<std::shared_ptr<const QueryResult>> SwarmAgent::await(const AwaitQuery& query) {
  return transformed(parts_->ask_for<AwaitDone>(AwaitCommand{{}, query}, "the wait"),
                     &AwaitDone::result);
}

Expected<WriteTicket> SwarmAgent::edit_tree(tree::Call call) {
  if (Status valid = tree::check_call(call); !valid) return failure_of(valid);
  return parts_->post_write(
      TreeCommand{{}, std::make_shared<const tree::Call>(std::move(call)), true});
}

Expected<std::vector<tree::Node>> SwarmAgent::read_tree(tree::Call call) {
  if (Status valid = tree::check_call(call); !valid) return failure_of(valid);
  const Expected<Delivery> answer = parts_->ask(
      TreeCommand{{}, std::make_shared<const tree::Call>(std::move(call))}, "a tree read");
  if (!answer) return std::unexpected(answer.error());
  return get_as<TreeDelivery>(*answer).answer->nodes;
}

Expected<WriteTicket> SwarmAgent::write_ephemeral(const std::string& key,
                                                  std::optional<ContentKind> content,
                                                  std::string bytes) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  if (bytes.size() > limits::kEphemeralValueBytes)
    return failure(StatusCode::kRejected,
                   fmt::format("an ephemeral value is limited to {} bytes, got {}",
                               limits::kEphemeralValueBytes, bytes.size()));
  EphemeralCommand command;
  command.key = Key(key);
  if (content) command.value = Register{static_cast<ContentType>(*content), std::move(bytes)};
  return parts_->post_write(std::move(command));
}

Expected<WriteTicket> SwarmAgent::put(std::string_view key, std::string_view text) {
  return write(WriteGroup().put(key, text));
}
Expected<WriteTicket> SwarmAgent::put_json(std::string_view key, std::string_view json) {
  return write(WriteGroup().put_json(key, json));
}
Expected<WriteTicket> SwarmAgent::put_bytes(std::string_view key, std::string_view bytes) {
  return write(WriteGroup().put_bytes(key, bytes));
}
Expected<WriteTicket> SwarmAgent::put_stream(std::string_view key, std::istream& in,
                                             ContentKind content) {
  return write(WriteGroup().put_stream(key, in, content));
}
Expected<WriteTicket> SwarmAgent::incr(std::string_view key, std::int64_t amount) {
  return write(WriteGroup().incr(key, amount));
}
Expected<WriteTicket> SwarmAgent::add(std::string_view key, std::string_view element) {
  return write(WriteGroup().add(key, element));
}
Expected<WriteTicket> SwarmAgent::remove(std::string_view key, std::string_view element) {
  return write(WriteGroup().remove(key, element));
}
Expected<WriteTicket> SwarmAgent::erase(std::string_view key) {
  return write(WriteGroup().erase(key));
}

Expected<WriteResult> SwarmAgent::wait(WriteTicket ticket, milliseconds timeout) {
  if (Expected<void> may = may_block("wait()"); !may) return std::unexpected(may.error());
  return parts_->desk->wait_write(RequestId(ticket.number), after(timeout));
}

Expected<WriteResult> SwarmAgent::commit(const WriteGroup& group, milliseconds timeout) {
  if (Expected<void> may = may_block("commit()"); !may) return std::unexpected(may.error());
  Result<std::vector<Entry>> entries = entries_of(group, parts_->value_store());
  if (!entries) return failure_of(entries);
  const RequestId request = parts_->runtime->next_request();
  // However many others are answered before this thread runs again.
  const AgentDesk::Kept kept(*parts_->desk, request);
  const Expected<WriteTicket> ticket =
      parts_->post_write(WriteCommand{{}, std::move(*entries)}, request);
  if (!ticket) return std::unexpected(ticket.error());
  parts_->send_waiting_writes();
  return wait(*ticket, timeout);
}

Expected<void> SwarmAgent::flush(milliseconds timeout) {
  if (Expected<void> may = may_block("flush()"); !may) return may;
  parts_->send_waiting_writes();
  return parts_->desk->wait_all_writes(after(timeout));
}

// ---- reading -----------------------------------------------------------------------------------

Expected<StateItem> SwarmAgent::get(std::string_view key, std::uint64_t at_least,
                                    milliseconds timeout) {
  if (const Status shape = check_key(key); !shape) return failure_of(shape);
  ReadCommand read;
  read.keys = {Key(key)};
  read.at_least = Revision(at_least);
  read.timeout_millis = bounded(timeout).count();
  // The agent itself tells when the revision does not come.
  const auto done = parts_->ask_for<ReadDone>(std::move(read), "get()");
  if (!done) return std::unexpected(done.error());
  StateItem item = to_item(done->changes.front().key, done->changes.front().record.get());
  item.pending = done->pending;
  return item;
}

Expected<StateItem> SwarmAgent::get_stream(std::string_view key, std::ostream& out,
                                           std::uint64_t at_least, milliseconds timeout) {
  Expected<StateItem> item = get(key, at_least, timeout);
  if (!item) return item;
  Result<StateItem> copied = copy_value(
      *std::move(item), out, parts_->has_group_keys, [&](const Stub& stub, const ValueSink& sink) {
        return parts_->runtime->read_value(Key(key), stub, sink, bounded(timeout).count());
      });
  if (!copied) return failure_of(copied);
  return *std::move(copied);
}

Expected<ItemList> SwarmAgent::list(std::string_view pattern, std::uint64_t at_least,
                                    milliseconds timeout) {
  return list(pattern, ListOptions{.at_least = at_least, .timeout = timeout});
}

Expected<ItemList> SwarmAgent::list(std::string_view pattern, const ListOptions& options) {
  Result<ReadCommand> read = cli::list_command(
      {std::string(pattern), Key(options.after), options.reverse, options.escape});
  if (!read) return failure_of(read);
  read->limit = options.limit;
  read->keys_only = options.keys_only;
  read->at_least = Revision(options.at_least);
  read->timeout_millis = bounded(options.timeout).count();
  const auto done = parts_->ask_for<ReadDone>(*std::move(read), "list()");
  if (!done) return std::unexpected(done.error());
  ItemList listed{to_version(done->at), done->pending, to_items(done->changes)};
  for (StateItem& item : listed.items) item.exists = true;  // also without its record
  return listed;
}

// ---- handles -----------------------------------------------------------------------------------

AgentCounter SwarmAgent::counter(std::string key) {
  return {*this, std::move(key)};
}
AgentGrowCounter SwarmAgent::grow_counter(std::string key) {
  return {*this, std::move(key)};
}
AgentResettableCounter SwarmAgent::resettable_counter(std::string key) {
  return {*this, std::move(key)};
}
AgentBoundedCounter SwarmAgent::bounded_counter(std::string key) {
  return {*this, std::move(key)};
}
AgentSet SwarmAgent::set(std::string key) {
  return {*this, std::move(key)};
}
AgentGrowSet SwarmAgent::grow_set(std::string key) {
  return {*this, std::move(key)};
}
AgentRemoveWinsSet SwarmAgent::remove_wins_set(std::string key) {
  return {*this, std::move(key)};
}
AgentFlag SwarmAgent::flag(std::string key) {
  return {*this, std::move(key)};
}
AgentDisableFlag SwarmAgent::disable_flag(std::string key) {
  return {*this, std::move(key)};
}
AgentOnce SwarmAgent::once(std::string key) {
  return {*this, std::move(key)};
}
AgentMax SwarmAgent::max(std::string key) {
  return {*this, std::move(key)};
}
AgentMin SwarmAgent::min(std::string key) {
  return {*this, std::move(key)};
}
AgentEphemeral SwarmAgent::ephemeral(std::string key) {
  return {*this, std::move(key)};
}
AgentMulti SwarmAgent::multi(std::string key) {
  return {*this, std::move(key)};
}
AgentMap SwarmAgent::map(std::string key) {
  return {*this, std::move(key)};
}
AgentList SwarmAgent::list_of(std::string key) {
  return {*this, std::move(key)};
}
AgentText SwarmAgent::text(std::string key) {
  return {*this, std::move(key)};
}

// ---- rounds ------------------------------------------------------------------------------------

Expected<void> SwarmAgent::offer(std::string_view key, std::string_view text) {
  OfferCommand offer;
  offer.key = Key(key);
  offer.value = Register{ContentType::kText, std::string(text)};
  return parts_->tell(std::move(offer), "offer()");
}

Expected<void> SwarmAgent::offer(const StateOffer& offer) {
  Result<OfferCommand> command = to_command(offer);
  if (!command) return failure_of(command);
  return parts_->tell(*std::move(command), "offer()");
}

Expected<void> SwarmAgent::withdraw(std::string_view key) {
  OfferCommand offer;
  offer.key = Key(key);
  return parts_->tell(std::move(offer), "withdraw()");
}

Expected<SyncResult> SwarmAgent::Parts::synchronize(SyncCommand command, std::string_view what) {
  const Expected<Delivery> answer = ask(std::move(command), what);
  if (!answer) return std::unexpected(answer.error());
  return to_result(get_as<SyncDone>(*answer).report);
}

Expected<SyncResult> SwarmAgent::synchronize(const std::vector<std::string>& keys,
                                             SyncOptions options) {
  auto command = round_with<SyncCommand>(options);
  command.keys = to_keys(keys);
  return parts_->synchronize(std::move(command), "synchronize()");
}

Expected<SyncResult> SwarmAgent::synchronize_all(SyncOptions options) {
  auto command = round_with<SyncCommand>(options);
  command.all = true;
  return parts_->synchronize(std::move(command), "synchronize_all()");
}

// ---- claims ------------------------------------------------------------------------------------

Expected<HeldClaim> SwarmAgent::Parts::claim(ClaimCommand command, std::string_view pattern,
                                             std::optional<std::string> checkpoint,
                                             std::string_view what, const std::stop_token& stop) {
  if (const Status named = command.paths.empty() ? set_claimed_name(command, pattern) : Status();
      !named)
    return failure_of(named);
  if (checkpoint) command.checkpoint = Register{ContentType::kText, *std::move(checkpoint)};
  const auto done = ask_for<ClaimDone>(std::move(command), what, stop);
  if (!done) return std::unexpected(done.error());
  Expected<HeldClaim> held = to_result(done->result);
  if (held) held->repeated = done->repeated;
  return held;
}

namespace {

ClaimCommand take_command(const ClaimOptions& options) {
  ClaimCommand command;
  command.ttl_millis = options.ttl.count();
  command.wait_millis = options.wait.count();
  command.renews = options.renew;
  command.keeps_place = options.keep_place;
  command.count = options.batch;
  command.can = options.can;
  command.caller = options.caller.empty() ? this_thread_name() : options.caller;
  return command;
}

}  // namespace

Expected<HeldClaim> SwarmAgent::claim(std::string_view pattern, ClaimOptions options) {
  return parts_->claim(take_command(options), pattern, {}, "claim()", options.stop);
}

Expected<HeldClaim> SwarmAgent::claim_paths(const std::vector<std::string>& paths,
                                            const ClaimOptions& options) {
  ClaimCommand command = take_command(options);
  if (const Status named = set_claimed_paths(command, paths); !named) return failure_of(named);
  return parts_->claim(command, command.pattern, {}, "claim_paths()", options.stop);
}

RunningTasks& SwarmAgent::running_tasks() {
  return parts_->desk->running_tasks();
}

Expected<HeldClaim> SwarmAgent::renew_claim(std::string_view pattern,
                                            std::optional<std::string> checkpoint) {
  ClaimCommand command;
  command.verb = ClaimVerb::kRenew;
  return parts_->claim(std::move(command), pattern, std::move(checkpoint), "renew_claim()");
}

Expected<void> SwarmAgent::release_claim(std::string_view pattern,
                                         std::optional<std::string> checkpoint) {
  ClaimCommand command;
  command.verb = ClaimVerb::kRelease;
  return without_value(
      parts_->claim(std::move(command), pattern, std::move(checkpoint), "release_claim()"));
}

Expected<void> SwarmAgent::hand_over_claim(std::string_view pattern, std::string_view to,
                                           std::optional<std::string> checkpoint) {
  ClaimCommand command;
  command.verb = ClaimVerb::kHandover;
  command.to = AgentId(to);
  return without_value(
      parts_->claim(std::move(command), pattern, std::move(checkpoint), "hand_over_claim()"));
}

Expected<ClaimState> SwarmAgent::claim_state(std::string_view pattern) {
  ReadCommand command;
  ClaimRequest named;
  const std::string name = set_claimed_name(named, pattern) ? named.pattern : std::string(pattern);
  command.keys = {claim_key(name)};
  if (is_path_claim(name)) command.keys.push_back(claim_key(other_spelling(name)));
  const auto done = parts_->ask_for<ReadDone>(std::move(command), kOwnTime, "claim_state()");
  if (!done) return std::unexpected(done.error());
  ClaimState state;
  std::optional<Claim> claim;
  for (const Change& change : done->changes) {
    if (claim || !change.record || !change.record->live()) continue;
    state.checkpoint = to_text_of(checkpoint_of(change.record.get()));
    claim = claim_of(change.key, *change.record);
  }
  if (!claim) return state;
  state.held = true;
  state.holder = shown_name(claim->holder.agent);
  state.label = claim->label;
  state.token = claim->token.value();
  return state;
}

// ---- subscriptions ------------------------------------------------------------------------------

Expected<void> SwarmAgent::subscribe(const Subscription& subscription) {
  Result<KeySubscription> converted = to_key_subscription(subscription);
  if (!converted) return failure_of(converted);
  return parts_->tell(
      SubscriptionCommand{{}, SubscriptionCommand::Verb::kSubscribe, *std::move(converted)},
      "subscribe()");
}

Expected<void> SwarmAgent::unsubscribe(std::string_view name) {
  return parts_->tell(
      SubscriptionCommand{{}, SubscriptionCommand::Verb::kUnsubscribe, {std::string(name), {}}},
      "unsubscribe()");
}

Expected<std::vector<SubscriptionStatus>> SwarmAgent::subscriptions() {
  const Expected<Delivery> answer = parts_->ask(SubscriptionCommand{}, "subscriptions()");
  if (!answer) return std::unexpected(answer.error());
  std::vector<SubscriptionStatus> all;
  for (const auto& [subscription, cursor] : get_as<SubscriptionsListed>(*answer).subscriptions) {
    all.push_back({subscription.name, subscription.patterns, std::nullopt});
    if (cursor) all.back().cursor = to_version(*cursor);
  }
  return all;
}

// ---- the link ----------------------------------------------------------------------------------

Expected<std::vector<KeptWrite>> SwarmAgent::refused_writes() {
  return transformed(parts_->ask_for<RefusedListed>(RefusedCommand{}, "refused_writes()"),
                     [](const RefusedListed& listed) {
                       std::vector<KeptWrite> writes;
                       for (const KeptRefusal& write : listed.writes) {
                         writes.push_back({write.number, {}, to_result(write.settled.outcome)});
                         for (const auto& [key, verb] : write.operations)
                           writes.back().keys.push_back(key.value());
                       }
                       return writes;
                     });
}

Expected<void> SwarmAgent::dismiss_refused(std::uint64_t number) {
  // Number 0 would list them.
  const auto done = parts_->ask_for<RefusedListed>(
      RefusedCommand{{}, number != 0 ? number : UINT64_MAX}, "dismiss_refused()");
  if (!done) return std::unexpected(done.error());
  return {};
}

Expected<CatchUpReport> SwarmAgent::catch_up(milliseconds timeout) {
  return transformed(parts_->ask_for<CaughtUp>(CatchUpCommand{}, timeout, "catch_up()"), to_report);
}

Expected<void> SwarmAgent::wait_attached(milliseconds timeout) {
  if (Expected<void> may = may_block("wait_attached()"); !may) return may;
  return parts_->desk->wait_attached(after(timeout));
}

Expected<std::shared_ptr<const presence::Response>> SwarmAgent::call_presence(presence::Call call) {
  const presence::CallPtr made = presence::make_call(std::move(call.what));
  auto answer = parts_->ask_for<PresenceDelivery>(PresenceCommand{{}, made}, "a presence call");
  // The core may not have seen the call, for example if it was made in a callback.
  if (auto block = answer ? std::nullopt : presence::block_on_failure(*made))
    (void)parts_->runtime->post(PresenceCommand{{}, presence::make_call(*std::move(block))});
  return transformed(std::move(answer), &PresenceDelivery::response);
}

SwarmAgent::RealtimeResult SwarmAgent::call_realtime(realtime::Call call) {
  return transformed(
      parts_->ask_for<RealtimeDelivery>(realtime::command(std::move(call)), "a real-time call"),
      &RealtimeDelivery::response);
}

Expected<void> SwarmAgent::post_realtime(realtime::Call call,
                                         std::function<void(const RealtimeResult&)> done) {
  const RequestId request = parts_->runtime->next_request();
  parts_->desk->expect(request, [done = std::move(done)](const Delivery& answer) {
    if (const auto* refused = get_if<CommandFailed>(&answer))
      return done(std::unexpected(to_failure(refused->error)));
    done(get_as<RealtimeDelivery>(answer).response);
  });
  if (parts_->runtime->post(realtime::command(std::move(call), request))) return {};
  return parts_->desk->refuse(request);
}

Expected<AgentStatus> SwarmAgent::status() {
  const auto done = parts_->ask_for<StatusDone>(StatusCommand{}, "status()");
  if (!done) return std::unexpected(done.error());
  AgentStatus status;
  status.link = parts_->desk->link();
  status.cursor = to_version(done->cursor);
  status.digest = to_hex(done->digest);
  status.keys = done->keys;
  status.state_bytes = done->state_bytes;
  status.unsent = done->outbox;
  for (const NamedCount& count : done->counters) status.counters[count.name] = count.count;
  return status;
}

}  // namespace waggle
