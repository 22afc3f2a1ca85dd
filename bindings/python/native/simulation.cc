#include "bindings/python/native/simulation.h"

#include <chrono>
#include <condition_variable>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/mutex.h"
#include "base/text.h"
#include "features/realtime/checks.h"
#include "features/realtime/interpolation.h"

namespace waggle::python {

struct Blend {
  std::string from;
  std::string to;
  double fraction = 0;
};

namespace {

constexpr std::chrono::seconds kCallPatience{2};

// Set while a step reads a rewound state. Its thread cannot also serve the blend that this needs.
thread_local std::optional<Blend>* deferred_blend = nullptr;

py::object bytes_or_none(const std::optional<std::string>& state) {
  if (!state) return py::none();
  return py::bytes(*state);
}

}  // namespace

// The meeting point of the two threads. Nobody waits for the GIL while holding its mutex.
class SimulationCalls {
 public:
  using Call = std::variant<realtime::Input, Blend>;

  Expected<std::string> ask(Call call, realtime::Scene* scene) {
    MutexLock lock(mutex_);
    if (phase_ == Phase::kAbandoned)
      return refused("an earlier call of the Python simulation has still not returned");
    call_ = std::move(call);
    scene_ = scene;
    phase_ = Phase::kAsked;
    changed_.notify_all();
    changed_.wait_for(lock, kCallPatience,
                      [this]() WAGGLE_REQUIRES(mutex_) { return phase_ == Phase::kAnswered; });
    scene_ = nullptr;
    const Phase reached = phase_;
    phase_ = reached == Phase::kRunning ? Phase::kAbandoned : Phase::kIdle;
    if (reached == Phase::kAnswered) return std::move(answer_);
    return refused(
        fmt::format("the Python simulation did not return within {} s", kCallPatience.count()));
  }

  // Empty after close().
  std::optional<Call> take() {
    MutexLock lock(mutex_);
    changed_.wait(lock,
                  [this]() WAGGLE_REQUIRES(mutex_) { return closed_ || phase_ == Phase::kAsked; });
    if (closed_) return std::nullopt;
    phase_ = Phase::kRunning;
    return std::move(call_);
  }

  void answer(Expected<std::string> answer) {
    const MutexLock lock(mutex_);
    answer_ = std::move(answer);
    phase_ = phase_ == Phase::kRunning ? Phase::kAnswered : Phase::kIdle;
    changed_.notify_all();
  }

  template <typename Use>
  auto with_scene(Use use) {
    const MutexLock lock(mutex_);
    if (scene_ == nullptr)
      throw CodedError(Code::kTimeout, "the step took too long, so its input was refused");
    return use(*scene_);
  }

  void close() {
    const MutexLock lock(mutex_);
    closed_ = true;
    changed_.notify_all();
  }

 private:
  enum class Phase : std::uint8_t { kIdle, kAsked, kRunning, kAnswered, kAbandoned };

  static std::unexpected<Failure> refused(std::string text) {
    return std::unexpected(Failure{StatusCode::kUnavailable, std::move(text)});
  }

