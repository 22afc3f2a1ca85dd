// Two agents play the counting game, each process on a key of its own. The authority is the
// coordinator or the first agent.

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "features/realtime/calls.h"
#include "tests/agent/commands.h"
#include "tests/features/realtime/counting_game.h"
#include "tests/sim/apps/application.h"
#include "tests/sim/apps/applications.h"
#include "tests/sim/realtime_checker.h"

namespace waggle::sim {
namespace {

constexpr const char* kGame = "game";
constexpr std::size_t kMostPlayers = 2;
// Frames at the full rate would outnumber all other messages of a world.
constexpr std::uint64_t kFramesPerSecond = 5;

class RealtimeGame final : public Application {
 public:
  explicit RealtimeGame(World& world) : Application(world) {
    if (!embedded_) return;
    world.configure_coordinator(
        [game = game_](CoordinatorOptions& options) { options.simulations[kGame] = game; });
  }

  [[nodiscard]] bool busy() const override {
    return may_still_converge() &&
           (Application::busy() || !std::ranges::all_of(players_, &Player::converged));
  }
  void at_end(const std::vector<AgentSeen>& /*agents*/) override {
    for (std::size_t n = 0; n < players_.size(); ++n)
      if (!players_[n].converged)
        truth_.found("realtime", name(n) + " never shows the state of the authority");
  }

 private:
  struct Applied {
    std::int64_t sum = 0;
    // Lives of the coordinator's machine. The game's state does not survive a restart.
    std::uint64_t sent_in = 0;
    std::uint64_t answered_in = 0;
  };
  struct Player {
    std::int64_t inputs = 0;
    std::map<std::int64_t, Applied> applied;  // by the number of the input
    bool converged = false;
  };

  void call(std::size_t n, decltype(realtime::Call::what) what, Reply reply = {}) {
    ask(n, realtime::command({kGame, std::move(what)}), std::move(reply));
  }

  void start(std::size_t n) override {
    if (n >= players_.size()) return;
    players_[n] = {};
    join_later(n);
    input_later(n);
    if (n == 0 && !embedded_) claim_later();
  }

  void observe(std::size_t n, const Delivery& delivery) override {
    const auto* lost = get_if<ClaimLost>(&delivery);
    if (n == 0 && lost != nullptr && lost->pattern == realtime::claim_pattern(kGame)) claim_later();
  }

  void claim_later() {
    later(0, 500, [this] {
      if (faults_over()) return;
      const ClaimCommand take =
          claim_command({}, ClaimVerb::kTake, realtime::claim_pattern(kGame), 8'000);
      ask(0, take, [this](const Delivery& delivery) {
        const auto* done = get_if<ClaimDone>(&delivery);
        if (done == nullptr || done->result.code != Code::kCommitted) claim_later();
      });
    });
  }

  void join_later(std::size_t n) {
    later(n, 500, [this, n] {
      call(n, realtime::JoinCall{game_, kFramesPerSecond}, [this, n](const Delivery& delivery) {
        if (holds_alternative<CommandFailed>(delivery)) return join_later(n);
        compare_later(n);
      });
    });
  }

  void input_later(std::size_t n) {
    later(n, 500, [this, n] {
      if (faults_over()) return;
      const realtime::Update input{.kind = realtime::UpdateKind::kInput,
                                   .key = fmt::format("{}-{}", name(n), world_.machine(n).life()),
                                   .data = "+1"};
      call(n, input,
           [this, n, number = ++players_[n].inputs,
            sent_in = world_.coordinator_machine().life()](const Delivery& delivery) {
             const auto* answer = response_as<realtime::Answer>(delivery);
             if (answer == nullptr || !answer->ok()) return;
             const std::int64_t sum = std::stoll(answer->state.value_or("0"));
             on_applied(n, number, {sum, sent_in, world_.coordinator_machine().life()});
           });
      input_later(n);
    });
  }

  void on_applied(std::size_t n, std::int64_t number, const Applied& applied) {
    truth_.story.count("real-time inputs applied");
    auto& all = players_[n].applied;
    all.try_emplace(0);
    const auto added = all.emplace(number, applied).first;
    check_successive(n, *std::prev(added), *added);
    if (std::next(added) != all.end()) check_successive(n, *added, *std::next(added));
  }

  // The inputs in between failed, and each may or may not have been applied.
  void check_successive(std::size_t n, const std::pair<const std::int64_t, Applied>& earlier,
                        const std::pair<const std::int64_t, Applied>& next) {
    const std::int64_t growth = next.second.sum - earlier.second.sum;
    const bool state_kept = !plan_.clears && earlier.second.sent_in == next.second.answered_in;
    if (growth > next.first - earlier.first || (state_kept && growth < 1))
      truth_.found("realtime",
                   fmt::format("{}: input {} made the sum {}, and input {} made it {}", name(n),
                               earlier.first, earlier.second.sum, next.first, next.second.sum));
  }

  // Leaves the game once the view has converged, which ends its traffic.
  void compare_later(std::size_t n) {
    later(n, 2'000, [this, n] {
      if (!faults_over()) return compare_later(n);
      call(n, realtime::Update{realtime::UpdateKind::kSnapshot}, [this, n](const Delivery& answer) {
        const auto* snapshot = response_as<realtime::Snapshot>(answer);
        if (snapshot == nullptr) return compare_later(n);
        call(n, realtime::ViewCall{}, [this, n, state = *snapshot](const Delivery& delivery) {
          const auto* view = response_as<realtime::View>(delivery);
          if (view == nullptr) return join_later(n);
          if (!shows(*view, state)) return compare_later(n);
          players_[n].converged = true;
          call(n, realtime::LeaveCall{});
        });
      });
    });
  }

  const std::shared_ptr<const realtime::Simulation> game_ =
      std::make_shared<const realtime::Simulation>(realtime::counting_game());
  const bool embedded_ = random_.chance(1, 2);
  std::vector<Player> players_ =
      std::vector<Player>(std::min(plan_.agents - plan_.observers, kMostPlayers));
};

}  // namespace

std::unique_ptr<Checker> make_realtime_game(World& world) {
  return std::make_unique<RealtimeGame>(world);
}

}  // namespace waggle::sim
