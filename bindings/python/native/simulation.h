#pragma once

// A simulation whose functions are written in Python. A core's thread passes each call to a Python
// thread and waits a limited time for it, so neither a stuck function nor the exit of the
// interpreter can hang the core.

#include <memory>
#include <optional>
#include <string>

#include "bindings/python/native/support.h"
#include "features/realtime/step.h"

namespace waggle::python {

class SimulationCalls;

class NativeSimulation : public ProcessBound {
 public:
  explicit NativeSimulation(const std::string& text);

  // For one core. When the core drops the result, next_call() returns None.
  [[nodiscard]] realtime::SimulationPtr start();

  // Blocks until there is a call: ("step", agent, key, data, tick) or ("blend", from, to,
  // fraction).
  [[nodiscard]] py::object next_call();
  // Each call ends with one of these. Only a blend has a result.
  void finish(std::string result);
  void fail(const std::string& code, std::string text);

  // The scene of the running step.
  [[nodiscard]] std::vector<std::string> keys();
  [[nodiscard]] py::object get(const std::string& key);
  // Returns (state, None, 0), or (from, to, fraction) if Python has to blend the two.
  [[nodiscard]] py::tuple rewound(const std::string& key);
  void write(std::string key, std::optional<std::string> state);
  void reply(std::string output);

 private:
  realtime::Timing timing_;
  bool steps_;
  bool blends_;
  bool binary_;
  std::shared_ptr<SimulationCalls> calls_;
};

}  // namespace waggle::python
