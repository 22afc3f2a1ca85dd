// One reader of run.py. It prints a JSON object with its changes, times and peak memory.
//
//   waggle_catch_up redis PORT SCRIPT VERSION | delta ADDRESS CURSOR | agent ADDRESS DIRECTORY

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <fstream>
#include <future>
#include <iostream>
#include <stdexcept>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include <hiredis/hiredis.h>
#include <waggle/agent.h>
#include <waggle/state_synchronizer.h>

namespace {

using Clock = std::chrono::steady_clock;
using Words = std::vector<std::string>;

template <typename T>
T value_of(waggle::Expected<T> result) {
  if (!result) throw std::runtime_error(result.error().text);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

void report(std::uint64_t changes, Clock::time_point start, Clock::time_point connecting,
            Clock::time_point end = Clock::now()) {
  using Millis = std::chrono::duration<double, std::milli>;
  std::ifstream status("/proc/self/status");
  std::string peak;
  while (status >> peak && peak != "VmHWM:") {
  }
  status >> peak;
  std::cout << R"({"changes":)" << changes << R"(,"ms":)" << Millis(end - connecting).count()
            << R"(,"total_ms":)" << Millis(end - start).count() << R"(,"peak_kib":)" << peak
            << "}\n";
}

void read_redis(const Words& words) {
  const Clock::time_point start = Clock::now();
  redisContext* context = redisConnect("127.0.0.1", std::stoi(words.at(2)));
  auto* reply = static_cast<redisReply*>(
      redisCommand(context, "EVAL %s 0 %s", words.at(3).c_str(), words.at(4).c_str()));
  if (reply == nullptr) throw std::runtime_error(context->errstr);
  report(reply->elements / 3, start, start);
  freeReplyObject(reply);
  redisFree(context);
}

void read_delta(const Words& words) {
  const std::string& cursor = words.at(3);
  const waggle::StateVersion since{.epoch = std::stoull(cursor, nullptr, 16),
                                   .revision = std::stoull(cursor.substr(cursor.find('@') + 1))};
  const Clock::time_point start = Clock::now();
  const auto hive = value_of(waggle::StateSynchronizer::connect({.coordinator = words.at(2)}));
  const waggle::DeltaResult delta = value_of(hive->delta_sync("default", since));
  report(delta.changes.size(), start, start);
}

void return_as_agent(const Words& words) {
  std::promise<std::uint64_t> changes;
  waggle::AgentEvents events;
  events.on_caught_up = [&, first = true](const waggle::CatchUpReport& caught_up) mutable {
    if (std::exchange(first, false)) changes.set_value(caught_up.changes);
  };
  const Clock::time_point start = Clock::now();
  const auto agent = value_of(waggle::SwarmAgent::open(
      {.coordinator = words.at(2), .swarm = "default", .agent = "reader", .data = words.at(3)},
      events));
  const Clock::time_point loaded = Clock::now();
  value_of(agent->wait_attached(std::chrono::minutes(1)));
  const Clock::time_point end = Clock::now();
  auto first = changes.get_future();
  const bool has_missed =
      first.wait_for(std::chrono::milliseconds(200)) == std::future_status::ready;
  report(has_missed ? first.get() : 0, start, loaded, end);
}

}  // namespace

int main(int argc, char** argv) try {
  const Words words(argv, argv + argc);
  const std::string& kind = words.at(1);
  (kind == "redis" ? read_redis : kind == "delta" ? read_delta : return_as_agent)(words);
  return EXIT_SUCCESS;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return EXIT_FAILURE;
}
