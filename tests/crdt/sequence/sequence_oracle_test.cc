// Random schedules of several authors against the oracle of sequence_world.h. WAGGLE_SCHEDULES and
// WAGGLE_SEED choose how many and which.

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "tests/crdt/sequence/sequence_world.h"
#include "tests/tier.h"

namespace waggle {
namespace {

BOOST_AUTO_TEST_SUITE(sequence_oracle_test)

using sequence_laws::World;

void run_schedules(SequenceUnit unit) {
  const std::uint64_t schedules = tier::schedules();
  const std::uint64_t first = tier::first_seed();
  for (std::uint64_t seed = first; seed < first + schedules; ++seed) {
    BOOST_TEST_INFO_SCOPE("WAGGLE_SCHEDULES=1 WAGGLE_SEED=" << seed);
    Prng random(seed);
    World world(random, unit, 1 + random.below(4), random.chance(1, 2));
    for (std::uint64_t steps = 4 + random.below(20); steps > 0; --steps) world.step();
    world.finish();
  }
}

// ---- what is told in one number ----------------------------------------------------------------

struct LateWriter {
  std::string agent;
  Revision seen;
  std::uint64_t seq = 0;
  std::uint64_t own_through = 0;
};

// Edits of one operation: half of them at about one place, as of who types there.
std::vector<SequenceEdit> edits_at_one_place(Prng& random, SequenceUnit unit, std::uint64_t size) {
  std::vector<SequenceEdit> edits(1 + (random.chance(1, 4) ? random.below(60) : random.below(3)));
  std::uint64_t place = random.below(size + 1);
  for (SequenceEdit& edit : edits) {
    if (random.chance(1, 8)) place = random.below(size + 1);
    edit.at = std::min(place, size);
    if (random.chance(1, 3))
      edit.removed = random.below(std::min<std::uint64_t>(size - edit.at, 9) + 1);
    size -= edit.removed;
    if (edit.removed > 0 && random.chance(1, 2)) continue;
    // Drawn one after the other: compilers differ in the order in which they evaluate arguments.
    const auto typed = static_cast<char>('a' + random.below(26));
    std::string piece(1 + random.below(3), typed);
    size += piece.size();
    if (random.chance(1, 2)) place += piece.size();
    if (unit == SequenceUnit::kScalar)
      edit.inserted = {std::move(piece)};
    else
      for (const char letter : piece) edit.inserted.emplace_back(1, letter);
  }
  return edits;
}

// What becomes of so many operations: their results, bytes and hashes.
Hash128 digest_of_merges(std::uint64_t seed, SequenceUnit unit, int operations) {
  Prng random(seed);
  std::vector<LateWriter> writers;
  for (const char* agent : {"ada", "bob", "cy", "dot"}) writers.push_back({agent, {}, 0, 0});
  Sequence sequence(unit);
  Revision head;
  Hash128 digest;
  const auto add = [&](std::string bytes) {
    bytes += to_hex(digest);
    digest = hash128(bytes);
  };
  for (int i = 0; i < operations; ++i) {
    LateWriter& writer = writers[random.below(writers.size())];
    if (random.chance(1, 6)) writer.seen = head;
    if (random.chance(7, 8)) writer.own_through = writer.seq;
    // The author's own view is near to what stands: where it is shorter, the edit is refused.
    const std::uint64_t size = sequence.size() - random.below(sequence.size() / 8 + 1);
    const Dot dot{head.next(), 0, {AgentId(writer.agent), Incarnation(1), Seq(writer.seq + 1)}};
    const Sequence::Author author{writer.seen, [&writer](const Dot& asked) {
                                    return asked.writer.agent == AgentId(writer.agent) &&
                                           asked.writer.seq.value() <= writer.own_through;
                                  }};
    if (random.chance(1, 100) && sequence.reaches(author.seen)) {
      if (!sequence.remove_seen(author, dot)) continue;
    } else if (const Status done =
                   sequence.edit(edits_at_one_place(random, unit, size), dot, author);
               !done) {
      add("refused");
      continue;
    }
    head = head.next();
    ++writer.seq;
    if (random.chance(1, 60)) {
      Revision floor = head;
      for (const LateWriter& one : writers) floor = std::min(floor, one.seen);
      sequence.fold(floor);
    }
    add(to_hex(sequence.hash()) + std::to_string(sequence.bytes()));
    if (i % 16 == 0) add(encode(sequence));
  }
  sequence.check_invariants();
  add(encode(sequence));
  return digest;
}

BOOST_AUTO_TEST_CASE(random_schedules_of_a_text_give_what_the_tree_of_the_paper_gives) {
  run_schedules(SequenceUnit::kScalar);
}
BOOST_AUTO_TEST_CASE(random_schedules_of_a_list_give_what_the_tree_of_the_paper_gives) {
  run_schedules(SequenceUnit::kElement);
}

// So long that spans stand in several chunks, and that what some have seen is long folded for
// others.
BOOST_AUTO_TEST_CASE(long_schedules_give_what_the_tree_of_the_paper_gives) {
  const auto run = [](std::uint64_t seed) {
    BOOST_TEST_INFO_SCOPE("WAGGLE_SCHEDULES=1 WAGGLE_SEED=" << seed);
    Prng random(seed);
    World world(random, SequenceUnit::kScalar, 3, seed % 2 == 0);
    for (int steps = 0; steps < 250; ++steps) world.step();
    world.finish();
  };
  const std::uint64_t schedules = tier::schedules() / 400;
  const std::uint64_t first = tier::first_seed();
  for (std::uint64_t seed = first; seed < first + std::max<std::uint64_t>(schedules, 1); ++seed)
    run(seed);
  // Where a folded tombstone before a unit with a name was missed.
  for (const std::uint64_t seed : {78, 120, 144}) run(seed);
}

// As a program writes and no person: dozens of edits of one operation where others wrote meanwhile.
BOOST_AUTO_TEST_CASE(operations_of_many_edits_at_one_place_give_what_the_tree_of_the_paper_gives) {
  const std::uint64_t schedules = tier::schedules() / 250;
  const std::uint64_t first = tier::first_seed();
  for (std::uint64_t seed = first; seed < first + std::max<std::uint64_t>(schedules, 1); ++seed) {
    BOOST_TEST_INFO_SCOPE("WAGGLE_SCHEDULES=1 WAGGLE_SEED=" << seed);
    Prng random(seed);
    const SequenceUnit unit = seed % 2 == 0 ? SequenceUnit::kScalar : SequenceUnit::kElement;
    World world(random, unit, 2 + random.below(3), random.chance(1, 4));
    for (int steps = 0; steps < 40; ++steps)
      random.chance(1, 3) ? world.write_many() : world.step();
    world.finish();
  }
}

// Stores and other versions hold what came of merges, to the byte.
BOOST_AUTO_TEST_CASE(merges_give_the_bytes_that_they_have_always_given) {
  struct Known {
    std::uint64_t seed;
    SequenceUnit unit;
    int operations;
    const char* digest;
  };
  for (const Known& known :
       {Known{1, SequenceUnit::kScalar, 250, "803fb72ac877bbe93e07e42dfa1f5114"},
        Known{2, SequenceUnit::kElement, 250, "dca5539675931e87050c8fd93a987408"},
        Known{10, SequenceUnit::kScalar, 1500, "2678e0b056c289a55b78a5a70a3590c2"},
        Known{20, SequenceUnit::kElement, 1500, "9c3c125b001a3d94229c298acd3bdd73"}}) {
    BOOST_TEST_CONTEXT("seed " << known.seed) {
      BOOST_TEST(to_hex(digest_of_merges(known.seed, known.unit, known.operations)) ==
                 known.digest);
    }
  }
}

BOOST_AUTO_TEST_SUITE_END()

}  // namespace
}  // namespace waggle
