#include "features/realtime/step.h"

#include <algorithm>
#include <exception>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "features/realtime/checks.h"
#include "features/realtime/limits.h"

namespace waggle::realtime {
namespace {

// Collects writes without changing the table.
class BufferedScene final : public Scene {
 public:
  BufferedScene(const Simulation& simulation, const Table& table, const Timeline& history,
                const Viewpoint& view)
      : simulation_(simulation), table_(table), history_(history), view_(view) {}

  std::vector<std::string> keys() const override {
    std::vector<std::string> names;
    for (const EntityPtr& entity : table_.entities())
      if (!result_.writes.contains(entity->key)) names.push_back(entity->key);
    for (const auto& [key, state] : result_.writes)
      if (state) names.push_back(key);
    std::ranges::sort(names);
    return names;
  }
  std::optional<std::string> get(std::string_view key) const override {
    const auto written = result_.writes.find(key);
    return written != result_.writes.end() ? written->second : table_.state_of(key);
  }
  std::optional<std::string> rewound(std::string_view key) const override {
    return view_.tick > 0 ? history_.sample(key, view_, simulation_) : table_.state_of(key);
  }
  void put(std::string key, std::string state) override {
    result_.writes[std::move(key)] = std::move(state);
  }
  void erase(std::string key) override { result_.writes[std::move(key)].reset(); }
  void reply(std::string output) override { result_.output = std::move(output); }

  StepResult take() { return std::move(result_); }

 private:
  const Simulation& simulation_;
  const Table& table_;
  const Timeline& history_;
  Viewpoint view_;
  StepResult result_;
};

StepResult step_failure(const std::string& text, Code code = Code::kRejected) {
  constexpr std::size_t kTextBytes = 1'024;
  return {Error{code <= Code::kDuplicate || code > Code::kInternal ? Code::kRejected : code,
                to_utf8(text.substr(0, kTextBytes))}};
}

}  // namespace

std::size_t StepResult::bytes() const {
  std::size_t total = kItemOverhead + output.size() + (error ? error->text.size() : 0);
  for (const auto& [key, state] : writes)
    total += kItemOverhead + key.size() + (state ? state->size() : 0);
  return total;
}

StepResult run_step(const Simulation& simulation, const Input& input, const Table& table,
                    const Timeline& history, const Viewpoint& view) {
  BufferedScene scene(simulation, table, history, view);
  try {
    if (const Expected<void> done = simulation.step(input, scene); !done)
      return step_failure(done.error().text, static_cast<Code>(done.error().code));
  } catch (const std::exception& thrown) {
    return step_failure(std::string("the step function threw: ") + thrown.what());
  } catch (...) {
    return step_failure("the step function threw");
  }
  StepResult result = scene.take();
  if (result.bytes() > kStepBytes || result.output.size() > kStateBytes)
    return step_failure(
        fmt::format("a step may write {} bytes and reply with {}", kStepBytes, kStateBytes));
  for (const auto& [key, state] : result.writes)
    if (const Status valid = check_entry(key, state ? *state : std::string_view()); !valid)
      return step_failure("the step function made an invalid write: " + valid.error().text);
  return result;
}

}  // namespace waggle::realtime
