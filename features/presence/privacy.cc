#include "features/presence/privacy.h"

#include <algorithm>
#include <bit>

#include "base/glob.h"
#include "base/hash.h"
#include "base/prng.h"
#include "features/presence/checks.h"
#include "features/presence/geometry.h"
#include "protocol/sessions/instance.h"

namespace waggle::presence {
namespace {

constexpr double kDefaultAnonymityCell = 100;

double cell_size(const Privacy& privacy) {
  const double size = std::max({privacy.precision, privacy.cloak, privacy.noise});
  return size == 0 && privacy.k_anonymity > 1 ? kDefaultAnonymityCell : size;
}

}  // namespace

bool admits(const Privacy& privacy, std::string_view reader) {
  const AgentId owner = owner_of_instance(AgentId(reader));
  const auto matches = [&](const std::string& glob) {
    return glob_match(glob, reader) || glob_match(glob, owner.value());
  };
  return std::ranges::none_of(privacy.deny, matches) &&
         (!privacy.allow || std::ranges::any_of(*privacy.allow, matches));
}

double accuracy_of(const Privacy& privacy) {
  return cell_size(privacy) + privacy.noise;
}

Position anonymize(const Anonymizer& anonymizer, const ExactPosition& exact) {
  Position result;
  try {
    result = anonymizer.disclose(exact);
  } catch (...) {
    return {};
  }
  const bool valid = result.system == exact.position.system && check_position(result) &&
                     distance(result, exact.position) <= anonymizer.accuracy;
  return valid ? result : Position();
}

Position privacy_cell(const Privacy& privacy, const Position& exact, const Position& previous) {
  if (previous && distance(previous, exact) < privacy.cloak) return previous;
  return cell_center(exact, cell_size(privacy));
}

Position with_noise(const Privacy& privacy, const Position& cell, std::string_view entity,
                    std::uint64_t secret) {
  if (privacy.noise == 0) return cell;
  CanonicalBytes seed;
  seed.u64(secret);
  // The members of an anonymity group must stay indistinguishable.
  seed.text(privacy.k_anonymity > 1 ? "" : entity);
  for (const double coordinate : cell.coordinates)
    seed.u64(std::bit_cast<std::uint64_t>(coordinate));
  Prng random(std::bit_cast<std::array<std::uint64_t, 4>>(chain_hash(seed.bytes()))[0]);

  constexpr std::int64_t kSteps = 1 << 20;
  Vector offset{};
  do {
    for (std::size_t axis = 0; axis < dimensions(cell.system); ++axis)
      offset[axis] = privacy.noise * static_cast<double>(random.between(-kSteps, kSteps)) / kSteps;
  } while (!Ball{{}, privacy.noise}.contains(offset));
  return displaced(cell, offset);
}

}  // namespace waggle::presence
