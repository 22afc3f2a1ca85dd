#include "protocol/writes/packed_mutations.h"

#include <boost/test/unit_test.hpp>

#include "base/prng.h"

namespace waggle::packed_mutations {
namespace {

Entry random_entry(Prng& random, std::uint64_t number) {
  const std::vector<Op> ops = {PutOp{ContentType::kText, std::string(random.below(300), 'v')},
                               PutOp{ContentType::kJson, "1", ValueType::kMultiRegister},
                               DeleteOp{},
                               DeleteOp{.purge = true},
                               IncrOp{-3},
                               field_op({"f"}, SetAddOp{{"e"}})};
  const std::vector<Expect> expects = {{}, {}, ExpectVersion{Revision(9)}, ExpectMine{Seq(1)}};
  Entry entry{Key("k" + std::to_string(number)),
              expects[random.below(expects.size())],
              ops[random.below(ops.size())],
              {}};
  if (random.chance(1, 4) && !std::holds_alternative<DeleteOp>(entry.op))
    entry.metadata = {{"why", ""}};
  entry.saw_absent = random.chance(1, 4);
  if (random.chance(1, 4)) entry.seen = Revision(random.below(1'000));
  if (random.chance(1, 4)) {
    entry.base.online = random.chance(1, 2);
    entry.base.describe({Seq(random.below(2))}, {random.chance(1, 2)},
                        {Revision(random.below(1'000))});
  }
  return entry;
}

std::vector<Mutation> random_mutations(Prng& random) {
  std::vector<Mutation> mutations;
  Mutation next{Incarnation(random.next()), Seq(2), {Epoch(5), {}, {}}, {}, {}};
  for (std::uint64_t left = 1 + random.below(40); left > 0; --left) {
    next.seq = Seq(next.seq.value() + 1 + random.below(2));
    next.hlc = Hlc::of(1'000'000 + random.below(5), random.below(3));
    if (random.chance(1, 4)) next.context.seen = Revision(random.below(1'000));
    if (random.chance(1, 4)) next.fence = FenceToken(random.below(3));
    next.context.own_through.clear();
    if (random.chance(3, 4))
      next.context.own_through = {{next.incarnation, Seq(next.seq.value() - 1)}};
    next.entries.clear();
    for (std::uint64_t n = 1 + random.below(3); n > 0; --n)
      next.entries.push_back(random_entry(random, n));
    mutations.push_back(next);
  }
  return mutations;
}

Result<std::vector<Mutation>> unpack(std::string bytes) {
  Submit submit;
  submit.packed = std::move(bytes);
  return unpack_mutations(submit);
}

}  // namespace

BOOST_AUTO_TEST_CASE(packed_mutations_read_back_and_truncated_ones_are_refused) {
  Prng random(1);
  for (int n = 0; n < 100; ++n) {
    const std::vector<Mutation> mutations = random_mutations(random);
    const std::string bytes = pack_mutations(mutations);
    const auto read = unpack(bytes);
    if (!read) BOOST_FAIL(read.error().text);
    BOOST_REQUIRE((*read == mutations));
    BOOST_REQUIRE(!unpack(bytes.substr(0, 1 + random.below(bytes.size() - 1))));
    BOOST_REQUIRE(!unpack(bytes + '\0'));
  }
}

BOOST_AUTO_TEST_CASE(a_packed_mutation_gets_the_checks_of_a_plain_one) {
  Prng random(2);
  std::vector<Mutation> mutations = random_mutations(random);
  mutations.back().entries[0].key = Key("\xff");
  BOOST_TEST(!unpack(pack_mutations(mutations)));
}

}  // namespace waggle::packed_mutations
