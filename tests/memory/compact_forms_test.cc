// The compact stored forms of receipts and merge states.

#include <string>

#include <boost/test/unit_test.hpp>

#include "crdt/merge_state_bytes.h"
#include "memory/rows/compact_receipt.h"
#include "tests/memory/rows.h"

namespace waggle::test::compact_forms {
namespace {

MergeState changed_at_random(MergeState state, Prng& random) {
  for (std::uint64_t left = random.below(6); left > 0; --left)
    state.shares[{random.below(3) * 0x1234'5678'9abc,
                  AgentId("agent-" + std::to_string(random.below(20)))}] = {
        static_cast<std::int64_t>(random.next()) >> random.below(64),
        random.chance(1, 3) ? random.next() : 0, random.chance(1, 9) ? random.next() : 0};
  if (random.chance(1, 5))
    std::erase_if(state.shares, [&](const auto&) { return random.chance(1, 3); });
  if (random.chance(1, 3)) state.stamps[random.below(3)] = Hlc{random.next()};
  if (random.chance(1, 3)) state.clock[std::to_string(random.below(3))] = random.below(100);
  return state;
}

ReceiptInput random_input(Prng& random) {
  ReceiptInput input;
  input.agent = AgentId("agent-" + std::to_string(random.below(200)));
  input.version = Revision(random.below(3));
  input.hlc = Hlc{random.chance(1, 2) ? 7 : random.next()};
  input.content = {random.next(), random.next()};
  input.committed = random.chance(1, 4);
  input.ancestor = random.chance(1, 9);
  input.weight = static_cast<std::uint32_t>(random.below(2));
  if (random.chance(2, 3)) {
    input.value = Register{random.chance(1, 2) ? ContentType::kJson : ContentType::kText,
                           std::to_string(random.below(1'000))};
    if (random.chance(9, 10)) input.content = content_hash(*input.value);
  } else if (random.chance(1, 2)) {
    input.typed_value = Counter{random.between(-5, 5)};
  }
  if (random.chance(1, 2)) input.crdt = ValueType::kCounter;
  if (random.chance(1, 4)) input.merge_state = changed_at_random({}, random);
  if (random.chance(1, 9)) input.merge_state.reset();
  return input;
}

}  // namespace

BOOST_AUTO_TEST_CASE(a_merge_state_reads_back_from_its_base_and_from_itself) {
  Prng random(3);
  MergeState base;
  for (int n = 0; n < 500; ++n) {
    const MergeState state = changed_at_random(base, random);
    ByteWriter out;
    write_merge_state(out, state, &base);
    for (const MergeState* const known : {&std::as_const(base), &state}) {
      ByteReader in("merge state", out.view());
      BOOST_REQUIRE((read_merge_state(in, known) == state));
      BOOST_REQUIRE(in.finish().has_value());
    }
    base = state;
  }
}

BOOST_AUTO_TEST_CASE(a_receipt_reads_back_and_a_truncated_one_is_corrupt) {
  Prng random(4);
  for (std::uint32_t n = 0; n < 200; ++n) {
    Receipt receipt = receipt_row("bees", "key", 1 + n, n % 2).receipt;
    receipt.round = RoundId(random.next());
    receipt.electorate = random.below(3);
    receipt.rule_version = static_cast<std::uint8_t>(n % 3);
    receipt.merged_at = Revision(random.below(3));
    for (std::uint64_t left = random.below(8); left > 0; --left)
      receipt.inputs.push_back(random_input(random));
    const std::string bytes = encode_compact_receipt(receipt);
    BOOST_REQUIRE(is_compact_receipt(bytes) && !is_compact_receipt(encode_stored(receipt)));
    BOOST_REQUIRE((decode_compact_receipt(receipt.key, bytes).value() == receipt));
    if (receipt.rule_version == 0)  // as 0.5.0 stored it
      BOOST_REQUIRE(
          (decode_compact_receipt(receipt.key, '\xfe' + bytes.substr(2)).value() == receipt));
    const auto cut =
        decode_compact_receipt(receipt.key, bytes.substr(0, random.below(bytes.size())));
    BOOST_REQUIRE((!cut && cut.error().code == Code::kCorrupt));
  }
}

}  // namespace waggle::test::compact_forms
