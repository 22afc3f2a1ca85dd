#pragma once

// A player that runs around and shoots exactly at what it sees, so only latency makes it miss.

#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <stdexcept>
#include <vector>

#include <waggle/agent.h>
#include <waggle/realtime.h>

#include "examples/arena/game.h"

namespace arena {

template <typename T>
T must(waggle::Expected<T> result) {
  if (!result) throw std::runtime_error(result.error().text);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

struct Score {
  // For each move, from the position shown at once to the one that the authority computed.
  std::vector<double> errors;
  std::vector<waggle::realtime::Answer> shots;
  int failed = 0;
};

class Bot {
 public:
  Bot(const std::string& endpoint, unsigned number, bool predicts);

  void play_frame(unsigned frame);
  [[nodiscard]] bool all_answered();
  // True if the bot's view equals the coordinator's state.
  [[nodiscard]] bool converged();
  void add_to(Score& score);

 private:
  struct Action {
    bool shot = false;
    Point shown = {};
  };

  void send(std::string input, double view_tick = 0);

  std::mt19937 random_;
  double heading_ = 0;
  std::vector<Action> actions_;

  std::mutex mutex_;
  std::map<std::size_t, waggle::Expected<waggle::realtime::Answer>> answers_;  // by action

  std::unique_ptr<waggle::SwarmAgent> agent_;  // after everything that its callbacks use
  waggle::Realtime world_;
};

}  // namespace arena
