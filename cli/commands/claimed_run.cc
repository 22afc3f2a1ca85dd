#include "cli/commands/claimed_run.h"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <functional>
#include <utility>

#include <fmt/format.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/json/json_document.h"
#include "base/limits.h"
#include "cli/process/output.h"
#include "cli/process/process_tree.h"
#include "cli/process/watchdog.h"
#include "features/claims/claim_record.h"
#include "features/claims/limits.h"
#include "ops/workers/worker_times.h"
#include "protocol/messages/session.h"
#include "runtime/io/random.h"

namespace waggle::cli {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kWatchdogDelay{500};  // lets a running worker act first
// The coordinator can announce a revoked claim only to a session that it has heard from lately.
constexpr milliseconds kRenewalIntervalMax{2'000};
constexpr milliseconds kRevocationPoll{100};
constexpr int kRetryPauseMillis = 200;
constexpr std::int64_t kGiveBackMillis = 2'000;
// Linux refuses to start a program with an environment entry above 128 KiB.
constexpr std::size_t kVariableBytesMax = (std::size_t{128} << 10) - sizeof "WAGGLE_CHECKPOINT=";
// As shells have it.
constexpr int kNotExecutable = 126;
constexpr int kNoCommand = 127;

// Reaps every child that has exited, including orphans of earlier commands. Returns the wait status
// of `wanted` if it was among them.
std::optional<int> reap_children(pid_t wanted = -1) {
  std::optional<int> found;
  int result = 0;
  for (pid_t child = 0; (child = waitpid(-1, &result, WNOHANG)) > 0;)
    if (child == wanted) found = result;
  return found;
}

// The place in line, on standard error, where the data is not.
std::function<void(const ClaimResult&)> say_place(bool json) {
  return [json](const ClaimResult& waits) {
    if (!json && waits.place == 0) return say("waiting: " + waits.text);
    if (!json) return say(fmt::format("position {} in the queue: {}", waits.place, waits.text));
    Json line;
    line.set("event", "claim_waits").set("pattern", waits.pattern);
    line.set("place", static_cast<std::uint64_t>(waits.place)).set("text", waits.text);
    (void)fputs((line.dump() + "\n").c_str(), stderr);
  };
}

}  // namespace

Result<std::string> label_of(const std::string& given) {
  if (given.size() > limits::kIdBytes || !is_utf8(given))
    return failed(Code::kRejected,
                  fmt::format("--as: expected at most {} bytes of UTF-8", limits::kIdBytes));
  if (!given.empty()) return given;
  char host[HOST_NAME_MAX + 1] = {};
  if (gethostname(host, HOST_NAME_MAX) != 0 || host[0] == '\0')
    return fmt::format("pid {}", getpid());
  return fmt::format("{}:{}", std::string_view(host).substr(0, limits::kIdBytes - 12), getpid());
}

// ---- the line ----------------------------------------------------------------------------------

LeavesLine::LeavesLine(RequestClient& client, Signals& signals)
    : client_(client), signals_(signals) {}

Result<ClaimResult> LeavesLine::ask(const ClaimRequest& request, std::int64_t timeout_millis,
                                    bool json, bool quiet) {
  client_.stop_when(
      [this] {
        reap_children();
        if (const int signal = signals_.take(); signal != 0) signal_ = signal;
        return signal_ != 0;
      },
      signals_.fd());
  Result<ClaimResult> result =
      client_.claim(request, timeout_millis, quiet ? nullptr : say_place(json));
  client_.stop_when({});
  if (signal_ != 0 && request.verb == ClaimVerb::kTake) give_back(request, result);
  return result;
}

int LeavesLine::told(const ClaimRequest& request, const ClaimResult& result, bool printed) {
  if (printed) return waggle::exit_code(result.code);
  if (request.verb == ClaimVerb::kTake) give_back(request, result);
  return kExitFailure;
}

int LeavesLine::exit_code() const {
  return kSignalled + signal_;
}

void LeavesLine::give_back(ClaimRequest request, const Result<ClaimResult>& result) {
  // Without a result, the client has withdrawn the request.
  if (!result || result->code != Code::kCommitted) return;
  request.wait_millis = 0;
  request.verb = ClaimVerb::kRelease;
  request.request = RequestId();
  request.checkpoint = result->checkpoint;
  request.pattern = result->pattern;
  request.token = result->token;
  request.ttl_millis = 0;
  if (const auto released = client_.claim(request, kGiveBackMillis); !released)
    say(fmt::format("cannot release the claim, so it stays until it expires: {}",
                    released.error().text));
}

// ---- a run -------------------------------------------------------------------------------------

ClaimedRun::ClaimedRun(RequestClient& client, const Config& config, Signals& signals,
                       ClaimRequest request, bool json)
    : client_(client),
      config_(config),
      request_(std::move(request)),
      json_(json),
      wanted_(request_.pattern),
      enclosing_(request_.token),
      line_(client, signals) {}

milliseconds ClaimedRun::ttl() const {
  return milliseconds(request_.ttl_millis);
}

int ClaimedRun::signal() const {
  if (signal_ != 0) return signal_;
  return draining_since_ ? SIGTERM : line_.signal();
}

int ClaimedRun::signalled() const {
  return kSignalled + signal();
}

Result<ClaimResult> ClaimedRun::take(std::int64_t wait_millis, bool quiet) {
  const auto asked = Clock::now();
  request_.pattern = wanted_;
  request_.request = RequestId(random_seed());
  request_.token = enclosing_;
  request_.wait_millis = wait_millis;
  lost_ = false;
  over_ = false;
  Result<ClaimResult> taken = line_.ask(request_, config_.timeout_millis, json_, quiet);
  if (line_.signal() != 0 || !taken || taken->code != Code::kCommitted) return taken;
  request_.token = taken->token;
  request_.pattern = taken->pattern;
  checkpoint_ = taken->checkpoint ? taken->checkpoint->bytes : std::string();
  // Of a wait the time at which it was granted is not known: the first renewal tells.
  lasts_until_ = (wait_millis > 0 ? Clock::now() : asked) + ttl();
  // On a slow link, much of that time may have passed.
  if (const auto now = Clock::now(); lasts_until_ - now < ttl() / 2) {
    Result<ClaimResult> renewed =
        client_.claim(request_to(ClaimVerb::kRenew), config_.timeout_millis);
    if (renewed && renewed->reason == Reason::kStaleToken) return renewed;
    if (renewed && renewed->code == Code::kCommitted) lasts_until_ = now + ttl();
  }
  return taken;
}

int ClaimedRun::run(const std::vector<std::string>& command, Environment environment,
                    ChildFiles files) {
  environment.emplace_back("WAGGLE_FENCE_TOKEN", std::to_string(request_.token.value()));
  environment.emplace_back("WAGGLE_CLAIM", request_.pattern);
  // Empty where there is none, whatever a command around this one has in its environment.
  const bool fits = checkpoint_.size() <= kVariableBytesMax && !checkpoint_.contains('\0');
  environment.emplace_back("WAGGLE_CHECKPOINT", fits ? checkpoint_ : std::string());
  if (!fits) say("the checkpoint does not fit in WAGGLE_CHECKPOINT; read $WAGGLE_CHECKPOINT_FILE");
  const int checkpoint_file = memory_file(checkpoint_);
  environment.emplace_back("WAGGLE_CHECKPOINT_FILE",
                           fmt::format("/proc/{}/fd/{}", getpid(), checkpoint_file));
  std::ranges::move(environment_of(config_), std::back_inserter(environment));
  (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
  // At a terminal the command stays in its foreground group, so that it may read from it.
  own_group_ = files.own_group = files.input >= 0 || isatty(STDIN_FILENO) != 1;
  child_ = checkpoint_file < 0 ? -1 : start_child(command, environment, files);
  started_ = child_ >= 0;
  if (!started_) {
    const int error = errno;
    if (checkpoint_file >= 0) close(checkpoint_file);
    (void)fail(
        {Code::kRejected, fmt::format("'{}' could not be started: {}",
                                      printable(command.front(), 128), std::strerror(error))},
        json_);
    return error == ENOENT ? kNoCommand : kNotExecutable;
  }
  ended_fd_ = static_cast<int>(syscall(SYS_pidfd_open, child_, 0));
  passed_ = 0;
  const int code = attend();
  close(checkpoint_file);
  if (ended_fd_ >= 0) close(std::exchange(ended_fd_, -1));
  return code;
}

// Until the command ended: its exit code. One that was told to end is waited for with all that it
// started: nothing of it works on beside the next holder.
int ClaimedRun::attend() {
  const milliseconds interval = std::min(ttl() / 3, kRenewalIntervalMax);
  auto renew_at = Clock::now() + interval;
  kill_at_ = Clock::time_point::max();
  const Signals& signals = line_.signals();
  std::optional<int> code;
  ProcessTree processes(child_, own_group_);
  const Watchdog watchdog(processes, watchdog_deadline());
  while (true) {
    const auto look_at = Clock::now() + (code ? milliseconds(20) : kRevocationPoll);
    const auto until =
        std::min({lost_ ? kill_at_ : std::min(renew_at, deadline_), kill_at_, look_at});
    const auto left = std::chrono::duration_cast<milliseconds>(until - Clock::now());
    pollfd wait[] = {{signals.fd(), POLLIN, 0}, {ended_fd_, POLLIN, 0}};
    (void)poll(wait, ended_fd_ >= 0 && !code ? 2 : 1,
               static_cast<int>(std::max<std::int64_t>(left.count(), 0)));
    if (const std::optional<int> result = reap_children(child_)) code = code_of(*result);
    if (!lost_ && watchdog.fired())
      lose("it expired while this process was suspended or waited for a slow link");
    const bool was_draining = draining_since_.has_value();
    if (const int signal = next_signal(); signal != 0) pass_on(signal);
    if (draining_since_ && !was_draining) renew_at = Clock::now();  // tells the coordinator
    if (code && !others_live(processes)) return *code;
    if (lost_ && cause_ == ClaimEndCause::kCancelled && Clock::now() >= renew_at) {
      // It is refused, but keeps the task's place in its group.
      (void)client_.claim(request_to(ClaimVerb::kRenew), kRetryPauseMillis);
      renew_at = Clock::now() + interval;
    }
    const auto revoked = lost_ || over_ ? std::nullopt : client_.claim_ended(request_.token);
    if (revoked || (!lost_ && Clock::now() >= std::min(renew_at, deadline_))) {
      if (revoked) {
        lose(*revoked, claim_end_cause(*revoked));
      } else {
        renew();
      }
      watchdog.set_deadline(watchdog_deadline());
      renew_at = Clock::now() + (renewed_ || over_ ? interval : milliseconds(200));
      if (lost_) {
        processes.signal(SIGTERM);
        kill_after(kStopGrace);
      }
    }
    if (Clock::now() >= kill_at_) {
      processes.signal(SIGKILL);
      kill_at_ = Clock::now() + kRevocationPoll;  // one of them may have been forking
    }
  }
}

// The signal to act on now, or 0. A grace time delays the first SIGTERM.
int ClaimedRun::next_signal() {
  Signals& signals = line_.signals();
  const int taken = signals.take();
  if (taken == 0 ||
      (taken == SIGTERM && draining_since_ ? signals.repeated() : signals.duplicate()))
    return signal_ == 0 && draining_since_ && Clock::now() >= *draining_since_ + grace_ ? SIGTERM
                                                                                        : 0;
  if (taken != SIGTERM || grace_.count() == 0 || signal() != 0) return taken;
  draining_since_ = Clock::now();
  if (!json_) say("stopping after the current task");
  return 0;
}

void ClaimedRun::pass_on(int signal) {
  passed_ = signal;
  if (!own_group_ && line_.signals().from_terminal()) return;  // the command got it too
  // The command may pass it on to other process groups, which must not get it twice.
  (void)kill(own_group_ ? -child_ : child_, signal);
  if (signal == SIGHUP) return;  // it need not mean that the command should end
  if (draining_since_) kill_after(kStopGrace);
  if (std::exchange(signal_, signal) != 0) kill_after({});
}

void ClaimedRun::pause(milliseconds time) {
  pollfd interrupt{line_.signals().fd(), POLLIN, 0};
  (void)poll(&interrupt, 1, static_cast<int>(time.count()));
  if (const int signal = next_signal(); signal != 0) signal_ = signal;
}

void ClaimedRun::limit_requests() {
  client_.stop_when([this, limit = Clock::time_point::max()]() mutable {
    pause({});
    if (signal_ != 0) limit = std::min(limit, Clock::now() + limits::kLastAnswer);
    return Clock::now() >= limit;
  });
}

bool ClaimedRun::interrupted(int code) {
  const bool terminated = code == kSignalled + SIGTERM || code == kSignalled + SIGINT;
  if (signal() == 0) pause(terminated ? limits::kAfterInterrupt : limits::kBeforeInterrupt);
  return signal_ != 0 ||
         (draining_since_ &&
          (terminated || Clock::now() < *draining_since_ + limits::kAfterInterrupt));
}

int ClaimedRun::code_of(int result) {
  const int code = exit_code_in(result);
  if (passed_ != 0 && code == kSignalled + passed_) signal_ = passed_;
  return code;
}

// Children of the command that it left behind, now ours (PR_SET_CHILD_SUBREAPER).
bool ClaimedRun::others_live(ProcessTree& processes) {
  if (!lost_ && (!own_group_ || signal_ == 0)) return false;
  pid_t ended = 0;
  while ((ended = waitpid(-child_, nullptr, WNOHANG)) > 0) {
  }
  if (ended == 0) return true;
  kill_after(kStopGrace);  // a daemon that ignores the signal must not hold this process up
  return processes.signal(lost_ || std::exchange(rest_signalled_, true) ? 0 : SIGTERM);
}

ClaimedRun::Clock::time_point ClaimedRun::watchdog_deadline() const {
  if (lost_) return Clock::now() + kStopGrace + kWatchdogDelay;
  return over_ ? Clock::time_point::max() : lasts_until_ + kWatchdogDelay;
}

ClaimRequest ClaimedRun::request_to(ClaimVerb verb) const {
  ClaimRequest request = request_;
  request.request = RequestId();
  request.verb = verb;
  request.checkpoint.reset();
  request.draining = draining_since_.has_value();
  if (verb == ClaimVerb::kRelease) request.ttl_millis = 0;
  return request;
}

void ClaimedRun::lose(const std::string& why, ClaimEndCause cause) {
  lost_ = true;
  cause_ = cause;
  say("the claim is lost, stopping the command: " + why);
}

void ClaimedRun::renew() {
  if (Clock::now() >= deadline_) {
    deadline_ = Clock::time_point::max();
    over_ = ended_by_command_();
    if (!over_) lose("the task's deadline has passed", ClaimEndCause::kDeadline);
    return;
  }
  if (over_) {
    if (!ended_by_command_()) lose("another worker may have taken over");
    return;
  }
  const auto asked = Clock::now();
  const auto left = std::chrono::duration_cast<milliseconds>(lasts_until_ - asked).count();
  const auto result =
      client_.claim(request_to(ClaimVerb::kRenew), std::clamp<std::int64_t>(left, 1, 2'000));
  renewed_ = result && result->code == Code::kCommitted;
  if (renewed_) lasts_until_ = asked + ttl();
  const Error said = result ? Error{result->code, result->text} : result.error();
  if (said.code == Code::kDenied) {
    // An expired claim is recorded like a failure that the command reported.
    over_ = result && asked < lasts_until_ && ended_by_command_ && ended_by_command_();
    if (!over_) lose(said.text, claim_end_cause(said.text));
  } else if (!renewed_ && Clock::now() >= lasts_until_) {
    lose("it could not be renewed before it expired: " + said.text);
  }
}

void ClaimedRun::retry(std::int64_t wait_millis, const std::function<bool()>& attempt) {
  const milliseconds patience(std::min(wait_millis, limits::kClaimMillisMax));
  const auto deadline = std::max(lasts_until_, Clock::now() + patience);
  while (!attempt() && signal_ == 0 && Clock::now() < deadline) {
    pause(milliseconds(kRetryPauseMillis));
    if (signal_ != 0) return;
  }
}

void ClaimedRun::confirm_stop() {
  // Any other claim may still be held, and a release would keep its attempt from counting.
  if (cause_ == ClaimEndCause::kCancelled)
    (void)client_.claim(request_to(ClaimVerb::kRelease), kGiveBackMillis);
}

bool ClaimedRun::release(bool finished) {
  ClaimRequest request = request_to(ClaimVerb::kRelease);
  if (!finished) {
    const Key key = claim_key(request.pattern);
    const auto read = client_.query(GetQuery{{key}, {}}, config_.timeout_millis);
    if (read && !read->changes.empty())
      request.checkpoint = checkpoint_of(read->changes.front().record.get());
  }
  const auto result = client_.claim(request, config_.timeout_millis);
  if (!result)
    say(fmt::format("cannot release the claim, so it stays until it expires: {}",
                    result.error().text));
  return result.has_value();
}

void ClaimedRun::kill_after(milliseconds time) {
  kill_at_ = std::min(kill_at_, Clock::now() + time);
}

}  // namespace waggle::cli
