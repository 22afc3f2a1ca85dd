#pragma once

// The rules of the arena. A state is the JSON array [x,y] in centimetres, so Waggle's default
// interpolation applies.

#include <complex>
#include <string>

#include <waggle/realtime_types.h>

namespace arena {

using Point = std::complex<double>;

inline constexpr const char* kCategory = "arena";
inline constexpr const char* kHit = "hit";

// Throws if the text is not a point.
[[nodiscard]] Point parse_point(const std::string& text);

// Inputs.
[[nodiscard]] std::string spawn_at(Point position);
[[nodiscard]] std::string run_towards(Point direction);
[[nodiscard]] std::string shoot_at(Point aim);

// A shot hits a player who was at the aimed point in the shooter's view, and pushes that player.
waggle::Expected<void> step(const waggle::realtime::Input& input, waggle::realtime::Scene& scene);

}  // namespace arena
