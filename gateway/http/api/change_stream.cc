#include "gateway/http/api/change_stream.h"

#include <optional>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "io/random.h"
#include "io/system_clock.h"
#include "ops/record_json.h"
#include "runtime/conversation.h"

namespace waggle::cli::http {
namespace {

constexpr Millis kPollInterval{100};
constexpr Millis kHeartbeatInterval{15'000};

// JSON escapes line breaks, so no key or value can forge an event.
std::string format_event(std::string_view name, Json data, const std::optional<Cursor>& id) {
  if (!id) return fmt::format("event: {}\ndata: {}\n\n", name, data.dump());
  data.set("cursor", to_text(*id));
  return fmt::format("event: {}\nid: {}\ndata: {}\n\n", name, to_text(*id), data.dump());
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
  ChangeStream(const Caller& caller, std::unique_ptr<MessagePort> port, DeltaRequest first)
      : caller_(caller),
        conversation_(std::move(port), reader_hello(caller.swarm())),
        next_(std::move(first)) {}

  void run(const BodyWriter& write) {
    std::string events = "retry: 1000\n" + format_event("ready", {}, next_.cursor);
    Instant last_event = monotonic_now();
    for (Millis pause{0}; write(events) && !caller_.is_gone(pause);) {
      const Result<DeltaChunk> chunk = pull();
      if (!chunk && chunk.error().code != Code::kNotFound) {
        const Error& error = chunk.error();
        write(format_event(
            "error", Json::object({{"code", to_text(error.code)}, {"text", error.text}}), {}));
        return;
      }
      events = chunk ? advance(*chunk) : await_swarm();
      pause = !chunk || chunk->complete ? kPollInterval : Millis{0};
      if (events.empty() && monotonic_now() - last_event > kHeartbeatInterval)
        events = format_event("heartbeat", {}, next_.cursor);
      if (!events.empty()) last_event = monotonic_now();
    }
  }

 private:
  Result<DeltaChunk> pull() {
    next_.request = next_.request.next();
    std::optional<Result<DeltaChunk>> answer;
    Conversation::Asking asking;
    asking.request = next_.request;
    asking.build = [this] {
      next_.session = conversation_.session();
      return next_;
    };
    asking.take = [&](const Message& message) {
      const auto* chunk = std::get_if<DeltaChunk>(&message);
      const auto* error = std::get_if<ErrorReply>(&message);
      if (chunk != nullptr && chunk->request == next_.request) answer = *chunk;
      if (error != nullptr && error->request == next_.request)
        answer = failed(error->code, error->text);
      return answer ? Conversation::Heard::kAnswer : Conversation::Heard::kNothing;
    };
    const Status asked =
        conversation_.ask(asking, Conversation::in(caller_.options.timeout_millis));
    if (!asked) return std::unexpected(asked.error());
    return *std::move(answer);
  }

  std::string advance(const DeltaChunk& chunk) {
    const Cursor head{chunk.epoch, chunk.head};
    const std::uint64_t view = conversation_.welcome().view;
    if (std::exchange(view_, view).value_or(view) != view)
      return restart(head, "the access rules changed");
    if (chunk.reset) return restart(head, chunk.text);

    std::string events;
    for (std::size_t i = 0; i < chunk.changes.size(); ++i) {
      const Revision version = chunk.changes[i].record->version;
      // Only a commit's last change has an id, so that a resumed stream never skips part of one.
      std::optional<Cursor> id;
      if (i + 1 == chunk.changes.size() || chunk.changes[i + 1].record->version != version)
        id = Cursor{chunk.epoch, version};
      events += format_event("change", change_json(chunk.changes[i]), id);
    }
    next_.cursor = {chunk.epoch, chunk.to};
    return events;
  }

  std::string await_swarm() {
    if (!next_.cursor.revision) return {};
    return restart({conversation_.welcome().epoch, {}}, "the swarm does not exist");
  }

  // Continues with the whole state.
  std::string restart(const Cursor& head, const std::string& reason) {
    next_.cursor = {head.epoch, {}};
    next_.base = head.revision;
    return format_event("reset", Json::object({{"text", reason}}), next_.cursor);
  }

  const Caller caller_;
  Conversation conversation_;
  DeltaRequest next_;
  std::optional<std::uint64_t> view_;  // see Welcome::view
};

// Also checks that the caller may enter the swarm, while the status can still say so.
Result<DeltaRequest> first_request(const Caller& caller, const Arguments& arguments) {
  DeltaRequest request;
  request.prefix = arguments.text("prefix");
  if (const Status valid = check_key(request.prefix); !valid && !request.prefix.empty())
    return std::unexpected(valid.error());
  auto port = caller.open_port();
  if (!port) return std::unexpected(port.error());
  const auto client =
      RequestClient::over(*std::move(port), caller.swarm(), caller.options.timeout_millis);
  if (!client) return std::unexpected(client.error());
  const Cursor head = (*client)->known();
  const Result<Cursor> since =
      arguments.has("since") ? (*client)->parse_cursor(arguments.text("since")) : head;
  if (!since) return std::unexpected(since.error());
  request.cursor = *since;
  if (!since->revision) request.base = head.revision;
  return request;
}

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

Response open_change_stream(const Caller& caller, const Arguments& arguments) {
  const Result<DeltaRequest> first = first_request(caller, arguments);
  if (!first) return error_response(first.error());
  auto port = caller.open_port();
  if (!port) return error_response(port.error());
  return {.content_type = "text/event-stream",
          .headers = {{"X-Accel-Buffering", "no"}},
          .stream = std::bind_front(&ChangeStream::run, std::make_shared<ChangeStream>(
                                                            caller, *std::move(port), *first))};
}

}  // namespace waggle::cli::http
