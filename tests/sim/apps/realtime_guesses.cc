// Two agents set real and predicted states in a category without an authority, each process on a
// key of its own. A state is "real N" or "guess N", where N counts the process's updates.

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "features/realtime/calls.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/realtime_checker.h"

namespace waggle::sim {
namespace {

class RealtimeGuesses final : public Application {
 public:
  using Application::Application;

  [[nodiscard]] bool busy() const override {
    return may_still_converge() &&
           (Application::busy() || !std::ranges::all_of(senders_, &Sender::converged));
  }
  void at_end(const std::vector<AgentSeen>& /*agents*/) override {
    for (std::size_t n = 0; n < senders_.size(); ++n)
      if (!senders_[n].converged)
        truth_.found("realtime", name(n) + " never returns from predictions to the real state");
  }

 private:
  static constexpr const char* kCategory = "guesses";
  static constexpr std::size_t kMostSenders = 2;
  static constexpr std::uint64_t kRate = 2;
  static constexpr std::int64_t kLifetimeMillisMax = 3'000;
  static constexpr double kConfidence = 0.25;

  struct Sender {
    std::string key;
    std::int64_t updates = 0;
    bool converged = false;
  };

  void call(std::size_t n, decltype(realtime::Call::what) what, Reply reply = {}) {
    ask(n, realtime::command({kCategory, std::move(what)}), std::move(reply));
  }

  void start(std::size_t n) override {
    if (n >= senders_.size()) return;
    senders_[n] = {fmt::format("{}-{}", name(n), world_.machine(n).life())};
    watch_later(n);
    update_later(n);
  }

  void observe(std::size_t n, const Delivery& delivery) override {
    if (const auto* change = response_as<realtime::Change>(delivery);
        change && change->category == kCategory)
      for (const realtime::EntityPtr& entity : change->entities)
        check_mark(n, entity->state, entity->predicted);
  }

  void check_mark(std::size_t n, const std::string& state,
                  const std::optional<realtime::Predicted>& mark) {
    if (mark) truth_.story.count("predicted states read");
    if (mark.has_value() != state.starts_with("guess") || (mark && mark->confidence != kConfidence))
      truth_.found("realtime", fmt::format("{} read '{}' with a wrong mark", name(n), state));
  }

  void watch_later(std::size_t n) {
    later(n, 500, [this, n] {
      call(n, realtime::JoinCall{.rate = kRate}, [this, n](const Delivery& delivery) {
        if (holds_alternative<CommandFailed>(delivery)) return watch_later(n);
        compare_later(n);
      });
    });
  }

  void update_later(std::size_t n) {
    later(n, 1'500, [this, n] {
      if (faults_over()) return;
      const bool guess = random_.chance(1, 2);
      const std::int64_t number = ++senders_[n].updates;
      realtime::Update update{.key = senders_[n].key,
                              .data = fmt::format("{} {}", guess ? "guess" : "real", number)};
      if (guess)
        update.predicted = {kConfidence,
                            realtime::Duration(random_.between(1, kLifetimeMillisMax))};
      call(n, update, [this, n, number](const Delivery& delivery) {
        const auto* answer = response_as<realtime::Answer>(delivery);
        if (answer == nullptr || !answer->state) return;
        check_mark(n, *answer->state, answer->predicted);
        if (answer->ok()) check_replaced(n, number);
      });
      update_later(n);
    });
  }

  // Once update `number` is applied, no earlier guess may show.
  void check_replaced(std::size_t n, std::int64_t number) {
    call(n, realtime::Update{realtime::UpdateKind::kSnapshot},
         [this, n, number](const Delivery& delivery) {
           const auto* snapshot = response_as<realtime::Snapshot>(delivery);
           if (snapshot == nullptr) return;
           for (const realtime::Entity& entity : snapshot->entities) {
             check_mark(n, entity.state, entity.predicted);
             if (entity.key == senders_[n].key && entity.predicted &&
                 std::stoll(entity.state.substr(entity.state.find(' '))) < number)
               truth_.found("realtime", fmt::format("{}: '{}' outlived update {}", name(n),
                                                    entity.state, number));
           }
         });
  }

  // In the end every prediction has expired, and the view shows the real state.
  void compare_later(std::size_t n) {
    later(n, 2'000, [this, n] {
      call(n, realtime::ViewCall{}, [this, n](const Delivery& delivery) {
        const auto* view = response_as<realtime::View>(delivery);
        if (view == nullptr) return watch_later(n);
        for (const auto& [key, state] : view->predicted) {
          const auto mark = view->marks.find(key);
          check_mark(n, state,
                     mark != view->marks.end() ? std::optional(mark->second) : std::nullopt);
        }
        if (!faults_over() || !view->marks.empty()) return compare_later(n);
        compare(n, *view);
      });
    });
  }

  void compare(std::size_t n, const realtime::View& view) {
    call(n, realtime::Update{realtime::UpdateKind::kSnapshot},
         [this, n, view](const Delivery& delivery) {
           const auto* snapshot = response_as<realtime::Snapshot>(delivery);
           if (snapshot == nullptr || !shows(view, *snapshot)) return compare_later(n);
           senders_[n].converged = true;
           call(n, realtime::LeaveCall{});
         });
  }

  std::vector<Sender> senders_ =
      std::vector<Sender>(std::min(plan_.agents - plan_.observers, kMostSenders));
};

}  // namespace

std::unique_ptr<Checker> make_realtime_guesses(World& world) {
  return std::make_unique<RealtimeGuesses>(world);
}

}  // namespace waggle::sim
