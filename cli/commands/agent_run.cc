// `waggle agent run`: an agent driven by JSON lines, so that any language can script one.
//
//   standard input --lines--> operations --> agent (its own thread)
//   standard output <--lines-- one thread <-- deliveries, reports of --on-change
//
// One thread waits for input, deliveries, signals and room in the output, so no side holds up
// another. Bounds: input is not read while too much waits for the agent or for the reader of the
// output; changes that nobody reads are dropped and reported ("lagged").

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <map>
#include <optional>

#include <fmt/format.h>
#include <poll.h>
#include <unistd.h>

#include "agent/agent.h"
#include "agent/writing/write_start.h"
#include "base/limits.h"
#include "cli/args/partial_replica.h"
#include "cli/commands/commands.h"
#include "cli/process/line_buffer.h"
#include "cli/process/line_reader.h"
#include "cli/process/on_change.h"
#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "cli/process/state_command.h"
#include "cli/process/value_files.h"
#include "consensus/proposal.h"
#include "ops/executor/agent_events.h"
#include "ops/executor/agent_executor.h"
#include "ops/input/durations.h"
#include "ops/input/interval_mode.h"
#include "ops/input/json_lines.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "protocol/calls/backlog.h"
#include "protocol/calls/claims.h"
#include "protocol/calls/rounds.h"
#include "protocol/calls/writes.h"
#include "protocol/sessions/instance.h"
#include "runtime/agent/agent_runtime.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::cli {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::size_t kLineBytesMax = std::size_t{8} << 20;  // a value, escaped, and its frame
constexpr std::size_t kUnreadOutputMax = std::size_t{64} << 20;
constexpr std::size_t kOutputFull = std::size_t{16} << 20;  // no more input until it is read
constexpr int kFlushMillis = 2'000;

// A read or a request for a claim may fail without any loss, as when the key or task is not there.
bool is_work(const Request& request) {
  const auto* claim = request.command ? get_if<ClaimCommand>(&*request.command) : nullptr;
  return request.operation->effect != Effect::kRead &&
         (claim == nullptr || claim->verb != ClaimVerb::kTake);
}

class AgentProgram {
 public:
  AgentProgram(const CommandLine& line, const Config& config)
      : args_(line.agent), store_key_(line.store_key), json_(line.json), config_(config) {
    reading_ = !args_.no_stdin;
  }

  int run(const std::optional<PartialReplicaOptions>& partial,
          const std::optional<IntervalOptions>& interval) {
    if (const Status shape = check_agent_id(args_.id); !shape)
      return fail_usage("--id: " + shape.error().text, json_);
    AgentRuntimeOptions options = agent_options(config_);
    options.agent = AgentId(args_.id);
    options.role = args_.observer ? Role::kObserver : Role::kMember;
    options.data = expand_home(args_.data);
    options.store_key = expand_home(store_key_.value_or(""));
    options.start_from_head = !args_.initial;
    options.partial = partial;
    options.interval = interval;
    options.accept_new_store = args_.accept_new_store;
    backlog_.behind = options.keeps_change_backlog = keeps_backlog();
    Environment environment = environment_of(config_);
    environment.emplace_back("WAGGLE_AGENT", args_.id);
    if (!args_.on_state_request.empty())
      options.on_state_request =
          state_command_handler(options.agent, args_.on_state_request, environment);
    if (!args_.on_change.empty())
      on_change_.emplace(args_.on_change, environment, [this] { executor_->wake(); });
    if (!args_.on_proposal.empty())
      on_proposal_.emplace(
          args_.on_proposal, environment, [this] { executor_->wake(); }, OnChange::Of::kProposal);
    auto executor = AgentExecutor::open(
        options, config_.timeout_millis,
        {.on_event = [this](const Json& event) { on_event(event); },
         .on_notice = [](std::string_view text) { say(text); },
         .on_delivery = [this](const Delivery& delivery) { on_delivery(delivery); },
         .on_first_state = [this] { consider_open_proposals(); },
         .is_backlogged = [this] { return out_.size() > kUnreadOutputMax; },
         .hands_over_changes = true,
         .handler_calls = HandlerCalls::kNone});
    if (!executor) return fail(executor.error(), json_);
    executor_ = std::move(*executor);
    if (!config_.timeout_given) executor_->measure_silence();
    executor_->watch(args_.changes);
    say_hello(options);
    if (on_change_) advance_backlog();
    while (!over_ && !executor_->failure()) turn();
    return leave();
  }

