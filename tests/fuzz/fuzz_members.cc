// Any bytes as the key and as the value of an auxiliary row. What decodes must encode stably.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "agent/reading/earlier_versions.h"
#include "agent/writing/refused_work.h"
#include "base/check.h"
#include "coordinator/offers/last_offers.h"
#include "coordinator/state/member_entry.h"
#include "memory/rows/store_keys.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_members {
namespace {

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  if (const std::optional<AuxRow> row = store_keys::read_aux(input))
    WAGGLE_CHECK(store_keys::aux(*row) == input);
  if (const Result<KeptRefusal> write = decode_fields<KeptRefusal>(input)) {
    const std::string encoded = encode_fields(*write);
    WAGGLE_CHECK(encode_fields(decode_fields<KeptRefusal>(encoded).value()) == encoded);
  }
  if (auto write = decode_fields<agent_core::StoredWrite>(input)) {
    const std::string encoded = encode_fields(*write);
    WAGGLE_CHECK(encode_fields(decode_fields<agent_core::StoredWrite>(encoded).value()) == encoded);
    if (const std::optional<Mutation> mutation = write->mutation();
        mutation && !mutation->entries.empty()) {
      (void)write->purge({{mutation->entries.front().key, write->at.revision}});
      WAGGLE_CHECK(write->mutation().has_value());
    }
  }
  if (const auto version = decode_fields<agent_core::EarlierVersion>(input))
    WAGGLE_CHECK(decode_fields<agent_core::EarlierVersion>(encode_fields(*version)).value() ==
                 *version);
  if (const auto state = decode_fields<coord::MemberState>(input))
    WAGGLE_CHECK(decode_fields<coord::MemberState>(encode_fields(*state)).value() == *state);
  if (const auto last = decode_fields<coord::LastOffer>(input))
    WAGGLE_CHECK(decode_fields<coord::LastOffer>(encode_fields(*last)).value() == *last);
}

testing::Seeds seeds() {
  const coord::MemberState state{true, true, false, true, 30'000'000, 16'000};
  Mutation mutation{
      Incarnation(1), Seq(2), {}, {}, {{Key("k"), {}, PutOp{ContentType::kText, "value"}, {}}}};
  mutation.entries.front().expires_millis = 5;
  mutation.resends = {Epoch(3), Revision(4)};
  agent_core::StoredWrite write;
  write.set(mutation);
  return {
      {"seed_stored_write", encode_fields(write)},
      {"seed_member", encode_fields(state)},
      {"seed_last_offer", encode_fields(coord::LastOffer{7, {1}, {2}, Revision(3), true, true})},
      {"seed_key", store_keys::aux({SwarmId("bees"), AuxTable::kMembers, "ada", {}})}};
}

const bool kAdded = testing::add_fuzz_target({"fuzz_members", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_members
