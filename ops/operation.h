#pragma once

// The operation table. Every front end takes its verbs, validation, help and schemas from these
// rows. To add an operation, add a row and its handler to a file in ops/table/.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "ops/executor/observed.h"
#include "ops/input/arguments.h"
#include "ops/input/parameter.h"
#include "ops/ordering/footprint.h"
#include "protocol/event.h"
#include "protocol/writes/task_attempt.h"

namespace waggle {
struct QueryResult;
namespace presence {
struct Response;
}
}  // namespace waggle

namespace waggle::cli {

class ClientExecutor;
struct Operation;

// Changes the state of an AgentExecutor itself.
enum class SessionControl : std::uint8_t { kWatch, kUnwatch, kLeave, kStopWaiting };

// A validated call of an operation.
struct Request {
  const Operation* operation = nullptr;
  Arguments arguments{};  // includes defaults
  AgentId agent{};        // the agent that runs it; empty for a client

  // Set by Operation::build:
  std::optional<Command> command{};
  std::optional<SessionControl> control{};
  std::string not_found{};  // a client reports this error if the write changes nothing

  // From Operation::on_failure. They run if the call fails before it reaches a core.
  std::vector<Command> on_failure{};
  // Set if such a call is invalid. An executor then runs only `on_failure`, and fails with this.
  std::optional<Error> refusal{};

  // From the argument "attempt", which every operation takes. Without it, the executor's applies.
  std::optional<TaskAttempt> attempt{};
  CallerId caller{};          // of a direct call; a command names its own
  bool from_handler = false;  // see HandlerCalls::kMarked
  // Set by an agent for a direct call, which stops as soon as it can once this is true.
  std::shared_ptr<std::atomic<bool>> cancelled{};
  // Set by an agent for a direct edit of a tree: the revision at which it received the node.
  std::optional<Revision> received_at{};
  std::vector<Revision> own_commits{};  // for a deletion: the agent's direct commits since, sorted
  std::optional<Revision> page{};       // for "changes"; see RequestClient::delta()
  // For output that needs the stored bytes of values, or no tree. A direct "get", "list", "changes"
  // or "diff" passes its records here as they arrive, and leaves the lists of its reply empty.
  // "diff" passes a key's two sides at a time. Returning false ends a "list" or a paged "changes".
  // An agent's "list" passes the records of its replica here too.
  std::function<bool(std::span<const Change>)> take_records{};
  // "changes" then passes each page on at once, so a key that changes meanwhile comes again.
  bool takes_pages = false;

  [[nodiscard]] bool is_cancelled() const { return cancelled && *cancelled; }
};

struct Reply {
  Json body;
  Code code = Code::kCommitted;
  std::string message{};   // explains a failure
  bool last = true;        // false for progress events such as "queued"
  ObservedPtr observed{};  // null if it read and wrote no key that matters to the caller

  [[nodiscard]] bool ok() const { return exit_code(code) == 0; }
};

// Receives any progress replies, then exactly one with `last` set.
using ReplyHandler = std::function<void(const Reply&)>;

enum class Effect : std::uint8_t { kRead, kWrite, kAdmin };

// How a long result continues, for front ends that must page it.
enum class Paging : std::uint8_t { kNone, kKeys, kChanges };

struct Operation {
  std::string_view name;       // in JSON: "delete"
  std::string_view command{};  // on the command line: "state rm"; empty if it has none
  std::string_view summary;
  Effect effect = Effect::kRead;
  bool needs_agent = false;  // a ClientExecutor cannot run it
  bool streams = false;      // events follow its reply
  std::vector<Parameter> parameters{};
  std::string_view example = "{}";  // JSON arguments
  std::string_view cli_example{};   // the words after the command
  std::string_view cli_help{};      // printed below the options

  // A row has one handler or both. `build` checks combinations of arguments and usually makes a
  // Command, which either executor can run. `call` talks to the coordinator directly. If both
  // apply, an agent runs the Command and a client runs `call`.
  Status (*build)(Request&) = nullptr;
  Result<Reply> (*call)(ClientExecutor&, const Request&) = nullptr;
  // Makes the command that records the failure of a call, if later calls depend on that. The
  // arguments may be invalid.
  std::optional<Command> (*on_failure)(const Json& arguments) = nullptr;

  // What a call touches, which decides the calls that it waits for. One of table/touches.h; a row
  // with `build` has touches::command by default.
  Footprint (*touches)(const Request&) = nullptr;

  // Front ends ask these fields, and never compare a row's name.
  std::string_view event{};         // answers an offer or a wait in JSON lines
  std::string_view generated_id{};  // the parameter that gets a random id if it is left out
  std::string_view size_limit{};    // the parameter that bounds the size of its result
  // The CRDT types that it fits, its default first; empty if it leaves no choice.
  std::span<const ValueType> types{};
  Paging paging = Paging::kNone;
  bool waits = false;           // for something to happen, even if no argument asks for that
  bool runs_round = false;      // it lasts until the members have answered
  bool ends_session = false;    // so it is no read, although it changes no key
  bool erases_history = false;  // repeating it would also erase what was written since
  bool compares_value = false;  // its "value" is a number, unless its "kind" is "bytes"
  bool lists_agents = false;
  bool reads_replica = false;       // an agent answers it from its replica, and a client by a query
  bool limit_needs_origin = false;  // `size_limit` is refused without a point to measure from
  bool shows_messages = false;      // its reply tells of the unread messages
  bool shows_awaited_votes = false;
  bool names_claim = false;      // by its pattern, its path or its task's id
  bool only_commits = false;     // a direct call that has no effect but its writes
  bool paged_by_offset = false;  // for front ends that must page its lists
  bool returns_node = false;     // instead of a list of a tree's nodes
  bool switches_events = false;  // turns change events on or off, and does nothing else
  bool subscribes = false;
  // Adds what the caller of a write learns beyond its outcome.
  void (*add_outcome)(Json& reply, const Arguments&, const Outcome&) = nullptr;
  // Makes the reply of an AwaitCommand.
  Reply (*await_reply)(Json body, const Arguments&, const QueryResult&) = nullptr;
  // Makes the reply of a PresenceCommand.
  Result<Json> (*presence_reply)(const Arguments&, const presence::Response&) = nullptr;

  [[nodiscard]] bool only_reads() const { return effect == Effect::kRead && !ends_session; }
};

[[nodiscard]] const std::vector<Operation>& operations();
// Returns null for an unknown name.
[[nodiscard]] const Operation* find_operation(std::string_view name);
// The JSON Schema of an operation's arguments.
[[nodiscard]] Json arguments_schema(const Operation& operation);

// A front end that cannot convert the arguments of a call with `on_failure` still passes the call
// on, with the text of its error in this argument.
inline constexpr std::string_view kConversionError = "conversion_error";

// Validates the arguments, adds defaults and runs `build`. Fails with kRejected, but see
// Request::refusal.
[[nodiscard]] Result<Request> make_request(const Operation& operation, Json arguments,
                                           const AgentId& agent = {});
// The same for {"op":NAME, ...arguments}.
[[nodiscard]] Result<Request> make_request(Json call, const AgentId& agent = {});

}  // namespace waggle::cli
