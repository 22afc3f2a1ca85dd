#pragma once

// Runs operations directly against the coordinator, without downloading the swarm. Calls block.
// Not thread-safe.

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "client/request_client.h"
#include "ops/operation.h"
#include "protocol/calls/ephemeral.h"
#include "protocol/calls/waits.h"
#include "protocol/calls/writes.h"

namespace waggle {
struct ClaimCommand;
}  // namespace waggle

namespace waggle::cli {

struct ClientOptions {
  std::string coordinator;
  std::string swarm;
  std::int64_t timeout_millis = 5'000;
  // Paths of key files; all optional.
  std::string key{};
  std::string coordinator_key{};
  std::vector<std::string> group_keys{};
  // One request runs right after connecting, so its cursor needs no refresh.
  bool one_shot = false;
  // If set, connect_client() uses this instead of `coordinator` and the keys.
  std::function<Result<std::unique_ptr<LocalPort>>(const SwarmId&)> open_port{};
  AgentId acts_for{};  // the agent whose direct calls these are
  TransferOptions transfers{};
};

[[nodiscard]] Result<std::unique_ptr<RequestClient>> connect_client(const ClientOptions& options);
// Converts a request whose command is a ClaimCommand to its wire form.
[[nodiscard]] ClaimRequest to_claim_request(const Request& request);

// True if the write fits several types of key, and the caller has named none.
[[nodiscard]] bool can_adopt_type(const Request& request);
// Switches its entry to the type of that live record. False if it does not fit.
bool adopt_type(const Request& request, const Record& stored, Entry& entry);

// Chooses the fencing token for a write whose request names none.
using FenceSource = std::function<Result<FenceToken>(const std::vector<Entry>&)>;

class ClientExecutor {
 public:
  // Borrows the client.
  ClientExecutor(RequestClient& client, ClientOptions options)
      : client_(client), options_(std::move(options)) {}

  // Runs {"op":NAME, ...arguments}. An invalid call gets an "error" reply.
  void run(Json call, const ReplyHandler& on_reply);
  // A refused write or claim is a Reply with a failure code. An error means there is no result.
  [[nodiscard]] Result<Reply> execute(const Request& request, FenceSource fences = {});

  // For Operation::call handlers.
  [[nodiscard]] RequestClient& client() { return client_; }
  [[nodiscard]] const ClientOptions& options() const { return options_; }
  [[nodiscard]] Result<QueryResult> query(Ask ask);
  [[nodiscard]] Result<Reply> run_command(const Request& request);
  // Commits the entries and replies with `subject` followed by the outcome.
  [[nodiscard]] Result<Reply> commit(std::vector<Entry> entries, Json subject = {});
  // Commits each entry by itself, in few round trips; see RequestClient::write_each().
  [[nodiscard]] Status commit_each(std::span<const Entry> entries,
                                   const std::function<void(const Entry&, const Reply&)>& take);
  // What the current request has read and written; execute() adds it to the reply.
  [[nodiscard]] Observed& observed() { return observed_; }

 private:
  Result<Reply> send(const Request& request, const WriteCommand& command);
  Result<Reply> send(const Request& request, const UpdateCommand& command);
  Result<Reply> send(const Request& request, const EphemeralCommand& command);
  Result<Reply> send(const Request& request, const ClaimCommand& command);
  Result<Reply> send(const Request& request, const AwaitCommand& command);

  RequestClient& client_;
  ClientOptions options_;
  FenceSource fences_;  // of the current request
  Observed observed_;
};

}  // namespace waggle::cli
