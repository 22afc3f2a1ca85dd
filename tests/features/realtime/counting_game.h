#pragma once

// A small simulation for tests. "+N" adds N to the sender's key, and "?KEY" replies with the state
// of that key as the sender saw it. Other inputs throw.

#include <string>

#include <waggle/realtime_types.h>

namespace waggle::realtime {

inline Simulation counting_game(Timing timing = {.max_input_age = Duration(60'000)}) {
  const auto step = [](const Input& input, Scene& scene) -> Expected<void> {
    if (input.data.starts_with('?')) {
      scene.reply(scene.rewound(input.data.substr(1)).value_or("absent"));
    } else {
      const long long sum = std::stoi(scene.get(input.key).value_or("0"));
      scene.put(input.key, std::to_string(sum + std::stoi(input.data)));
    }
    return {};
  };
  return {.step = step, .timing = timing};
}

}  // namespace waggle::realtime
