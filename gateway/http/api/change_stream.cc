#include "gateway/http/api/change_stream.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/parse_number.h"
#include "base/text.h"
#include "ops/record_json.h"
#include "runtime/conversation.h"
#include "runtime/io/random.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr Millis kHeartbeatInterval{15'000};
// A stream has no deadline of its own, so in a cluster it outlasts a takeover.
constexpr Millis kTakeoverPatience{60'000};

constexpr std::size_t kViewDigits = 16;

// JSON escapes line breaks, so no key or value can forge an event.
std::string format_event(std::string_view name, const Json& data) {
  return fmt::format("event: {}\ndata: {}\n\n", name, data.dump());
}

std::string error_event(const Error& error) {
  return format_event("error", Json::object({{"code", to_text(error.code)}, {"text", error.text}}));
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
    return {};
  }

  void run(const BodyWriter& write) {
    const auto is_gone = [this] { return caller_.is_gone(Millis{0}); };
    if (caller_.backend.owns) {
      patience_ = std::max(patience_, kTakeoverPatience);
      conversation_.stop_when(is_gone);
    }
    const Json ready = Json::object({{"swarm", caller_.options.swarm}});
    if (!write("retry: 1000\n" + event_at(reader_.cursor, "ready", ready))) return;
    heartbeat_at_ = monotonic_now() + kHeartbeatInterval;
    while (!is_gone() && send_next(write))
      if (caught_up_)
        watch_.wait(caller_.swarm(), reader_, heartbeat_at_,
                    std::bind_front(&ChangeStream::pull, this), is_gone);
    if (caller_.is_revoked()) write(error_event({Code::kDenied, "the token was revoked"}));
  }

 private:
  // Returns false if the stream ends.
  bool send_next(const BodyWriter& write) {
    reader_.fetched_at = monotonic_now();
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

  Result<ChangeWatch::Changes> pull(const Cursor& since, const std::string& prefix) {
    DeltaRequest request;
    request.request = last_request_ = last_request_.next();
    request.cursor = since;
    request.base = base_;
    request.prefix = prefix;
    std::optional<Result<ChangeWatch::Changes>> answer;
    Conversation::Asking asking;
    asking.request = request.request;
    asking.build = [&] {
      request.session = conversation_.session();
      return request;
    };
    asking.take = [&](const Message& message) {
      const auto* chunk = get_if<DeltaChunk>(&message);
      const auto* error = get_if<ErrorReply>(&message);
      if (chunk != nullptr && chunk->request == request.request)
        answer = ChangeWatch::Changes{*chunk, conversation_.welcome().view};
      if (error != nullptr && error->request == request.request)
        answer = failed(error->code, error->text);
      return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
    };
    const Status asked = conversation_.ask(asking, monotonic_now() + patience_);
    if (!asked) return std::unexpected(asked.error());
    return *std::move(answer);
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
      Json change = change_json(chunk.changes[i]);
      if (last && chunk.complete) {
        change.set("consistent", true);
        version = std::max(version, std::exchange(base_, {}));
      }
      // Only a commit's last change has an id, so that a resumed stream never skips part of one.
      if (last || chunk.changes[i + 1].record->version != version)
        events += event_at({chunk.epoch, version}, "change", std::move(change));
      else
        events += format_event("change", change);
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
    owes_synced_ = true;
    return event_at(reader_.cursor, "reset", Json::object({{"text", reason}}));
  }

  [[nodiscard]] std::string event_at(const Cursor& cursor, std::string_view name,
                                     Json data = {}) const {
    std::string id = backlog_cursor(cursor, cursor.revision ? base_ : Revision());
    data.set("cursor", id);
    if (reader_.view != 0 || had_other_view_)
      id += fmt::format(".{:0{}x}", reader_.view, kViewDigits);
    return fmt::format("event: {}\nid: {}\ndata: {}\n\n", name, id, data.dump());
  }

  const Caller caller_;
  ChangeWatch& watch_;
  Conversation conversation_;
  Millis patience_{caller_.options.timeout_millis};
  ChangeWatch::Reader reader_;
  Revision base_;               // 0 except within a backlog; see backlog_cursor()
  bool may_hold_keys_ = false;  // it resumes at revision 0, perhaps within the first commit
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
                     {"prefix", ParameterType::kString, "", "Only keys with this prefix"}}};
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
