// A program that ends with agents, a coordinator and a memory provider open. See ending_test.py.

#include <csignal>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <mutex>
#include <sstream>
#include <string>
#include <thread>

#include <sys/wait.h>
#include <unistd.h>
#include <waggle/agent.h>
#include <waggle/memory_provider.h>
#include <waggle/scoped.h>
#include <waggle/state_synchronizer.h>

namespace {

using namespace std::chrono_literals;
using namespace waggle;

constexpr int kOwnCode = 42;

std::mutex callback_mutex;
std::shared_ptr<SwarmHost> host;
std::unique_ptr<StateSynchronizer> hive;
std::unique_ptr<MemoryProvider> memory;
std::unique_ptr<SwarmAgent> stored;
std::unique_ptr<SwarmAgent> plain;
ScopedClaim claim;
ScopedWatch watch;

// A global whose destructor uses an agent.
struct Leaver {
  bool armed = false;
  ~Leaver() {
    if (armed) std::cout << (stored->put("late", "1") && stored->flush(10s) ? "sent" : "refused");
  }
} leaver;

template <typename T>
T must(Expected<T> result) {
  if (!result) {
    std::cerr << result.error().text << '\n';
    std::abort();
  }
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

void open_all(const std::string& ending) {
  host = std::make_shared<SwarmHost>();
  hive = must(StateSynchronizer::open({.data = "hive"}));
  memory = must(MemoryProvider::open("memory"));
  AgentEvents events;
  events.on_state_request = [](const RoundRequest&) -> std::vector<StateOffer> {
    std::exit(kOwnCode);
  };
  stored = must(SwarmAgent::open(
      {.coordinator = hive->endpoint(), .swarm = "bees", .agent = "stored", .data = "agent"},
      ending == "handler" ? events : AgentEvents()));
  plain = must(SwarmAgent::open(
      {.coordinator = hive->endpoint(), .swarm = "bees", .agent = "plain", .host = host}));
  must(stored->wait_attached(60s));
  must(plain->wait_attached(60s));
  claim = must(stored->hold("held"));
  watch = must(stored->watch("signal", [ending](const StateChange&) {
    if (ending == "callback") std::exit(kOwnCode);
    const std::lock_guard lock(callback_mutex);
  }));
}

int exit_in_child() {
  const pid_t child = fork();
  if (child == 0) std::exit(MemoryProvider::open("other") ? 1 : kOwnCode);
  int status = 0;
  waitpid(child, &status, 0);
  must(stored->renew_claim("held"));
  return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}

// The signal would end the process if any other thread took it.
int wait_for_signal() {
  std::istringstream large(std::string(2'000'000, 'x'));
  must(stored->wait(must(stored->put_stream("large", large)), 60s));
  must(plain->write(WriteGroup().put("large", "").if_absent()));  // its warning needs a timer
  (void)plain->flush(60s);
  sigset_t wanted;
  sigemptyset(&wanted);
  sigaddset(&wanted, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &wanted, nullptr);
  kill(getpid(), SIGTERM);
  int taken = 0;
  return sigwait(&wanted, &taken) == 0 ? kOwnCode : 1;
}

// Returns 0 after a write or an offer that no coordinator gets.
int end_offline(const std::string& ending) {
  AgentEvents events;
  if (ending.contains("warned")) events.on_warning = [](const std::string&) {};
  auto agent = must(SwarmAgent::open({.coordinator = "ipc://nobody",
                                      .swarm = "bees",
                                      .agent = "robot",
                                      .data = ending.contains("data") ? "robot" : "",
                                      .drain_timeout = {}},
                                     events));
  if (ending.contains("offer")) must(agent->offer("bid", "1"));
  for (int i = 0; i < 200 && ending.contains("write"); ++i) must(agent->incr("steps"));
  if (ending.contains("stored")) must(agent->wait_stored(60s));
  if (ending.contains("flush")) std::cout << agent->flush(0ms).error().text << std::flush;
  if (ending.contains("leave")) std::cout << agent->leave(0ms).error().text;
  if (ending.contains("kill")) (void)std::raise(SIGKILL);
  if (ending.contains("exit")) std::exit(0);
  if (ending.contains("global")) plain = std::move(agent);
  return 0;
}

}  // namespace

int main(int /*count*/, char** arguments) {
  const std::string ending = arguments[1];
  std::ios::sync_with_stdio(false);
  if (ending.starts_with("offline")) return end_offline(ending);
  open_all(ending);
  if (ending == "fork") return exit_in_child();
  if (ending == "sigwait") return wait_for_signal();
  leaver.armed = ending == "late_use";
  if (ending == "blocked_callback") callback_mutex.lock();
  must(plain->put("signal", "now"));
  if (ending == "handler") (void)plain->synchronize({"key"});
  while (ending == "callback" || ending == "handler") std::this_thread::sleep_for(1s);
  for (int i = 0; i < 100; ++i) {
    must(stored->incr("steps"));
    must(plain->incr("steps"));
  }
  if (ending == "exit_with_writer") {
    std::thread([agent = stored.release()] {
      while (true) (void)agent->commit(WriteGroup().incr("busy"), 1s);
    }).detach();
    std::exit(kOwnCode);
  }
  return kOwnCode;
}
