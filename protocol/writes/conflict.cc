#include "protocol/writes/conflict.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/limits.h"
#include "protocol/values/detached.h"

namespace waggle {

static_assert(limits::kConflictSides <= 26, "sides are letters");

std::size_t value_bytes(const ConflictSide& side) {
  std::size_t bytes = side.value ? side.value->bytes.size() + attached_bytes({}, &*side.value) : 0;
  for (const auto& [name, text] : side.metadata) bytes += name.size() + text.size();
  return bytes;
}

std::size_t value_bytes(const ParkedConflict& conflict) {
  std::size_t bytes = conflict.ancestor ? conflict.ancestor->bytes.size() : 0;
  for (const ConflictSide& side : conflict.sides) bytes += value_bytes(side);
  return bytes;
}

std::string state_of(const ParkedConflict& conflict) {
  // Values are left out, because a client with a group key sees them decrypted.
  CanonicalBytes bytes;
  for (const ConflictSide& side : conflict.sides) {
    bytes.u64(side.version.value());
    bytes.u64(side.hlc.bits);
    bytes.u64(static_cast<std::uint64_t>(side.wall_millis));
  }
  return to_hex(bytes.hash().low);
}

Status check_state(const ParkedConflict& conflict, std::string_view seen) {
  if (state_of(conflict) == seen) return {};
  const std::string name = "C" + std::to_string(conflict.id.value());
  return failed(Code::kConflict, "conflict " + name +
                                     " has changed since it was read: a side was added or "
                                     "replaced; read it again (waggle conflict show " +
                                     name + ")");
}

std::string side_name(std::size_t side) {
  WAGGLE_CHECK(side < limits::kConflictSides);
  return std::string(1, static_cast<char>('A' + side));
}

}  // namespace waggle
