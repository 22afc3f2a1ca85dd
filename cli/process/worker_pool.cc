#include "cli/process/worker_pool.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <map>

#include <fmt/format.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/process/output.h"
#include "cli/process/signals.h"
#include "ops/child.h"

namespace waggle::cli {
namespace {

constexpr int kReapMillis = 50;

int cannot_start_worker() {
  say(fmt::format("cannot start a worker: {}", std::strerror(errno)));
  return kExitFailure;
}

int outcome_of_pool(int code, const WorkerTally& tally) {
  return code == kExitDone && tally.held_back ? kExitFailure : code;
}

int supervise(std::map<pid_t, std::size_t> workers, WorkerTally& tally, Signals& signals) {
  int code = kExitDone;
  while (!workers.empty()) {
    pollfd interrupt{signals.fd(), POLLIN, 0};
    (void)poll(&interrupt, 1, kReapMillis);
    if (const int signal = signals.take(); signal != 0 && !signals.duplicate())
      for (const auto& [pid, index] : workers) (void)kill(pid, signal);
    std::erase_if(workers, [&](const auto& worker) {
      int status = 0;
      if (waitpid(worker.first, &status, WNOHANG) == 0) return false;
      tally.busy.at(worker.second) = false;
      code = std::max(code, exit_code_in(status));
      return true;
    });
  }
  return code;
}

}  // namespace

int run_workers(std::size_t count, const std::function<int(std::size_t, WorkerTally&)>& work) {
  if (count <= 1) {
    WorkerTally tally;
    return outcome_of_pool(work(0, tally), tally);
  }
  void* const shared =
      mmap(nullptr, sizeof(WorkerTally), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (shared == MAP_FAILED) return cannot_start_worker();
  WorkerTally& tally = *std::construct_at(static_cast<WorkerTally*>(shared));
  Signals signals(Signals::Quit::kTaken);
  const pid_t supervisor = getpid();
  std::map<pid_t, std::size_t> workers;
  int code = kExitDone;
  for (std::size_t index = 0; index < count && code == kExitDone; ++index) {
    tally.busy.at(index) = true;
    const pid_t child = fork();
    if (child == 0) {
      // In a group of its own, a worker gets a signal from the terminal only once.
      (void)setpgid(0, 0);
      (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
      _exit(getppid() == supervisor ? work(index, tally) : kExitFailure);
    }
    if (child > 0) {
      workers.emplace(child, index);
    } else {
      tally.busy.at(index) = false;
      code = cannot_start_worker();
    }
  }
  return outcome_of_pool(std::max(code, supervise(std::move(workers), tally, signals)), tally);
}

}  // namespace waggle::cli