 private:
  void say_hello(const AgentRuntimeOptions& options) {
    Json hello = event_json("hello", {});
    hello.set("contract", kContract).set("version", WAGGLE_VERSION);
    hello.set("swarm", config_.swarm).set("agent", args_.id).set("role", to_text(options.role));
    hello.set("coordinator", coordinator_or_default(config_.coordinator));
    hello.set("data", options.data.empty() ? Json() : Json(options.data));
    out_.add(hello.set("pid", static_cast<std::int64_t>(getpid())));
  }

  // ---- waiting ---------------------------------------------------------------------------------

  // Within a line's file transfer, a turn reads no input.
  enum class Turn : std::uint8_t { kNormal, kAwaitReply, kBetweenChunks };

  void turn(Turn kind = Turn::kNormal) {
    const bool takes_input = kind == Turn::kNormal && executor_->ready() &&
                             executor_->has_capacity() && reading_ && out_.size() < kOutputFull;
    pollfd fds[] = {{signals_.fd(), POLLIN, 0},
                    {executor_->fd(), POLLIN, 0},
                    {takes_input ? STDIN_FILENO : -1, POLLIN, 0},
                    {STDOUT_FILENO, static_cast<short>(out_.empty() ? 0 : POLLOUT), 0}};
    int wait = executor_->ready() ? -1 : 50;
    if (drain_until_) {
      const auto left =
          std::chrono::duration_cast<std::chrono::milliseconds>(*drain_until_ - Clock::now());
      wait = static_cast<int>(std::clamp<std::int64_t>(left.count() + 1, 20, 1'000));
    }
    if (poll(fds, 4, kind == Turn::kBetweenChunks ? 0 : wait) < 0) return;
    if (const int signal = signals_.take(); signal != 0 && !signals_.duplicate()) on_signal(signal);
    if (fds[3].revents != 0) {
      const bool gone =
          out_.empty() ? (fds[3].revents & (POLLERR | POLLHUP)) != 0 : !out_.write_some();
      if (gone) on_reader_gone();
    }
    // Also after writing, so that watches resume once the backlog has gone.
    if (fds[1].revents != 0 || fds[3].revents != 0 || !executor_->ready()) take_deliveries();
    if (fds[2].revents != 0) read_some();
    if (drain_until_) over_ = drained() || drain_is_over();
  }

  void on_signal(int signal) {
    if (signal_ != 0) _exit(128 + signal);
    signal_ = signal;
    begin_drain();
    if (!drained())
      say(fmt::format(
          "{} received: waiting up to {} for pending operations; send it again to exit immediately",
          signal_name(signal), duration_text(drain_time().count())));
  }

  void on_reader_gone() {
    if (reader_gone_) return;
    reader_gone_ = true;
    say("standard output was closed; leaving");
    begin_drain();
    over_ = drained();
  }

  [[nodiscard]] std::chrono::milliseconds drain_time() const {
    return std::chrono::milliseconds(args_.drain_millis.value_or(5'000));
  }

  void begin_drain() {
    reading_ = false;
    if (!drain_until_) executor_->flush();
    if (!drain_until_) drain_until_ = Clock::now() + drain_time();
  }

  // Longer than --drain only when the input ended: for what was asked with a time of its own, and
  // by default while answers arrive or a transfer makes progress.
  [[nodiscard]] bool drain_is_over() const {
    if (Clock::now() < *drain_until_) return false;
    const bool progresses =
        !args_.drain_millis &&
        std::min(executor_->silence(), Clock::now() - last_answer_) < drain_time();
    return !(progresses || executor_->has_timed_request()) || signal_ != 0 || reader_gone_;
  }

  [[nodiscard]] bool drained() {
    return executor_->idle() && (!on_change_ || on_change_->idle()) && !backlog_.behind &&
           (!on_proposal_ || on_proposal_->idle());
  }

  // ---- input -----------------------------------------------------------------------------------

  void read_some() {
    char bytes[std::size_t{64} << 10];
    const ssize_t size = read(STDIN_FILENO, bytes, sizeof bytes);
    if (size < 0 && (errno == EINTR || errno == EAGAIN)) return;
    const auto take = [this](const std::optional<std::string>& line) { on_line(line); };
    if (size > 0) return input_.feed({bytes, static_cast<std::size_t>(size)}, take);
    unreadable_ = size < 0;
    if (unreadable_) say(fmt::format("standard input can't be read: {}", std::strerror(errno)));
    input_.finish(take);
    if (!unreadable_ && lines_ == 0 &&
        (on_change_ || on_proposal_ || !args_.on_state_request.empty()))
      say("standard input is empty, so the agent leaves; add --no-stdin to keep its handlers "
          "running");
    begin_drain();
  }

  void on_line(const std::optional<std::string>& line) {
    ++lines_;
    if (!reading_) {  // behind a leave
      if (line && line->find_first_not_of(" \t\r") != std::string::npos)
        refuse(
            parse_line(*line, AgentId(args_.id)).id,
            {Code::kUnavailable, "the agent is leaving; operations after \"leave\" are not run"});
      return;
    }
    if (!line)
      return refuse({},
                    {Code::kRejected, fmt::format("the line has more than {} bytes; the limit for "
                                                  "a value is {}, unless it is put from a \"file\"",
                                                  kLineBytesMax, limits::kValueBytes)});
    if (line->find_first_not_of(" \t\r") == std::string::npos) return;
    if (const std::optional<Arguments> call = file_call(*line)) return run_file_call(*call);
    ParsedLine parsed = parse_line(*line, AgentId(args_.id));
    if (!parsed.request) return refuse(parsed.id, parsed.request.error());
    if (const Status taken = submit(*std::move(parsed.request), parsed.id); !taken)
      refuse(parsed.id, taken.error());
    if (executor_->leave_requested()) begin_drain();
  }

  Status submit(Request request, const Json& id) {
    const auto print = [this, work = is_work(request)](const Reply& reply) {
      print_reply(reply, work);
    };
    return to_status(executor_->submit(std::move(request), id, print));
  }

  void refuse(const Json& id, const Error& error) {
    Reply reply = error_reply(error, id);
    reply.body.set("line", lines_);
    print_reply(reply, /*is_work=*/true);
  }

  void print_reply(const Reply& reply, bool is_work = false) {
    out_.add(reply.body);
    if (reply.ok() || reply.code == Code::kNotFound) last_answer_ = Clock::now();
    if (reply.ok()) return;
    const Error error{reply.code,
                      reply.message.empty() ? std::string(to_text(reply.code)) : reply.message};
    if (!first_refusal_) first_refusal_ = error;
    if (reply.code == Code::kNotFound || Arguments(reply.body).flag("kept")) return;
    if (is_work || std::ranges::contains(std::array{Code::kRejected, Code::kDenied, Code::kUnknown},
                                         reply.code))
      note_lost_work(error);
  }

  void note_lost_work(const Error& error) {
    if (!lost_work_) lost_work_ = error;
  }

  // ---- files -----------------------------------------------------------------------------------

  // "file" is no parameter of the operations, so that no other front end can reach local files.
  static std::optional<Arguments> file_call(const std::string& line) {
    if (!line.contains(R"("file")")) return std::nullopt;
    Result<Json> parsed = parse_json(line);
    if (!parsed || parsed->find("file") == nullptr || parsed->find("file")->is_null())
      return std::nullopt;
    Arguments call(*std::move(parsed));
    if (call.text("op") != "put" && call.text("op") != "get") return std::nullopt;
    return call;
  }

  // Later lines wait for the transfer, so that they keep their order.
  void run_file_call(Arguments call) {
    const Json id = call.has("id") ? *call.find("id") : Json();
    if (call.find("file")->text() == nullptr)
      return refuse(id, wrong_type("file", "a string", *call.find("file")).error());
    const std::string file = call.text("file");
    call.erase("id");
    call.erase("file");
    const Status done =
        call.text("op") == "put" ? put_file(call, file, id) : get_file(call, file, id);
    if (!done) refuse(id, done.error());
  }

  Status continue_transfer(Turn kind = Turn::kBetweenChunks) {
    turn(kind);
    if (reading_ && !executor_->failure()) return {};
    return failed(Code::kUnavailable, "the agent is leaving, so the transfer was interrupted");
  }

  Status put_file(Arguments call, const std::string& file, const Json& id) {
    if (call.has("value") || call.has("base64") || call.has("stub"))
      return wrong(R"("file" excludes "value", "base64" and "stub")");
    // A pipe could block the agent for ever.
    if (std::error_code error; file == "-" || !std::filesystem::is_regular_file(file, error))
      return wrong(fmt::format(R"("file": '{}' is not a regular file)", printable(file, 200)));
    const Result<std::optional<ValueSource>> large = load_file_value(call, file);
    if (!large) return to_status(large);
    Result<Request> request = make_request(call.json(), AgentId(args_.id));
    if (!request) return to_status(request);
    const auto store = [&](const Key& key, ValueSource source) {
      auto& write = get_as<WriteCommand>(*request->command);
      executor_->note_received(announcement(write.start = start_write(write.entries)));
      source.next = [this, next = source.next]() -> Result<std::string> {
        if (const Status going = continue_transfer(); !going) return std::unexpected(going.error());
        return next();
      };
      return executor_->runtime().store_value(key, std::move(source), config_.timeout_millis);
    };
    if (Status stored = *large ? upload_value(*request, **large, store) : Status(); !stored)
      return stored;
    return submit(*std::move(request), id);
  }

  Result<Reply> await_reply(const Json& call, const Json& id) {
    Result<Request> request = make_request(call, AgentId(args_.id));
    if (!request) return std::unexpected(request.error());
    const auto answer = std::make_shared<std::optional<Reply>>();
    Status going = to_status(
        executor_->submit(*std::move(request), id, [answer](const Reply& got) { *answer = got; }));
    while (going && !*answer) going = continue_transfer(Turn::kAwaitReply);
    if (!going) return std::unexpected(going.error());
    return std::move(**answer);
  }

  Status get_file(const Arguments& call, const std::string& file, const Json& id) {
    if (call.has("keys") || call.has("field"))
      return wrong(R"("file" excludes "keys" and "field")");
    if (file == "-")
      return wrong(R"("file" cannot be "-", because standard output has the events)");
    for (ReadAttempts attempts;;) {
      Result<Reply> reply = await_reply(call.json(), id);
      if (!reply) return to_status(reply);
      const bool exists = Arguments(reply->body).flag("exists");
      Status saved = exists ? save_record(Key(call.text("key")), reply->body, file) : Status();
      if (exists) reply->body.set("file", file);
      if (saved) print_reply(*reply);
      if (saved || !attempts.may_repeat(saved.error()) ||
          !await_reply(Json::object({{"op", "delta"}}), {}))
        return saved;
    }
  }

  Status save_record(const Key& key, const Json& record, const std::string& file) {
    const std::optional<Stub> stub = stub_in(record);
    if (!stub) {
      const Result<Register> value = register_of(record);
      if (value) return save_value(file, value->bytes);
      return wrong(fmt::format(R"("file" needs text, JSON or bytes, but the key's type is {})",
                               Arguments(record).text("type")));
    }
    if (Status readable = check_readable(key, *stub, !config_.group_keys.empty()); !readable)
      return readable;
    return download_value(file, *stub, [&](const ValueSink& sink, ByteRange range) {
      const auto take = [&](std::string_view bytes) {
        const Status taken = sink(bytes);
        return taken ? continue_transfer() : taken;
      };
      return to_status(
          executor_->runtime().read_value(key, Revision(Arguments(record).natural("version")),
                                          *stub, take, config_.timeout_millis, range));
    });
  }

  // ---- deliveries ------------------------------------------------------------------------------

  void take_deliveries() {
    executor_->poll();
    for (auto* command : {&on_change_, &on_proposal_})
      if (*command)
        for (const Json& report : (*command)->take_reports()) on_event(report);
    if (on_change_)
      if (ReceivedCommand taken = on_change_->take_received(); !taken.items.empty())
        executor_->note_received(std::move(taken));
    if (on_change_) advance_backlog();
    if (on_proposal_)
      for (const auto& [id, text] : on_proposal_->take_answers()) answer(id, text);
  }

  void on_event(const Json& event) {
    out_.add(event);
    const Json& name = *event.find("event");
    if (name == Json("lagged")) backlog_.behind = keeps_backlog();
    if (name == Json("on_change_lagged"))
      note_lost_work({Code::kOverloaded, "changes for --on-change were dropped; use --data"});
  }

  void on_delivery(const Delivery& delivery) {
    show_catch_up(delivery);
    if (holds_alternative<WriteSettled>(delivery)) last_answer_ = Clock::now();
    if (const auto* offer = get_if<OfferSettled>(&delivery);
        offer != nullptr && offer->fate == OfferFate::kRefused)
      note_lost_work({Code::kRejected, fmt::format("the offer for '{}' was refused: {}",
                                                   offer->key.value(), offer->text)});
    if (const auto* page = get_if<ReadDone>(&delivery);
        page && backlog_.request && page->request == backlog_.request)
      take_backlog(*page);
    const auto* changed = get_if<StateChanged>(&delivery);
    if (changed == nullptr) return;
    if (on_change_) tell_command(*changed);
    if (changed->cleared) forget_cleared_proposals(*changed);
    for (const Change& change : changed->changes) consider(change.key, change.record);
  }

  void forget_cleared_proposals(const StateChanged& changed) {
    std::erase_if(considered_, [&](const auto& proposal) {
      const Key key(std::string(kProposalKeys) + proposal.first);
      if (std::ranges::count(changed.changes, key, &Change::key) > 0) return false;
      on_proposal_->retire(proposal.first);
      return true;
    });
  }

  // Asks the command, once, about an open proposal on which this agent may vote.
  void consider(const Key& key, const RecordPtr& record) {
    if (!on_proposal_ || !key.value().starts_with(kProposalKeys)) return;
    const std::string id = key.value().substr(kProposalKeys.size());
    const std::optional<Register> document = register_of(record.get());
    const Result<Proposal> proposal = recover_proposal(id, document ? document->bytes : "{}");
    if (!proposal || proposal->state != BallotState::kOpen) {
      if (considered_.erase(id) > 0) on_proposal_->retire(id);
      return;
    }
    const AgentId self(args_.id);
    if (!(proposal->electorate.contains(self) ||
          proposal->electorate.contains(owner_of_instance(self))) ||
        !considered_.emplace(id, *proposal).second)
      return;
    Json one = event_json("proposal", {});
    one.set("id", id);
    if (Result<Json> json = parse_json(document->bytes)) one.add_all(*std::move(json));
    on_proposal_->add(id, record->version.value(), one);
  }

  // What the command said: a vote is its first word, of options its first line; nothing is no vote.
  void answer(const std::string& id, const std::string& text) {
    const std::size_t begin = text.find_first_not_of(" \t\r\n");
    if (begin == std::string::npos) return;
    const auto considered = considered_.find(id);
    const bool chooses = considered != considered_.end() && !considered->second.options.empty();
    // Names of options may have spaces: of them it is the whole line.
    std::string word =
        text.substr(begin, text.find_first_of(chooses ? "\r\n" : " \t\r\n", begin) - begin);
    word.resize(word.find_last_not_of(" \t") + 1);
    Status fine;
    if (!chooses) {
      if (const Result<Stance> stance = stance_of(word); !stance)
        fine = std::unexpected(stance.error());
    } else if (const auto choice = choice_of(considered->second, vote_in_words(word)); !choice) {
      fine = std::unexpected(choice.error());
    }
    if (!fine) {
      Json failure = event_json("on_proposal_failed", {});
      out_.add(failure.set("key", id).set("text", printable(fine.error().text, 256)));
      return;
    }
    const Register vote = chooses ? vote_in_words(word) : Register{ContentType::kText, word};
    const Json choice = vote.content == ContentType::kJson ? parse_json(vote.bytes).value_or(Json())
                                                           : Json(vote.bytes);
    executor_->run(Json::object({{"op", "vote"}, {"proposal_id", id}, {"vote", choice}}),
                   [this](const Reply& reply) { out_.add(reply.body); });
  }

  [[nodiscard]] bool keeps_backlog() const {
    return !args_.on_change.empty() && !args_.data.empty();
  }

  // Tells the agent what the command has finished, and asks for more once it has run out of work.
  void advance_backlog() {
    const bool asks = backlog_.behind && !backlog_.request && on_change_->idle();
    BacklogCommand command{.request = {}, .handled = on_change_->take_handled()};
    if (!keeps_backlog() || (!asks && command.handled.empty())) return;
    AgentRuntime& runtime = executor_->runtime();
    if (asks) backlog_.request = command.request = runtime.next_request();
    // The queue of a running agent is full only for a moment.
    while (!runtime.post(command) && runtime.stopped().text.empty())
      runtime.inspect([](const Agent&) {});
  }

  void take_backlog(const ReadDone& page) {
    StateChanged changed;
    changed.to = page.at;
    changed.changes = page.changes;
    changed.cleared =
        std::erase_if(changed.changes, [](const Change& one) { return one.key.empty(); }) > 0;
    if (changed.cleared) changed.to.revision = page.changes.front().record->version;
    backlog_ = {};
    tell_command(changed);
    backlog_.behind |= page.more;
  }

  [[nodiscard]] bool leaves_to_backlog() {
    return backlog_.behind |= keeps_backlog() && !on_change_->has_room();
  }

  void tell_command(const StateChanged& changed) {
    if (changed.cleared && !leaves_to_backlog()) {
      Json cleared = event_json("cleared", {});
      cleared.set("swarm", config_.swarm).set("version", changed.to.revision.value());
      on_change_->add({}, changed.to.revision.value(), cleared);
    }
    for (ReceivedCommand all = received(changed); ReceivedCommand::Item& item : all.items) {
      if (leaves_to_backlog()) return;
      const Change change{item.key, item.record};
      Json one = event_json("change", {});
      one.add_all(change_json(change));
      item.if_newer = true;
      on_change_->add(change.key.value(), change.record->version.value(), one, std::move(item));
    }
  }

  void consider_open_proposals() {
    // What is open already is no change.
    std::vector<Change> open;
    if (on_proposal_)
      executor_->runtime().inspect(
          [&](const Agent& agent) { open = agent.view_all(fmt::format("{}*", kProposalKeys)); });
    for (const Change& change : open) consider(change.key, change.record);
  }

  // ---- the end ---------------------------------------------------------------------------------

  // To a slow reader too: until it has everything or is gone. A signal shortens that. False: not
  // everything was written, which was said.
  bool tell_the_rest() {
    while (!out_.empty() && !reader_gone_ && signal_ == 0) {
      pollfd fds[] = {{signals_.fd(), POLLIN, 0}, {STDOUT_FILENO, POLLOUT, 0}};
      if (poll(fds, 2, -1) < 0 && errno != EINTR) break;
      if (const int signal = signals_.take(); signal != 0) signal_ = signal;
      if (fds[1].revents != 0) reader_gone_ = !out_.write_some();
    }
    if (!reader_gone_ && out_.flush(kFlushMillis)) return true;
    if (!out_.empty())
      say(fmt::format("the last {} of output were not read", counted(out_.size(), "byte")));
    return false;
  }

  // What is still asked for is answered with an error by the agent when it leaves; writes are not.
  int leave() {
    take_deliveries();
    const bool kept = executor_->runtime().keeps_writes();
    std::size_t refused = 0;
    executor_->runtime().inspect([&](const Agent& agent) {
      const std::vector<KeptRefusal> writes = agent.kept_refusals();
      refused = writes.size();
      if (refused == 0 || first_refusal_) return;
      const Outcome& oldest = writes.front().settled.outcome;
      first_refusal_ = Error{oldest.code, oldest.text};
    });
    std::size_t given_up = on_change_ ? on_change_->stop() : 0;
    if (on_change_) advance_backlog();
    const bool has_backlog = kept && keeps_backlog() && (given_up > 0 || backlog_.behind);
    if (has_backlog) given_up = 0;
    const auto [outbox, not_taken, reached, offers] = executor_->close();
    if (on_proposal_) (void)on_proposal_->stop();
    const bool told = tell_the_rest();
    if (has_backlog)
      say(fmt::format("changes for --on-change wait in {} for the next start", args_.data));
    if (!offers.empty()) say(unsettled_offers_text(offers));
    if (given_up > 0)
      say(fmt::format("{} for --on-change did not finish; allow more time with --drain",
                      counted(given_up, "change")));
    if (outbox > 0)
      say(kept ? fmt::format("{} unanswered; {} in {} for the next start", counted(outbox, "write"),
                             outbox == 1 ? "it waits" : "they wait", args_.data)
               : fmt::format("{} unanswered and not kept ({}): {}", counted(outbox, "write"),
                             args_.data.empty() ? "use --data" : "the data directory is gone",
                             reached ? "unknown whether applied"
                                     : "not applied, no coordinator was reached"));
    if (not_taken > 0)
      say(
          fmt::format("{} may or may not have been stored when the store failed; after a restart, "
                      "read before you resend",
                      counted(not_taken, "write")));
    if (refused > 0)
      say(fmt::format(R"({} kept in {}; see {{"op":"refused_list"}})",
                      counted(refused, "refused write"), args_.data));
    if (executor_->failure()) return fail(*executor_->failure(), json_);
    if (signal_ != 0) return 128 + signal_;
    if (reader_gone_ || !told || unreadable_) return kExitFailure;
    if ((outbox > 0 && !kept) || !offers.empty() || given_up > 0) return exit_code(Code::kUnknown);
    if (const auto& failure = args_.strict && first_refusal_ ? first_refusal_ : lost_work_)
      return fail({failure->code, "an operation failed: " + failure->text}, json_);
    return kExitDone;
  }

  const CommandLine::AgentRun& args_;
  const std::optional<std::string>& store_key_;
  const bool json_;
  const Config& config_;
  Signals signals_;  // before the first thread
  std::unique_ptr<AgentExecutor> executor_;
  LineBuffer out_;
  std::optional<OnChange> on_change_;
  struct {
    bool behind = false;  // --on-change gets changes from the data directory, not as they arrive
    RequestId request;    // for the next of those; 0: none is open
  } backlog_;
  std::optional<OnChange> on_proposal_;
  std::map<std::string, Proposal> considered_;  // proposals that it was asked about

  LineReader input_{kLineBytesMax};
  std::uint64_t lines_ = 0;
  bool reading_ = true;
  bool unreadable_ = false;

  std::optional<Clock::time_point> drain_until_;
  bool over_ = false;
  bool reader_gone_ = false;
  int signal_ = 0;
  Clock::time_point last_answer_;
  std::optional<Error> first_refusal_;  // of any operation, for --strict
  std::optional<Error> lost_work_;      // the first that was refused, invalid or dropped
};

}  // namespace

int agent_run(const CommandLine& line, const Config& config) {
  const auto partial = partial_replica_from(line);
  if (!partial) return fail_usage(partial.error().text, line.json);
  const auto interval = interval_from(line.arguments);
  if (!interval) return fail_usage(interval.error().text, line.json);
  return AgentProgram(line, config).run(*partial, *interval);
}

}  // namespace waggle::cli