  Mutex mutex_;
  std::condition_variable changed_;
  Phase phase_ WAGGLE_GUARDED_BY(mutex_) = Phase::kIdle;
  bool closed_ WAGGLE_GUARDED_BY(mutex_) = false;
  Call call_ WAGGLE_GUARDED_BY(mutex_);
  realtime::Scene* scene_ WAGGLE_GUARDED_BY(mutex_) = nullptr;
  Expected<std::string> answer_ WAGGLE_GUARDED_BY(mutex_);
};

NativeSimulation::NativeSimulation(const std::string& text)
    : calls_(std::make_shared<SimulationCalls>()) {
  const Arguments given = parse_options(text);
  timing_ = {realtime::Duration(given.integer("interpolation_delay")),
             realtime::Duration(given.integer("max_rewind")),
             realtime::Duration(given.integer("max_input_age"))};
  value_or_throw(realtime::check_timing(timing_));
  steps_ = given.flag("step");
  blends_ = given.flag("interpolate");
  binary_ = given.flag("binary");
}

realtime::SimulationPtr NativeSimulation::start() {
  // Shared by the functions. The last one to go ends the Python thread.
  const std::shared_ptr<SimulationCalls> calls(
      calls_.get(), [owner = calls_](SimulationCalls* /*same*/) { owner->close(); });
  realtime::Simulation simulation{.timing = timing_};
  if (steps_)
    simulation.step = [calls](const realtime::Input& input,
                              realtime::Scene& scene) -> Expected<void> {
      const Expected<std::string> done = calls->ask(input, &scene);
      if (!done) return std::unexpected(done.error());
      return {};
    };
  if (binary_) simulation.interpolate = realtime::hold_state;
  if (blends_)
    simulation.interpolate = [calls](std::string_view from, std::string_view to, double fraction) {
      Blend blend{std::string(from), std::string(to), fraction};
      if (deferred_blend == nullptr)
        return calls->ask(std::move(blend), nullptr).value_or(std::string(from));
      *deferred_blend = std::move(blend);
      return std::string(from);
    };
  return std::make_shared<const realtime::Simulation>(std::move(simulation));
}

py::object NativeSimulation::next_call() {
  std::optional<SimulationCalls::Call> call;
  if (!inherited()) {
    const WithoutGil released;
    call = calls_->take();
  }
  if (!call) return py::none();
  if (const auto* blend = std::get_if<Blend>(&*call))
    return py::make_tuple("blend", py::bytes(blend->from), py::bytes(blend->to), blend->fraction);
  const auto& input = std::get<realtime::Input>(*call);
  return py::make_tuple("step", to_utf8(input.agent), to_utf8(input.key), py::bytes(input.data),
                        input.tick);
}

void NativeSimulation::finish(std::string result) {
  calls_->answer(std::move(result));
}

void NativeSimulation::fail(const std::string& code, std::string text) {
  Failure failure{StatusCode::kRejected, std::move(text)};
  for (const Code known : {Code::kConflict, Code::kDenied, Code::kNotFound})
    if (code == to_text(known)) failure.code = static_cast<StatusCode>(known);
  calls_->answer(std::unexpected(std::move(failure)));
}

std::vector<std::string> NativeSimulation::keys() {
  return calls_->with_scene([](const realtime::Scene& scene) { return scene.keys(); });
}

py::object NativeSimulation::get(const std::string& key) {
  return bytes_or_none(
      calls_->with_scene([&](const realtime::Scene& scene) { return scene.get(key); }));
}

py::tuple NativeSimulation::rewound(const std::string& key) {
  std::optional<Blend> blend;
  const std::optional<std::string> state = calls_->with_scene([&](const realtime::Scene& scene) {
    deferred_blend = &blend;
    std::optional<std::string> sampled = scene.rewound(key);
    deferred_blend = nullptr;
    return sampled;
  });
  if (!blend) return py::make_tuple(bytes_or_none(state), py::none(), 0.0);
  return py::make_tuple(py::bytes(blend->from), py::bytes(blend->to), blend->fraction);
}

void NativeSimulation::write(std::string key, std::optional<std::string> state) {
  calls_->with_scene([&](realtime::Scene& scene) {
    if (!state) return scene.erase(std::move(key));
    scene.put(std::move(key), *std::move(state));
  });
}

void NativeSimulation::reply(std::string output) {
  calls_->with_scene([&](realtime::Scene& scene) { scene.reply(std::move(output)); });
}

void bind_simulation(py::module_& module) {
  BoundClass<NativeSimulation>(module, "Simulation")
      .def(py::init<const std::string&>())
      .def("next_call", &NativeSimulation::next_call)
      .def("finish", &NativeSimulation::finish)
      .def("fail", &NativeSimulation::fail)
      .def("keys", &NativeSimulation::keys)
      .def("get", &NativeSimulation::get)
      .def("rewound", &NativeSimulation::rewound)
      .def("write", &NativeSimulation::write)
      .def("reply", &NativeSimulation::reply);
}

}  // namespace waggle::python
