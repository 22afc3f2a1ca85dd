#include "examples/arena/game.h"

#include <cmath>
#include <sstream>
#include <stdexcept>

namespace arena {
namespace {

constexpr double kStride = 8;  // per input: 4.8 m/s at 60 Hz
constexpr double kHitRadius = 40;
constexpr double kKnockback = 10;

std::string to_text(Point point) {
  std::ostringstream text;
  text << '[' << std::lround(point.real()) << ',' << std::lround(point.imag()) << ']';
  return text.str();
}

Point unit(Point vector) {
  return vector == Point() ? vector : vector / std::sqrt(std::norm(vector));
}

void shoot(const std::string& shooter, Point from, Point aim, waggle::realtime::Scene& scene) {
  for (const std::string& key : scene.keys()) {
    const auto seen = scene.rewound(key);
    if (key == shooter || !seen || std::norm(parse_point(*seen) - aim) > kHitRadius * kHitRadius)
      continue;
    scene.put(key, to_text(parse_point(*scene.get(key)) + kKnockback * unit(aim - from)));
    return scene.reply(kHit);
  }
}

}  // namespace

Point parse_point(const std::string& text) {
  std::istringstream in(text);
  char punctuation = 0;
  double x = 0;
  double y = 0;
  if (in >> punctuation >> x >> punctuation >> y) return {x, y};
  throw std::invalid_argument("expected [x,y]");
}

std::string spawn_at(Point position) {
  return 'p' + to_text(position);
}

std::string run_towards(Point direction) {
  return 'r' + to_text(100.0 * direction);
}

std::string shoot_at(Point aim) {
  return 's' + to_text(aim);
}

waggle::Expected<void> step(const waggle::realtime::Input& input, waggle::realtime::Scene& scene) {
  using enum waggle::StatusCode;
  if (input.key != input.agent) return std::unexpected(waggle::Failure{kDenied, "not your player"});
  const char action = input.data.at(0);
  const Point point = parse_point(input.data.substr(1));
  const auto player = scene.get(input.key);
  if (action == 'p' && !player) {
    scene.put(input.key, to_text(point));
  } else if (action == 'r' && player) {
    scene.put(input.key, to_text(parse_point(*player) + kStride * unit(point)));
  } else if (action == 's' && player) {
    shoot(input.key, parse_point(*player), point, scene);
  } else {
    return std::unexpected(waggle::Failure{kRejected, "the action is not possible"});
  }
  return {};
}

}  // namespace arena
