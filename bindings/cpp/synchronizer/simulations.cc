#include "bindings/cpp/synchronizer/simulations.h"

#include <utility>

#include <fmt/format.h>

#include "bindings/cpp/conversion/convert.h"

namespace waggle {
namespace {

template <typename Returned, typename... Args>
void mark_as_callback(std::function<Returned(Args...)>& function) {
  if (!function) return;
  function = [inner = std::move(function)](Args... args) {
    const InCallback in_callback;
    return inner(args...);
  };
}

}  // namespace

realtime::SimulationPtr guard_callbacks(realtime::Simulation simulation) {
  mark_as_callback(simulation.step);
  mark_as_callback(simulation.interpolate);
  return std::make_shared<const realtime::Simulation>(std::move(simulation));
}

Result<realtime::SimulationPtr> to_authority(std::string_view category,
                                             const realtime::Simulation& simulation) {
  Status valid = realtime::check_category(category);
  if (valid) valid = realtime::check_timing(simulation.timing);
  if (!valid) return std::unexpected(valid.error());
  if (!simulation.step)
    return failed(Code::kRejected, fmt::format("simulation '{}' has no step function", category));
  return guard_callbacks(simulation);
}

}  // namespace waggle
