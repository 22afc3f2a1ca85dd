// Any bytes as a stored row of spent offers, an early decision or a report. A coordinator must
// start from it, and serve the member that it may name.

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/check.h"
#include "coordinator/rounds/stored_report.h"
#include "tests/coordinator/bench_of_rounds.h"
#include "tests/fuzz/target.h"

namespace waggle::fuzz_round_rows {
namespace {

// The store after a quorum that did not wait for its third member.
const CoordinatorState& decided() {
  static const CoordinatorState state = [] {
    RoundBench bench({"a", "b", "c"}, RoundBench::with_quorum());
    const RoundId round = bench.ask("a", 1, {"q/k"});
    for (const char* member : {"a", "b"})
      bench.answer(member, round, {RoundBench::offers("q/k", "v", 1)});
    CoordinatorState stored = bench.stored();
    for (const AuxRow* row : bench.rows<AuxRow>()) stored.aux.push_back(*row);
    return stored;
  }();
  return state;
}

void try_input(const std::uint8_t* data, std::size_t size) {
  const std::string input(reinterpret_cast<const char*>(data), size);
  if (const MessagePtr report = coord::decode_report(input))
    WAGGLE_CHECK(coord::decode_report(coord::encode_report(get_as<SyncReport>(*report))) !=
                 nullptr);
  CoordinatorState state = decided();
  for (AuxRow& row : state.aux) row.value = input;
  RoundBench bench({"a", "c"}, RoundBench::with_quorum(), std::move(state));
  const RoundId round = bench.ask("a", 1, {"q/k"});
  for (const char* member : {"a", "c"}) {
    bench.receive(member, AgentHeartbeat{bench.session(member), 1, {}, {}, {}, {}, Hlc{1}});
    bench.answer(member, round, {RoundBench::offers("q/k", "v", 1)});
  }
  bench.wait(100'000);
}

testing::Seeds seeds() {
  testing::Seeds all;
  for (const AuxRow& row : decided().aux)
    all[std::string("seed_") + std::to_underlying(row.table)] = row.value;
  return all;
}

const bool kAdded = testing::add_fuzz_target({"fuzz_round_rows", try_input, seeds});

}  // namespace
}  // namespace waggle::fuzz_round_rows
