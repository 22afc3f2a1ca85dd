// The merge engine by itself, in this process, on one core: maps, and a text typed edit
// by edit.

#include <stdexcept>

#include <fmt/format.h>
#include <zstd.h>

#include "base/limits.h"
#include "base/prng.h"
#include "bench/rows.h"
#include "bench/trace.h"
#include "crdt/rules/merge_type.h"
#include "crdt/value_bytes.h"
#include "crdt/value_delta.h"

namespace waggle::bench {
namespace {

constexpr std::size_t kKeys = 10'000;

template <typename R>
auto must(R result) {
  if (!result) throw std::runtime_error(result.error().text);
  if constexpr (!std::is_void_v<typename R::value_type>) return *std::move(result);
}

std::string key_of(std::size_t i) {
  return fmt::format("key{:05}", i);
}
std::string value_of(std::size_t i) {
  return fmt::format("value-{:015}", i);
}

Row row_of(std::string name, double value, std::string unit, std::string goal, bool reached) {
  Row row{.name = std::move(name), .value = summarise({value}), .unit = std::move(unit)};
  row.goal = std::move(goal);
  if (!row.goal.empty()) row.reached = reached;
  return row;
}

template <typename Work>
double seconds(const Work& work) {
  const double begin = now_micros();
  work();
  return (now_micros() - begin) / 1e6;
}

// ---- committed values --------------------------------------------------------------------------

void measure_committed_map(Run& run) {
  const std::size_t writes = run.quick ? 100'000 : 1'000'000;
  Author author{AgentId("scout"), Incarnation(1), {}, {}, {}, {}};
  Value value = Map{};
  std::uint64_t revision = 0;
  const auto set = [&](std::size_t key) {
    const Dot dot{Revision(++revision), 0, {author.agent, author.incarnation, Seq(revision)}};
    author.seen = Revision(revision - 1);
    author.hlc = Hlc::of(1'700'000'000'000 + revision, 0);
    Verdict verdict =
        merge_op(field_op({key_of(key)}, PutOp{ContentType::kText, value_of(revision)}), &value,
                 {author, dot, {}});
    value = *std::move(verdict.value);
  };
  for (std::size_t key = 0; key < kKeys; ++key) set(key);
  Prng random(1);
  const double taken = seconds([&] {
    for (std::size_t i = 0; i < writes; ++i) set(random.below(kKeys));
  });
  run.report.add(
      row_of("resolver.committed.set", static_cast<double>(writes) / taken, "/s", "", true));
  const Value before = value;
  for (std::size_t i = 0; i < 10; ++i) set(i * 997);
  std::string delta;
  const double made = seconds([&] { delta = encode_delta(before, value).value(); });
  run.report.add(row_of("resolver.committed.delta", static_cast<double>(delta.size()), "B",
                        "10 fields of 10,000 after the overwrites", true));
  run.report.add(row_of("resolver.committed.diff", made * 1e6, "us", "", true));
  const Value held = must(decode_value(ValueType::kMap, encode_value(before)));
  Value after;
  const double applied = seconds([&] { after = must(apply_delta(held, delta)); });
  if (!(after == value)) throw std::runtime_error("the delta gives another map");
  run.report.add(row_of("resolver.committed.apply", applied * 1e6, "us", "", true));
}

// ---- text --------------------------------------------------------------------------------------

// For storing: slower than what travels, and smaller.
std::size_t stored_bytes(const std::string& bytes) {
  constexpr int kLevel = 9;
  std::string packed(ZSTD_compressBound(bytes.size()), '\0');
  return ZSTD_compress(packed.data(), packed.size(), bytes.data(), bytes.size(), kLevel);
}

void measure_text(Run& run) {
  const Trace trace = run.trace.empty() ? generated_trace() : read_trace(run.trace);
  Sequence text;
  std::uint64_t revision = 0;
  Writer writer{AgentId("author"), Incarnation(1), {}};
  const double taken = seconds([&] {
    for (const Patch& patch : trace.patches) {
      writer.seq = Seq(++revision);
      SequenceEdit edit{patch.at, patch.removed, {}};
      if (!patch.inserted.empty()) edit.inserted = {patch.inserted};
      must(text.edit({edit}, Dot{Revision(revision), 0, writer},
                     {Revision(revision - 1), [](const Dot&) { return false; }}));
    }
  });
  if (text.text() != trace.end) throw std::runtime_error("the trace ends in another text");
  const double rate = static_cast<double>(trace.patches.size()) / taken;
  run.report.add(row_of("resolver.text.edits", rate, "/s", "at least 400,000/s", rate >= 4e5));
  const std::string whole = encode(text);
  const std::size_t stored = stored_bytes(whole);
  run.report.add(row_of("resolver.text.history", static_cast<double>(stored), "B",
                        "with history: up to 160 kB", stored <= 160'000));
  const double load = seconds([&] { must(decode_sequence(whole, limits::kFrameBytes)); });
  run.report.add(row_of("resolver.text.load", load * 1e3, "ms", "", true));
  text.fold(Revision(revision));
  const std::size_t trimmed = stored_bytes(encode(text));
  // The letters of the generated one are drawn at random, so they can't be packed as prose can.
  const std::string goal = run.trace.empty() ? "" : "without: up to 66 kB";
  run.report.add(
      row_of("resolver.text.trimmed", static_cast<double>(trimmed), "B", goal, trimmed <= 66'000));
}

// What others must wait for while one writes who had not seen what the text became.
void measure_late_text(Run& run) {
  constexpr std::uint64_t kUnseen = 4000;
  Sequence text;
  std::uint64_t revision = 0;
  const auto edit = [&](const char* agent, const std::vector<SequenceEdit>& edits) {
    const Writer writer{AgentId(agent), Incarnation(1), Seq(++revision)};
    must(
        text.edit(edits, Dot{Revision(revision), 0, writer},
                  {Revision(1), [&](const Dot& dot) { return dot.writer.agent == writer.agent; }}));
  };
  edit("ada", {{0, 0, {"[]"}}});
  const double burst = seconds([&] {
    for (std::uint64_t i = 0; i < kUnseen; ++i) edit("bob", {{1 + 2 * i, 0, {"xy"}}});
  });
  run.report.add(row_of("resolver.text.burst", burst * 1e3, "ms", "up to 50 ms", burst <= 0.05));
  const std::vector<SequenceEdit> many(limits::kEdits, SequenceEdit{1, 0, {"q"}});
  const double late = seconds([&] { edit("cy", many); });
  run.report.add(row_of("resolver.text.late", late * 1e3, "ms", "up to 50 ms", late <= 0.05));
}

}  // namespace

void measure_resolver(Run& run) {
  if (!run.wanted("resolver")) return;
  run.report.section(
      "the merge engine in memory, on one core",
      "committed.*: a committed map of 10,000 fields, written and taken apart. text.*: "
      "a "
      "text typed one edit a commit (generated, or --trace FILE), its bytes with history and "
      "without, packed by zstd at level 9; 4,000 edits in a row by one writer, and 4,096 of one "
      "operation by another who had not seen them.");
  measure_committed_map(run);
  measure_text(run);
  measure_late_text(run);
}

}  // namespace waggle::bench
