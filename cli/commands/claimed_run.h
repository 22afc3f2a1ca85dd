#pragma once

// A claim that a command is run under: `waggle claim run`, `waggle task run`. While the command
// runs the claim is renewed; when it is lost, the command is ended (TERM, 5 s later KILL), and with
// it what it started. A watchdog stops the command if this process is killed or suspended.

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <sys/types.h>

#include "base/status.h"
#include "cli/config/config.h"
#include "cli/process/signals.h"
#include "client/request_client.h"
#include "ops/child.h"
#include "protocol/calls/claim_end.h"
#include "protocol/messages/claims.h"

namespace waggle::cli {

struct CommandLine;
class ProcessTree;

// What a holder calls itself: as it was given, or this host and process. Errors: kRejected.
[[nodiscard]] Result<std::string> label_of(const std::string& given);

// Who is interrupted in line leaves it: the client says goodbye. What was granted meanwhile, its
// answer perhaps still on the way, is given back.
class LeavesLine {
 public:
  // Borrows both; the signals from before there was any thread, as they want it.
  LeavesLine(RequestClient& client, Signals& signals);
  LeavesLine(const LeavesLine&) = delete;
  LeavesLine& operator=(const LeavesLine&) = delete;
  // That interrupted; 0: none did.
  [[nodiscard]] int signal() const { return signal_; }
  [[nodiscard]] int exit_code() const;
  [[nodiscard]] Signals& signals() { return signals_; }
  // Asks about a claim, and waits in line as long as the request says; the place is said on
  // standard error. Interrupted: signal() says so, and of a take nothing is held.
  [[nodiscard]] Result<ClaimResult> ask(const ClaimRequest& request, std::int64_t timeout_millis,
                                        bool json, bool quiet = false);
  // The exit code of an answer that was printed, or could not be: a claim that nobody heard of is
  // given back.
  [[nodiscard]] int told(const ClaimRequest& request, const ClaimResult& result, bool printed);

 private:
  void give_back(ClaimRequest request, const Result<ClaimResult>& result);

  RequestClient& client_;
  Signals& signals_;
  int signal_ = 0;
};

class ClaimedRun {
 public:
  // Borrows all but the request.
  ClaimedRun(RequestClient& client, const Config& config, Signals& signals, ClaimRequest request,
             bool json);
  ~ClaimedRun() { client_.stop_when({}); }

  // Interrupted: signal() says so, and nothing is held. May be called again for the next claim.
  // With `quiet`, the position in the queue is not printed.
  [[nodiscard]] Result<ClaimResult> take(std::int64_t wait_millis, bool quiet = false);
  // Runs it and gives its exit code, 128 and more by a signal; 126 and 127 where it could not be
  // started, which was said. A signal is passed on to it; a second one that asks it to end kills
  // it. REQUIRES: take() was granted.
  [[nodiscard]] int run(const std::vector<std::string>& command, Environment environment,
                        ChildFiles files = {});
  // Stops the next command at this time, unless the function of ended_by() lets it continue.
  void set_deadline(std::chrono::steady_clock::time_point deadline) { deadline_ = deadline; }
  // The first SIGTERM is passed on only after this time.
  void set_grace(std::chrono::milliseconds grace) { grace_ = grace; }
  // Until the next take(), the client's requests end soon after a signal and its grace time.
  void limit_requests();
  // Whether a signal explains why the command has just failed. Waits briefly for one.
  [[nodiscard]] bool interrupted(int code);
  // Returns early if a signal arrives.
  void pause(std::chrono::milliseconds time);
  // Asked when a renewal is refused: whether the claim ended as it should, by the command itself.
  // Asked again at every renewal interval; the command is stopped once the answer is false.
  void ended_by(std::function<bool()> command) { ended_by_command_ = std::move(command); }
  // While the command ran, so that it was ended.
  [[nodiscard]] bool lost() const { return lost_; }
  [[nodiscard]] ClaimEndCause cause() const { return cause_; }
  [[nodiscard]] int signal() const;
  [[nodiscard]] int signalled() const;
  // Whether the last command could be started.
  [[nodiscard]] bool started() const { return started_; }
  // `finished`: the work is done. Else how far it came waits for the next holder.
  // Returns false if the coordinator did not answer.
  bool release(bool finished);
  // After a loss: tells the coordinator that the command has stopped, which frees a task's place in
  // its group.
  void confirm_stop();
  // Calls `attempt` until it returns true or a signal arrives. Gives up when the claim has expired
  // and `wait_millis` have passed.
  void retry(std::int64_t wait_millis, const std::function<bool()>& attempt);
  [[nodiscard]] FenceToken token() const { return request_.token; }

 private:
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] std::chrono::milliseconds ttl() const;
  [[nodiscard]] int attend();
  [[nodiscard]] int code_of(int result);
  [[nodiscard]] int next_signal();
  void pass_on(int signal);
  [[nodiscard]] bool others_live(ProcessTree& processes);
  void renew();
  void lose(const std::string& why, ClaimEndCause cause = ClaimEndCause::kLost);
  [[nodiscard]] ClaimRequest request_to(ClaimVerb verb) const;
  [[nodiscard]] Clock::time_point watchdog_deadline() const;
  void kill_after(std::chrono::milliseconds time);

  RequestClient& client_;
  const Config& config_;
  ClaimRequest request_;
  bool json_;
  std::string wanted_;          // the pattern that is asked for
  const FenceToken enclosing_;  // of the claim under which this process runs
  LeavesLine line_;
  Clock::time_point lasts_until_;
  Clock::time_point deadline_ = Clock::time_point::max();
  Clock::time_point kill_at_ = Clock::time_point::max();
  std::chrono::milliseconds grace_{0};
  std::optional<Clock::time_point> draining_since_;
  std::string checkpoint_;       // how far the last holder came
  bool rest_signalled_ = false;  // what an interrupted command has left in other process groups
  pid_t child_ = -1;
  int ended_fd_ = -1;
  int signal_ = 0;
  int passed_ = 0;  // the last one, whatever it meant
  bool started_ = false;
  bool own_group_ = false;
  bool renewed_ = true;
  bool lost_ = false;
  ClaimEndCause cause_ = ClaimEndCause::kLost;
  bool over_ = false;  // the command ended it
  std::function<bool()> ended_by_command_;
};
// `waggle task run`: claims the tasks that `request` selects, runs a command for each and reports
// the outcome. Returns the program's exit code.
int run_task_worker(const CommandLine& line, const Config& config, ClaimRequest request);

}  // namespace waggle::cli
