#include "protocol/writes/conditions.h"

#include <cstdint>
#include <variant>

#include "base/limits.h"

namespace waggle {
namespace {

// The kinds before it are the alternatives of Expect.
constexpr std::uint8_t kDependenciesFollow = 4;

}  // namespace

void write_conditions(ByteWriter& out, const Entry& entry) {
  if (!entry.dependencies.empty()) {
    out.u8(kDependenciesFollow);
    out.number(entry.dependencies.size());
    for (const auto& [key, version] : entry.dependencies) {
      out.string(key.value());
      out.number(version.value());
    }
  }
  out.u8(static_cast<std::uint8_t>(entry.expect.index()));
  if (const auto* version = std::get_if<ExpectVersion>(&entry.expect))
    out.number(version->version.value());
  if (const auto* mine = std::get_if<ExpectMine>(&entry.expect)) out.number(mine->seq.value());
}

void read_conditions(ByteReader& in, Entry& entry) {
  std::uint8_t kind = in.u8();
  if (kind == kDependenciesFollow) {
    for (std::uint64_t left = in.number(limits::kDependencies); left > 0 && !in.failed(); --left)
      entry.dependencies.push_back({Key(in.string(limits::kKeyBytes)), Revision(in.number())});
    if (entry.dependencies.empty()) in.fail("expected at least one dependency");
    kind = in.u8();
    if (kind == 0) return;
  }
  if (kind == 1)
    entry.expect.emplace<ExpectVersion>(Revision(in.number()));
  else if (kind == 2)
    entry.expect.emplace<ExpectMine>(Seq(in.number()));
  else if (kind == 3)
    entry.expect.emplace<ExpectUnchanged>();
  else
    in.fail("unknown condition");
}

}  // namespace waggle
