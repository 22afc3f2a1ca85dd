// Any bytes as the key and as the value of an auxiliary row. What decodes must encode stably.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "agent/reading/earlier_versions.h"
#include "agent/writing/refused_work.h"
#include "base/check.h"
#include "coordinator/state/member_entry.h"
#include "memory/rows/store_keys.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_members {
namespace {

using coord::decode_member;
using coord::encode_member;

const Now kNow{Instant() + Millis{5'000}, 1'800'000'000'000};

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const std::optional<AuxRow> row = store_keys::read_aux(input))
    WAGGLE_CHECK(store_keys::aux(*row) == input);
  if (const Result<KeptRefusal> write = agent_core::decode_refusal(input)) {
    const std::string encoded = agent_core::encode_refusal(*write);
    WAGGLE_CHECK(agent_core::encode_refusal(agent_core::decode_refusal(encoded).value()) ==
                 encoded);
  }
  const agent_core::EarlierVersion version = agent_core::decode_earlier_version(input);
  WAGGLE_CHECK(agent_core::decode_earlier_version(encode_earlier_version(version)) == version);
  const Result<coord::MemberEntry> entry = decode_member(input, kNow);
  if (!entry) return;
  const std::string encoded = encode_member(*entry, kNow);
  const Result<coord::MemberEntry> again = decode_member(encoded, kNow);
  WAGGLE_CHECK(again.has_value() && again->state == entry->state);
  WAGGLE_CHECK(encode_member(*again, kNow) == encoded);
}

testing::Seeds seeds() {
  const coord::MemberState state{true, true, false, true, 30'000'000, 16'000};
  const coord::AssignedName name{
      Incarnation(7), Instant(), kNow.monotonic, {{{1, 2}, Instant::never()}, {{3, 4}, Instant()}}};
  return {{"seed_member", encode_member({state, std::nullopt}, kNow)},
          {"seed_assigned", encode_member({state, name}, kNow)},
          {"seed_key", store_keys::aux({SwarmId("bees"), AuxTable::kMembers, "ada", {}})}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_members", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_members
