#include "cli/process/on_change.h"

#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstring>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ops/child.h"

namespace waggle::cli {

OnChange::OnChange(std::string command, Environment environment, std::function<void()> wake, Of of)
    : command_(std::move(command)),
      environment_(std::move(environment)),
      wake_(std::move(wake)),
      of_(of),
      runs_({.running = of == Of::kChange ? 1 : kProposalRunsMax,
             .waiting = kQueueMax,
             .waiting_bytes = kQueueBytesMax}) {}

OnChange::~OnChange() {
  stop();
  // The runs use this object. Their commands were killed, so they end.
  while (!runs_.wait_until_idle(std::chrono::seconds(1))) {
  }
}

void OnChange::add(std::string key, std::uint64_t revision, const Json& change,
                   std::optional<ReceivedCommand::Item> received) {
  Waiting waiting{std::move(key), revision, change.dump() + '\n', std::move(received)};
  const std::size_t bytes = waiting.input.size();
  auto call = [this, one = std::move(waiting)](const std::stop_token&) {
    run_until_finished(one);
    const std::lock_guard lock(mutex_);
    if (of_ == Of::kChange && !stopping_) handled_.emplace_back(one.key, one.revision);
    --unfinished_;
    unfinished_bytes_ -= one.input.size();
    return wake_;
  };
  const std::lock_guard lock(mutex_);
  if (stopping_) return;
  const std::size_t dropped = runs_.add({std::move(call), bytes});
  dropped_ += dropped;
  unfinished_bytes_ += bytes;
  unfinished_ = unfinished_ + 1 - dropped;
  kill_retired_if_full();
}

void OnChange::retire(const std::string& key) {
  const std::lock_guard lock(mutex_);
  for (auto& [pid, child] : children_) child.retired = child.retired || child.key == key;
  kill_retired_if_full();
}

// REQUIRES: the mutex is held.
void OnChange::kill_retired_if_full() {
  if (unfinished_ <= kProposalRunsMax) return;
  for (const auto& [pid, child] : children_)
    if (child.retired) kill(-pid, SIGKILL);
}

// A command leads its own process group, so what it started ends with it.
void OnChange::signal_children(int signal) {
  const std::lock_guard lock(mutex_);
  for (const auto& [pid, child] : children_) kill(-pid, signal);
}

std::string OnChange::event(std::string_view what) const {
  return fmt::format("{}_{}", of_ == Of::kChange ? "on_change" : "on_proposal", what);
}

std::vector<std::pair<std::string, std::string>> OnChange::take_answers() {
  const std::lock_guard lock(mutex_);
  return std::exchange(answers_, {});
}

ReceivedCommand OnChange::take_received() {
  const std::lock_guard lock(mutex_);
  return std::exchange(received_, {});
}

std::vector<std::pair<Key, Revision>> OnChange::take_handled() {
  const std::lock_guard lock(mutex_);
  return std::exchange(handled_, {});
}

bool OnChange::has_room() {
  const std::lock_guard lock(mutex_);
  return unfinished_ < kQueueMax && unfinished_bytes_ < kQueueBytesMax / 2;
}

std::vector<Json> OnChange::take_reports() {
  const std::lock_guard lock(mutex_);
  std::vector<Json> reports = std::exchange(reports_, {});
  if (dropped_ > 0) {
    Json lagged;
    lagged.set("event", event("lagged")).set("dropped", std::exchange(dropped_, 0));
    lagged.set("text",
               fmt::format("the command cannot keep up: more than {} changes or {} MiB were queued",
                           kQueueMax, kQueueBytesMax >> 20));
    reports.push_back(std::move(lagged));
  }
  return reports;
}

bool OnChange::idle() {
  const std::lock_guard lock(mutex_);
  return stopping_ || unfinished_ == 0;
}

std::size_t OnChange::stop() {
  std::size_t given_up = 0;
  {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(stopping_, true)) given_up = unfinished_;
  }
  stop_requested_.notify_all();
  runs_.stop();
  signal_children(SIGTERM);
  runs_.wait_until_idle(std::chrono::seconds(1));
  signal_children(SIGKILL);
  return given_up;
}

void OnChange::report(Json event) {
  const std::lock_guard lock(mutex_);
  reports_.push_back(std::move(event));
  if (reports_.size() > kQueueMax) reports_.erase(reports_.begin());
}

void OnChange::run_until_finished(const Waiting& change) {
  constexpr std::chrono::milliseconds kFirstPause{500};
  constexpr std::chrono::milliseconds kLongestPause{30'000};
  for (auto pause = kFirstPause; !run(change) && of_ == Of::kChange;
       pause = std::min(2 * pause, kLongestPause)) {
    wake_();  // for the report
    std::unique_lock lock(mutex_);
    if (stop_requested_.wait_for(lock, pause, [this] { return stopping_; })) return;
  }
}

bool OnChange::run(const Waiting& change) {
  Json failure;
  failure.set("event", event("failed")).set("key", change.key).set("revision", change.revision);
  const int answer = of_ == Of::kProposal ? memory_file({}) : -1;
  const pid_t child = spawn(change, answer);
  if (child < 0) {
    if (answer >= 0) close(answer);
    report(
        failure.set("text", fmt::format("/bin/sh could not be started: {}", std::strerror(errno))));
    return false;
  }
  // Seen first and reaped under the lock, so that stop() never kills a number that was given anew.
  siginfo_t seen{};
  while (waitid(P_PID, static_cast<id_t>(child), &seen, WEXITED | WNOWAIT) != 0 && errno == EINTR) {
  }
  bool stopping = false;
  int result = 0;
  {
    const std::lock_guard lock(mutex_);
    waitpid(child, &result, 0);
    children_.erase(child);
    stopping = stopping_;
  }
  if (answer >= 0) {
    std::string text(kAnswerBytes, '\0');
    const ssize_t size = pread(answer, text.data(), text.size(), 0);
    close(answer);
    text.resize(size > 0 ? static_cast<std::size_t>(size) : 0);
    const std::lock_guard lock(mutex_);
    if (result == 0 && !stopping) answers_.emplace_back(change.key, std::move(text));
  }
  if (result == 0 || stopping) return result == 0;
  if (WIFEXITED(result)) {
    failure.set("exit", WEXITSTATUS(result));
  } else {
    failure.set("signal", WTERMSIG(result));
  }
  report(std::move(failure));
  return false;
}

pid_t OnChange::spawn(const Waiting& change, int answer) {
  const int input = memory_file(change.input);
  if (input < 0) return -1;
  Environment own = environment_;
  own.emplace_back("WAGGLE_CHANGED_KEY", change.key);
  own.emplace_back("WAGGLE_REVISION", std::to_string(change.revision));
  pid_t child = -1;
  int error = ECANCELED;
  {
    const std::lock_guard lock(mutex_);
    if (!stopping_) {
      child = start_child(
          {"/bin/sh", "-c", command_}, own,
          {.input = input, .output = answer >= 0 ? answer : STDERR_FILENO, .own_group = true});
      error = errno;
    }
    if (child > 0) children_.emplace(child, Child{change.key});
    if (child > 0 && change.received) received_.items.push_back(*change.received);
  }
  if (change.received) wake_();
  close(input);
  errno = error;
  return child;
}

}  // namespace waggle::cli
