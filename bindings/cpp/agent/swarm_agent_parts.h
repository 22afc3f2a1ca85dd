#pragma once

// The state of a SwarmAgent, and how its methods pass commands to the agent's thread.

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>

#include <waggle/agent.h>

#include "agent/answer_time.h"
#include "bindings/cpp/agent/agent_desk.h"
#include "bindings/cpp/client_pool.h"
#include "bindings/cpp/conversion/convert.h"
#include "bindings/cpp/exit_hook.h"
#include "ops/executor/client_executor.h"
#include "protocol/calls/link.h"
#include "runtime/agent/agent_runtime.h"

namespace waggle {

class ProposalAnswers;
struct ClaimCommand;
struct SyncCommand;
struct WriteCommand;

[[nodiscard]] inline AgentDesk::Deadline deadline_after(std::chrono::milliseconds time) {
  return std::chrono::steady_clock::now() + bounded(time);
}

// The timeout for an answer that needs no network, on a busy machine.
inline constexpr std::chrono::milliseconds kOwnTime = std::chrono::seconds(30);

[[nodiscard]] inline std::chrono::milliseconds longest_answer_time(const Command& command) {
  const AnswerTime time = answer_time(command);
  return bounded(std::chrono::milliseconds(time.wait.count)) +
         std::max(std::chrono::milliseconds(time.grace.count), kOwnTime);
}

// The default caller of a claim.
[[nodiscard]] std::string this_thread_name();

struct SwarmAgent::Parts {
  static constexpr std::chrono::milliseconds kUploadSilence = std::chrono::seconds(10);

  ExitHook exit_hook;
  std::shared_ptr<AgentDesk> desk;
  std::string id;
  cli::ClientOptions direct;          // for what only the coordinator knows
  std::optional<ClientPool> clients;  // with those options
  Role role = Role::kMember;
  bool batches = false;  // in interval mode
  bool has_group_keys = false;
  bool partial = false;
  std::chrono::milliseconds drain_timeout{0};
  Millis claim_timeout;
  std::shared_ptr<ProposalAnswers> answers;  // null without a proposal handler
  std::unique_ptr<AgentRuntime> runtime;     // destroyed first, since it runs the callbacks

  // If the command queue is full, the writes leave with the next scheduled sync.
  void send_waiting_writes() const {
    if (batches) (void)runtime->post(CatchUpCommand{});
  }
  // Delivers what it can until the deadline, and reports the rest.
  void close(AgentDesk::Deadline deadline);
  // Blocks to store the group's streams and large values.
  [[nodiscard]] Result<WriteCommand> prepare_write(const WriteGroup& group);
  // A stop ends the wait like the timeout.
  [[nodiscard]] Expected<WriteResult> commit(const WriteGroup& group,
                                             std::chrono::milliseconds timeout,
                                             const std::stop_token& stop = {});
  // The two ways in which a row of the operation table runs.
  [[nodiscard]] Expected<cli::Reply> call_core(cli::Request& request,
                                               std::chrono::milliseconds timeout);
  [[nodiscard]] Expected<cli::Reply> call_directly(const cli::Request& request,
                                                   std::chrono::milliseconds timeout);
  // Posts a command and waits for its answer.
  [[nodiscard]] Expected<Delivery> ask(Command command, std::chrono::milliseconds time,
                                       std::string_view what, const std::stop_token& stop = {}) {
    if (Expected<void> may = may_block(what); !may) return std::unexpected(std::move(may.error()));
    return desk->ask(std::move(command), deadline_after(time), what, stop);
  }
  // Waits for as long as the agent may take.
  [[nodiscard]] Expected<Delivery> ask(Command command, std::string_view what,
                                       const std::stop_token& stop = {}) {
    const std::chrono::milliseconds time = longest_answer_time(command);
    return ask(std::move(command), time, what, stop);
  }
  // The same for a command that is answered with a `Done`.
  template <typename Done>
  [[nodiscard]] Expected<Done> ask_for(Command command, const auto&... time_and_name) {
    return ask(std::move(command), time_and_name...).transform([](Delivery&& answer) {
      return std::move(get_as<Done>(answer));
    });
  }

  // Creates a request id if none is given. For `captured_bytes`, see AgentRuntime::post().
  [[nodiscard]] Expected<WriteTicket> post_write(Command command, RequestId request = {},
                                                 std::size_t captured_bytes = 0) {
    if (!request) request = runtime->next_request();
    if (Expected<void> room = desk->expect_write(request); !room)
      return std::unexpected(std::move(room.error()));
    if (Expected<void> posted = desk->post(request, std::move(command), captured_bytes); !posted)
      return std::unexpected(std::move(posted.error()));
    return WriteTicket{request.value()};
  }
  // Passes the replica's existing keys to `look`, once it has a state. An agent that restarts with
  // its `data`, or starts from the head, gets no change event for them.
  void show_standing(const std::string& glob, const std::function<void(const StateChange&)>& look);
  [[nodiscard]] Expected<SyncResult> synchronize(SyncCommand command, std::string_view what);
  [[nodiscard]] Expected<HeldClaim> claim(ClaimCommand command, std::string_view pattern,
                                          std::optional<std::string> checkpoint,
                                          std::string_view what, const std::stop_token& stop = {});
  // Like ask(). Inside a callback it does not wait, so the command's error becomes a warning.
  [[nodiscard]] Expected<void> tell(Command command, std::string_view what) {
    if (!InCallback::here()) return without_value(ask(std::move(command), what));
    const RequestId request = runtime->next_request();
    desk->expect(
        request, [&warnings = desk->warnings(), call = std::string(what)](const Delivery& answer) {
          if (const auto* refused = get_if<CommandFailed>(&answer))
            warnings.add(AgentWarnings::Topic::kRefusal, call + " failed: " + refused->error.text);
        });
    return desk->post(request, std::move(command));
  }
};

}  // namespace waggle
