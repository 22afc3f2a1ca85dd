#pragma once

// A whole agent: store, core, sockets, on a loop that many agents of a process may share. The
// program `waggle agent run`, `waggle tail` and the public SwarmAgent are faces of it.

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "agent/options.h"
#include "base/ids.h"
#include "base/status.h"
#include "client/value_stream.h"
#include "protocol/writes/task_attempt.h"
#include "runtime/agent/local_transport.h"
#include "runtime/agent/state_responder.h"
#include "runtime/io/host.h"

namespace waggle {

class Agent;

// One ZeroMQ context and one thread for any number of agents.
class AgentLoop {
 public:
  AgentLoop();
  ~AgentLoop();  // REQUIRES: no AgentRuntime uses it any more
  AgentLoop(const AgentLoop&) = delete;
  AgentLoop& operator=(const AgentLoop&) = delete;

  // True on the loop's own thread, where a blocking call would wait for itself.
  [[nodiscard]] bool on_loop_thread() const;

  struct Parts;
  [[nodiscard]] Parts& parts() { return *parts_; }

 private:
  std::shared_ptr<Parts> parts_;  // shared with the thread, which may end last
};

struct AgentRuntimeOptions {
  std::string coordinator;  // see coordinator_or_default()
  // Files of this agent's secret key and of the coordinator's public key (runtime/io/keys/keys.h);
  // both or none.
  std::string key;
  std::string coordinator_key;
  // Files of group keys (runtime/io/keys/group_keys.h): what they are for is sealed before it gets
  // here, and opened on its way out.
  std::vector<std::string> group_keys;
  bool sign = true;                     // with a key: registers that it writes
  std::optional<Millis> claim_timeout;  // see ClaimCommand::timeout
  bool explain = false;  // say why a connection does not come about; with keys always
  SwarmId swarm;
  AgentId agent;
  Role role = Role::kMember;
  std::string data;       // outbox and replica on disk; empty: in memory
  std::string store_key;  // a secret key file, for the files of `data`; empty: not encrypted
  bool start_from_head = false;
  bool changes_only = false;  // see AgentOptions
  StateHandler on_state_request = {};
  std::optional<PartialReplicaOptions> partial = {};  // empty: holds the whole swarm
  std::optional<IntervalOptions> interval = {};       // empty: syncs continuously
  bool accept_new_store = false;                      // see AgentOptions
  bool assigned_name = false;                         // see SessionOptions
  bool keeps_change_backlog = false;                  // see AgentOptions
  // Each StateChanged goes straight to the application, so its keys count as received.
  bool hands_over_changes = false;
  // Without on_state_request: deliver each StateRequested, and wait for its StateReplyCommand.
  bool delivers_state_requests = false;
  // If set, the agent uses such ports instead of sockets and keys. It must be a partial replica.
  PortOpener open_port = {};
  std::map<std::string, FenceToken> lost_claims = {};  // see AgentOptions
  bool remote_application = false;                     // see AgentOptions
  bool explicit_tokens = false;                        // see AgentOptions
  Resumption resumes = {};                             // see AgentOptions
  Incarnation process = {};                            // see AgentOptions
  Incarnation run = {};                                // see SessionOptions
  TaskAttempt attempt = {};  // for the calls of an AgentExecutor that name none
};

class AgentRuntime {
 public:
  // Runs inside open(), before the first delivery, and must not post or inspect. `recovered_writes`
  // is the number of WriteSettled deliveries to expect for the writes of earlier processes.
  using BeforeStart = std::function<void(AgentRuntime& runtime, std::size_t recovered_writes)>;

  // Deliveries come on the loop's thread, in revision order, and must not block. Errors: of
  // parse_dial(), of check_agent_id(), of open_rocksdb(). Never because no coordinator answers.
  [[nodiscard]] static Result<std::unique_ptr<AgentRuntime>> open(
      const AgentRuntimeOptions& options, std::shared_ptr<AgentLoop> loop, DeliverFn deliver,
      const BeforeStart& before_start = {});
  // Leaves the loop at once; what is in the outbox stays there. Within the loop's thread it leaves
  // a little later: what was posted before gets into the outbox still. Use LeaveCommand before it
  // to free the id at the coordinator.
  ~AgentRuntime();

  AgentRuntime(const AgentRuntime&) = delete;
  AgentRuntime& operator=(const AgentRuntime&) = delete;

  // Thread-safe. False: too many commands or bytes wait. `captured_bytes` is the size of what the
  // command holds in a function or behind a pointer. A put of more than 1 MiB first goes through
  // store_value(), unless the caller is the loop's thread or a server.
  [[nodiscard]] bool post(Command command, std::size_t captured_bytes = 0);
  // As those of RequestClient. With a data directory, a large value is only queued there, which
  // also works offline. They block, and must not be called on the loop's thread. Thread-safe.
  [[nodiscard]] Result<Register> store_value(const Key& key, ValueSource source,
                                             std::int64_t timeout_millis);
  // If it fails, the read that has returned this version of the key does not count as received.
  [[nodiscard]] Result<ContentType> read_value(const Key& key, Revision version, const Stub& stub,
                                               const ValueSink& sink, std::int64_t timeout_millis,
                                               ByteRange range = {});
  // Starts no further call of the state-request handler, and waits for the running ones until
  // `deadline`. Unless it was called before, the destructor does it with kHandlerGrace.
  void stop_responding(HandlerPool::Clock::time_point deadline);
  // Ends the agent as a failure of its store would, once all earlier commands are stored. It must
  // not be called on the loop's thread.
  void stop(const Error& why);
  // True if the next start will find the outbox: there is a data directory, and it has not been
  // moved, deleted or replaced. Thread-safe.
  [[nodiscard]] bool keeps_writes() const;
  // Ids for commands, unique in this process. Thread-safe.
  [[nodiscard]] RequestId next_request();
  // Runs on the loop's thread and waits for it; the core may be read there. REQUIRES: not on the
  // loop's thread already.
  void inspect(const std::function<void(const Agent&)>& look);
  // Why the agent stopped by itself (its store failed); kCommitted and no text while it runs.
  [[nodiscard]] Error stopped() const;

 private:
  struct Parts;
  explicit AgentRuntime(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace waggle
