// A worker for ../table_test.py.    usage: waggle_lifecycle_worker ENDPOINT GRACE COUNT

#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <limits>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <thread>

#include <sys/wait.h>
#include <unistd.h>
#include <waggle/agent.h>
#include <waggle/tasks.h>

namespace {

using namespace std::chrono_literals;

void until(const auto& condition) {
  while (!condition()) std::this_thread::sleep_for(10ms);
}

void touch(const char* name) {
  const std::ofstream file(name);
}

struct Panic {};

void run_child() {
  const pid_t child = fork();
  if (child == 0) {
    sigset_t none;
    sigemptyset(&none);
    pthread_sigmask(SIG_SETMASK, &none, nullptr);
    execlp("sh", "sh", "child.sh", nullptr);
    _exit(1);
  }
  waitpid(child, nullptr, 0);
}

std::expected<waggle::TaskEnd, waggle::WorkFailure> work(waggle::TaskBoard& board,
                                                         const waggle::HeldTask& task,
                                                         const std::stop_token& stop) {
  const auto may_go = [] { return std::filesystem::exists("go"); };
  touch("started");
  if (task.title == "hang") {
    until([&] { return stop.stop_requested(); });
    touch("stopping");
    until(may_go);
    return std::unexpected(waggle::WorkFailure{"stopped"});
  }
  if (task.title == "report") (void)board.done(task.id, {.result_json = "1"});
  if (task.title == "fail") throw std::runtime_error("broken");
  if (task.title == "give up") return std::unexpected(waggle::WorkFailure{"hopeless", false});
  if (task.title == "large") return waggle::TaskEnd{'"' + std::string(300'000, 'x') + '"'};
  if (task.title == "huge") return waggle::TaskEnd{'"' + std::string(2'000'000, 'x') + '"'};
  if (task.title == "garbled") return waggle::TaskEnd{"{"};
  if (task.title == "exit") throw Panic();
  if (task.title == "ramble") throw std::runtime_error(std::string(3'000, '0'));
  if (task.title == "child") {
    run_child();
    throw std::runtime_error("the child has ended");
  }
  if (task.title == "return") {
    std::ofstream("runs", std::ios::app) << '\n';
    (void)board.give_back(task.id);
    return {};
  }
  if (task.title == "look")
    return waggle::TaskEnd{'"' + std::to_string(task.attempt) + ' ' +
                           task.outcomes.at("before").state + ' ' + task.results_omitted.at(0) +
                           '"'};
  until(may_go);
  if (task.title == "ignore") throw std::runtime_error("late");
  touch("finished");
  return waggle::TaskEnd{"7"};
}

// Call it before any other thread starts.
std::stop_token stop_on_signal() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  std::stop_source source;
  std::thread([signals, source]() mutable {
    int number = 0;
    sigwait(&signals, &number);
    source.request_stop();
  }).detach();
  return source.get_token();
}

}  // namespace

int main(int count, char** arguments) {
  if (count != 4) return 2;
  const std::stop_token interrupt = stop_on_signal();
  const auto agent = waggle::SwarmAgent::open(
      {.coordinator = arguments[1], .swarm = "default", .agent = "worker"},
      {.on_warning = [](const std::string& text) { std::cerr << text << '\n'; }});
  if (!agent || !(*agent)->wait_attached(40s)) return 1;
  waggle::TaskBoard board(**agent);
  const std::chrono::milliseconds grace(std::stoi(arguments[2]));
  for (int left = std::stoi(arguments[3]); left > 0; --left) {
    const auto outcome =
        board.run_next([&](const waggle::HeldTask& task,
                           const std::stop_token& stop) { return work(board, task, stop); },
                       {.ttl = 10min, .grace = grace}, interrupt);
    std::cerr << "t: " << (outcome ? name_of(*outcome) : outcome.error().text) << '\n';
    if (!outcome) return 1;
  }
  std::cin.ignore(std::numeric_limits<std::streamsize>::max());
}
