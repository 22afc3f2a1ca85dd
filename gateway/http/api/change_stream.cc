#include "gateway/http/api/change_stream.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "client/conversation.h"
#include "crdt/sequence/sequence_steps.h"
#include "ops/json/record_json.h"
#include "protocol/messages/queries.h"
#include "protocol/queries/await_progress.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kHeartbeatInterval{15'000};
// A stream has no deadline of its own, so in a cluster it outlasts a takeover.
constexpr Millis kTakeoverPatience{60'000};

constexpr std::size_t kViewDigits = 16;

// JSON escapes line breaks, so no key or value can forge an event.
std::string error_event(const Error& error) {
  const Json data = Json::object({{"code", to_text(error.code)}, {"text", error.text}});
  return fmt::format("event: error\ndata: {}\n\n", data.dump());
}

// An event id is a cursor. Unless the reader could always read every key, ".VIEW" follows, so that
// a resumed stream notices a change of the rules. Removes that suffix and returns the view.
std::optional<std::uint64_t> take_view(std::string& id) {
  const std::size_t dot = id.rfind('.');
  if (dot == std::string::npos || id.size() - dot - 1 != kViewDigits) return std::nullopt;
  const auto view = parse_number<std::uint64_t>(id.substr(dot + 1), 16);
  if (view) id.resize(dot);
  return view;
}

Hello reader_hello(const SwarmId& swarm) {
  Hello hello;
  hello.swarm = swarm;
  hello.agent = AgentId(fmt::format("{}-{:032x}", kClientPrefix, random_seed()));
  hello.role = Role::kClient;
  return hello;
}

Json::Array steps_json(const TextSteps& changed) {
  using enum TextSteps::Kind;
  Json::Array steps;
  for (const auto& [kind, units, text] : changed.steps) {
    const auto count = static_cast<std::int64_t>(units);
    const Json number = kind == kErase || kind == kOwnErased ? -count : count;
    steps.push_back(kind == kInsert                   ? Json(text)
                    : kind == kKeep || kind == kErase ? number
                                                      : Json(Json::Array(1, number)));
  }
  return steps;
}

class ChangeStream {
 public:
  ChangeStream(const Caller& caller, ChangeWatch& watch, std::unique_ptr<MessagePort> port)
      : caller_(caller),
        watch_(watch),
        conversation_(std::move(port), reader_hello(caller.swarm())) {}

  // Also checks that the caller may enter the swarm, while the status can still say so.
  Status start(const Arguments& arguments, const std::string& last_event_id) {
    reader_.prefix = arguments.text("prefix");
    if (Status valid = check_key(reader_.prefix); !valid && !reader_.prefix.empty()) return valid;
    sends_edits_ = arguments.flag("edits");
    const auto outbox = parse_hex_id(arguments.text("outbox"));
    if (arguments.has("outbox") && !outbox)
      return failed(Code::kRejected, R"("outbox": expected 16 hexadecimal digits)");
    outbox_ = Incarnation(outbox.value_or(0));
    auto port = caller_.open_port();
    if (!port) return std::unexpected(port.error());
    const auto client =
        RequestClient::over(*std::move(port), caller_.swarm(), caller_.options.timeout_millis);
    if (!client) return std::unexpected(client.error());
    const Cursor head = (*client)->known();

    owes_synced_ = !last_event_id.empty() || arguments.has("since");
    std::string id = last_event_id.empty() ? arguments.text("since") : last_event_id;
    const std::optional<std::uint64_t> view = take_view(id);
    had_other_view_ = static_cast<bool>((*client)->welcome().other_view_through);
    const Result<Cursor> since =
        owes_synced_ ? (*client)->parse_cursor(id, /*resumes=*/!view) : head;
    if (!since) return std::unexpected(since.error());
    reader_.cursor = *since;
    // An id without a view was sent to a reader of every key. A plain `since` may be any cursor.
    const std::uint64_t current = (*client)->welcome().view;
    reader_.view = since->revision ? view.value_or(last_event_id.empty() ? current : 0) : current;
    base_ = since->revision ? backlog_base(id) : head.revision;
    may_hold_keys_ = !since->revision && id.contains('@');
    if (id.contains('@') && !backlog_base(id)) held_ = since->revision;
    return {};
  }

  void run(const BodyWriter& write) {
    const auto is_gone = [this] { return caller_.is_gone(Millis{0}); };
    if (caller_.backend.owns) patience_ = std::max(patience_, kTakeoverPatience);
    conversation_.stop_when(is_gone);
    const Json ready = Json::object({{"swarm", caller_.options.swarm}});
    if (!write("retry: 1000\n" + event_at(reader_.cursor, "ready", ready))) return;
    heartbeat_at_ = monotonic_now() + kHeartbeatInterval;
    const ChangeWatch::Source source{std::bind_front(&ChangeStream::await_commit, this),
                                     std::bind_front(&ChangeStream::pull, this), is_gone};
    while (!is_gone() && send_next(write)) {
      if (!caught_up_) continue;
      watch_.wait(caller_.swarm(), reader_, heartbeat_at_, source);
      held_ = reader_.cursor.revision;
    }
    if (caller_.is_revoked()) write(error_event({Code::kDenied, "the token was revoked"}));
  }

 private:
  // Returns false if the stream ends.
  bool send_next(const BodyWriter& write) {
    reader_.fetched_at = monotonic_now();
    const ClientMemory::Charge page(caller_.memory(), 2 * limits::kChunkBytes);
    const Result<ChangeWatch::Changes> changes = pull(reader_.cursor, reader_.prefix);
    if (!changes && changes.error().code != Code::kNotFound) {
      if (!caller_.is_revoked()) write(error_event(changes.error()));
      return false;
    }
    reader_.swarm_exists = changes.has_value();
    std::string events = changes ? advance(*changes) : await_swarm();
    if (caught_up_ && std::exchange(owes_synced_, false))
      events += event_at(reader_.cursor, "synced");
    if (events.empty() && monotonic_now() >= heartbeat_at_)
      events = event_at(reader_.cursor, "heartbeat");
    if (events.empty()) return true;
    heartbeat_at_ = monotonic_now() + kHeartbeatInterval;
    return write(events);
  }

  // Calls `make` for each sending, and fills in the session and the request id.
  template <typename Answer>
  Result<Answer> ask(const auto& make, Millis wait = {}) {
    const RequestId id = last_request_ = last_request_.next();
    std::optional<Result<Answer>> answer;
    Conversation::Asking asking;
    asking.request = id;
    asking.for_others = wait > Millis{0};
    asking.build = [&] {
      auto request = make();
      request.request = id;
      request.session = conversation_.session();
      return request;
    };
    asking.take = [&](const Message& message) {
      const auto* reply = get_if<Answer>(&message);
      const auto* error = get_if<ErrorReply>(&message);
      if (reply != nullptr && reply->request == id) answer = *reply;
      if (error != nullptr && error->request == id) answer = failed(error->code, error->text);
      return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
    };
    const Status asked = conversation_.ask(asking, monotonic_now() + patience_ + wait);
    if (!asked) return std::unexpected(asked.error());
    return *std::move(answer);
  }

  bool await_commit(Revision after, Millis wait) {
    const AwaitProgress commit(
        {.subject = AwaitSubject::kCommit, .wait_millis = wait.count, .after = after},
        monotonic_now());
    return ask<QueryResult>([&] { return Query{{}, {}, commit.next(monotonic_now())}; }, wait)
        .has_value();
  }

  Result<ChangeWatch::Changes> pull(const Cursor& since, const std::string& prefix) {
    DeltaRequest request;
    request.cursor = since;
    request.base = base_;
    request.prefix = prefix;
    if (caller_.memory().is_short()) request.bytes_max = ClientMemory::kGuaranteedBytes;
    return ask<DeltaChunk>([&] { return request; }).transform([this](DeltaChunk chunk) {
      return ChangeWatch::Changes{std::move(chunk), conversation_.welcome().view};
    });
  }

  // With the edits of a text in place of its value, if the reader can apply them.
  void describe(LineWriter& out, const Change& change) const {
    const Text* const text =
        change.record->live() ? std::get_if<Text>(&*change.record->value) : nullptr;
    if (!sends_edits_ || text == nullptr || !held_ || !text->sequence.reaches(*held_))
      return add_change(out, change);
    auto bare = std::make_shared<Record>(*change.record);
    bare->value = Text();
    const Json fields = change_json({change.key, std::move(bare)});
    for (const auto& [name, value] : fields.members())
      if (name != "value") out.set(name, value);
    const TextSteps changed = text->sequence.steps_since(*held_, outbox_);
    if (changed.own_through) out.set("own_through", changed.own_through.value());
    out.set("edits", steps_json(changed));
  }

  std::string advance(const ChangeWatch::Changes& pulled) {
    const DeltaChunk& chunk = pulled.chunk;
    const bool same_view = std::exchange(reader_.view, pulled.view) == pulled.view;
    had_other_view_ = had_other_view_ || !same_view;
    // Changes that were still to come have vanished, so no change can be marked as consistent.
    if (!caught_up_ && chunk.changes.empty()) owes_synced_ = true;
    // The whole state replaces a copy only if it names every deletion.
    const bool new_epoch = chunk.epoch != reader_.cursor.epoch;
    const bool outdated = (std::exchange(may_hold_keys_, false) && (new_epoch || chunk.floor)) ||
                          (base_ && reader_.cursor.revision && (new_epoch || base_ > chunk.head));
    caught_up_ = same_view && !chunk.reset && !outdated && chunk.complete;
    if (!same_view) return restart({chunk.epoch, chunk.head}, "the access rules changed");
    if (outdated) return restart({chunk.epoch, chunk.head}, "the catch-up cannot be continued");
    if (chunk.reset) return restart({chunk.epoch, chunk.head}, chunk.text);

    std::string events;
    base_ = std::max(base_, Revision(1));
    for (std::size_t i = 0; i < chunk.changes.size(); ++i) {
      Revision version = chunk.changes[i].record->version;
      const bool last = i + 1 == chunk.changes.size();
      const bool consistent = last && chunk.complete;
      if (consistent) version = std::max(version, std::exchange(base_, {}));
      // Only a commit's last change has an id, so that a resumed stream never skips part of one.
      const bool has_id = last || chunk.changes[i + 1].record->version != version;
      const std::string cursor = has_id ? cursor_text({chunk.epoch, version}) : "";
      events += has_id ? event_head("change", cursor) : "event: change\ndata: ";
      LineWriter data(events);
      describe(data, chunk.changes[i]);
      if (consistent) data.set("consistent", true);
      if (has_id) data.set("cursor", cursor);
      data.finish();
      events += "\n\n";
    }
    reader_.cursor = {chunk.epoch, chunk.to};
    // In a poll for other readers, a base would hide that their deletions were compacted away.
    if (chunk.complete) base_ = {};
    return events;
  }

  std::string await_swarm() {
    caught_up_ = true;
    if (!reader_.cursor.revision) return {};
    return restart({conversation_.welcome().epoch, {}}, "the swarm does not exist");
  }

  // Continues with the whole state.
  std::string restart(const Cursor& head, const std::string& reason) {
    reader_.cursor = {head.epoch, {}};
    base_ = head.revision;
    held_.reset();
    owes_synced_ = true;
    return event_at(reader_.cursor, "reset", Json::object({{"text", reason}}));
  }

  [[nodiscard]] std::string cursor_text(const Cursor& cursor) const {
    return backlog_cursor(cursor, cursor.revision ? base_ : Revision());
  }

  // What precedes the event's data.
  [[nodiscard]] std::string event_head(std::string_view name, std::string id) const {
    if (reader_.view != 0 || had_other_view_)
      id += fmt::format(".{:0{}x}", reader_.view, kViewDigits);
    return fmt::format("event: {}\nid: {}\ndata: ", name, id);
  }

  [[nodiscard]] std::string event_at(const Cursor& cursor, std::string_view name,
                                     Json data = {}) const {
    const std::string id = cursor_text(cursor);
    return event_head(name, id) + data.set("cursor", id).dump() + "\n\n";
  }

  const Caller caller_;
  ChangeWatch& watch_;
  Conversation conversation_;
  Millis patience_{caller_.options.timeout_millis};
  ChangeWatch::Reader reader_;
  Revision base_;               // 0 except within a backlog; see backlog_cursor()
  bool may_hold_keys_ = false;  // it resumes at revision 0, perhaps within the first commit
  bool sends_edits_ = false;
  Incarnation outbox_;
  std::optional<Revision> held_;  // at which the reader last had all of its keys
  RequestId last_request_;
  Instant heartbeat_at_;
  bool caught_up_ = true;
  bool owes_synced_ = false;
  bool had_other_view_ = false;
};

}  // namespace

const Operation& events_operation() {
  static const Operation kEvents{
      .name = "events",
      .summary = "Stream changes as server-sent events",
      .parameters = {{"since", ParameterType::kCursor, "",
                      "Start after this cursor; 0 starts with the current state"},
                     {"prefix", ParameterType::kString, "", "Only keys with this prefix"},
                     {"edits", ParameterType::kFlag, "",
                      "Send the edits of a shared text instead of its value"},
                     {"outbox", ParameterType::kString, "",
                      "The reader has the text that this outbox has inserted"}}};
  return kEvents;
}

Response open_change_stream(const Caller& caller, ChangeWatch& watch, const Arguments& arguments,
                            const std::string& last_event_id) {
  auto port = caller.open_port();
  if (!port) return error_response(port.error());
  auto stream = std::make_shared<ChangeStream>(caller, watch, *std::move(port));
  if (const Status started = stream->start(arguments, last_event_id); !started)
    return error_response(started.error());
  return event_stream_response(std::bind_front(&ChangeStream::run, std::move(stream)));
}

}  // namespace waggle::gateway::http
