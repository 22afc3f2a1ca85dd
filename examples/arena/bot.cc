#include "examples/arena/bot.h"

#include <iterator>
#include <numbers>
#include <utility>

namespace arena {
namespace {

constexpr unsigned kFramesPerTurn = 20;
constexpr unsigned kFramesPerShot = 30;

}  // namespace

Bot::Bot(const std::string& endpoint, unsigned number, bool predicts)
    : random_(number),
      agent_(must(waggle::SwarmAgent::open({.coordinator = endpoint,
                                            .swarm = kCategory,
                                            .agent = "bot" + std::to_string(number),
                                            .partial = true}))),
      world_(*agent_, kCategory) {
  must(agent_->wait_attached(std::chrono::minutes(1)));
  must(world_.join({.step = predicts ? step : nullptr}));
  must(world_.apply({waggle::realtime::UpdateKind::kInput, agent_->id(),
                     spawn_at(std::polar(1'000.0, 1.0 * number))}));
}

void Bot::send(std::string input, double view_tick) {
  must(world_.send({.kind = waggle::realtime::UpdateKind::kInput,
                    .key = agent_->id(),
                    .data = std::move(input),
                    .view_tick = view_tick},
                   [this, action = actions_.size()](const auto& answer) {
                     const std::lock_guard lock(mutex_);
                     answers_.emplace(action, answer);
                   }));
}

void Bot::play_frame(unsigned frame) {
  if (frame % kFramesPerTurn == 0)
    heading_ = std::uniform_real_distribution(0.0, 2 * std::numbers::pi)(random_);
  send(run_towards(std::polar(1.0, heading_)));
  waggle::realtime::View view = must(world_.view());
  actions_.push_back({.shown = parse_point(view.predicted.at(agent_->id()))});

  auto& others = view.interpolated;
  others.erase(agent_->id());
  if (others.empty() || random_() % kFramesPerShot != 0) return;
  const auto target = std::next(others.begin(), static_cast<int>(random_() % others.size()));
  send(shoot_at(parse_point(target->second)), view.tick);
  actions_.push_back({.shot = true});
}

bool Bot::all_answered() {
  const std::lock_guard lock(mutex_);
  return answers_.size() == actions_.size();
}

bool Bot::converged() {
  std::map<std::string, std::string> truth;
  for (const auto& entity : must(world_.snapshot()).entities) truth[entity.key] = entity.state;
  const waggle::realtime::View view = must(world_.view());
  return view.predicted == truth && view.interpolated == truth;
}

void Bot::add_to(Score& score) {
  const std::lock_guard lock(mutex_);
  for (const auto& [action, answer] : answers_) {
    if (!answer) {
      ++score.failed;
    } else if (actions_[action].shot) {
      score.shots.push_back(*answer);
    } else {
      score.errors.push_back(std::abs(parse_point(*answer->state) - actions_[action].shown));
    }
  }
}

}  // namespace arena
