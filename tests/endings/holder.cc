// The C++ program that holders.py describes.
// usage: waggle_endings_holder ENDPOINT SWARM ENDING TIMEOUT_SECONDS WRITES

#include <chrono>
#include <cstdlib>
#include <future>
#include <iostream>
#include <sstream>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <utility>

#include <waggle/agent.h>
#include <waggle/presence.h>
#include <waggle/realtime.h>
#include <waggle/tasks.h>

namespace {

using namespace std::chrono_literals;
using waggle::presence::Position;

void say(const std::string& line) {
  std::cerr << line + '\n';
}

template <typename T>
T must(waggle::Expected<T> result) {
  if (!result) {
    say("unexpected failure: " + result.error().text);
    std::_Exit(2);
  }
  return *std::move(result);
}

void on_presence(const waggle::presence::WatchEvent& event) {
  using enum waggle::presence::EventKind;
  if (event.kind == kEnter) say("enter " + event.sighting.entity);
  if (event.kind == kLost) say("entity_lost " + event.sighting.entity);
}

void on_realtime(const waggle::realtime::Change& change) {
  for (const auto& entity : change.entities) say("realtime " + entity->key);
}

void on_change(const waggle::StateChange& change) {
  for (const waggle::StateItem& item : change.items) say("change " + item.key);
}

void hold(waggle::SwarmAgent& agent, std::chrono::seconds timeout) {
  must(agent.wait_attached(timeout));
  must(agent.subscribe({.patterns = {"news/*", "doc/*"}}));
  must(agent.get("doc/changed"));
  must(agent.get("doc/unchanged"));
  must(agent.offer("bid", "mine"));
  must(agent.claim("lock", {.ttl = 10min}));
  must(agent.wait(must(agent.ephemeral("status").set("mine")), timeout));
  waggle::Presence world(agent);
  must(world.set("yard", {"van", Position::xy(0, 0)}, {.status = "busy"}));
  must(world.set("yard", {"van", Position::xy(3, 4)}));
  must(world.set("yard", {"cart", Position::xy(0, 0)}));
  must(world.watch("gate", {.space = "street", .at = Position::xy(0, 0), .radius = 5}));
  must(waggle::Realtime(agent, "arena").join());
}

void prefetch(waggle::SwarmAgent& agent) {
  const auto work = [](const waggle::HeldTask&, const std::stop_token&) {
    return waggle::TaskEnd{};
  };
  for (int i = 0; i < 4; ++i) must(waggle::TaskBoard(agent).run_next(work, {.ttl = 10min}));
}

void upload(waggle::SwarmAgent& agent) {
  std::istringstream model(std::string(1 << 20, 'a') + std::string(1 << 20, 'b'));
  if (const auto put = agent.put_stream("model", model); !put)
    say("put of 'model' failed: " + put.error().text);
}

void run(const std::string& endpoint, const std::string& swarm, const std::string& ending,
         std::chrono::seconds timeout, int writes) {
  const auto agent =
      must(waggle::SwarmAgent::open({.coordinator = endpoint,
                                     .swarm = swarm,
                                     .agent = "holder",
                                     .partial = true,
                                     .drain_timeout = timeout},
                                    {.on_presence = on_presence, .on_realtime = on_realtime}));
  hold(*agent, timeout);
  const waggle::ScopedWatch news = must(agent->watch("news/*", on_change));
  say("holding");
  std::future<void> uploading;
  for (std::string command; std::getline(std::cin, command) && command != "end";) {
    if (command == "prefetch") {
      prefetch(*agent);
    } else if (command == "upload") {
      uploading = std::async(std::launch::async, [&] { upload(*agent); });
    } else if (command == "edit") {
      for (const char* key : {"doc/changed", "doc/unchanged"})
        must(agent->write(waggle::WriteGroup().put(key, "mine").if_unchanged()));
    } else if (command == "write") {
      for (const char* key : {"lock", "taken"}) must(agent->put(key, "mine"));
      for (int i = 0; i < writes; ++i) must(agent->incr("count"));
    }
    std::cout << R"({"event":")" << command << "\"}\n" << std::flush;
  }
  if (uploading.valid()) uploading.get();
  if (ending == "exception") throw std::runtime_error("planned exception");
  if (ending == "scope") return;
  if (const auto left = agent->leave(timeout); !left && !left.error().write) must(left);
}

}  // namespace

int main(int count, char** arguments) {
  if (count != 6) return 2;
  try {
    run(arguments[1], arguments[2], arguments[3], std::chrono::seconds(std::stoi(arguments[4])),
        std::stoi(arguments[5]));
  } catch (const std::exception& error) {
    say(error.what());
    return 1;
  }
}
