#pragma once

// Runs the application's step function, for prediction and for both kinds of authority.

#include "features/realtime/timeline.h"

namespace waggle::realtime {

using SimulationPtr = std::shared_ptr<const Simulation>;

struct StepResult {
  std::optional<Error> error = {};  // if set, the other fields are empty
  Writes writes = {};
  std::string output = {};

  [[nodiscard]] std::size_t bytes() const;
};

// Scene::rewound() samples `history` at `view`, or reads the current state if view.tick is 0.
[[nodiscard]] StepResult run_step(const Simulation& simulation, const Input& input,
                                  const Table& table, const Timeline& history,
                                  const Viewpoint& view);

}  // namespace waggle::realtime
