// Tree moves beside Loro, edits of a large tree, and the traffic of embeddings.

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <fstream>
#include <numeric>
#include <random>
#include <stdexcept>

#include <fmt/format.h>
#include <waggle/tree.h>

#include "base/prng.h"
#include "bench/rows.h"
#include "bench/swarm.h"
#include "features/tree/planner.h"
#include "features/tree/rules.h"

namespace waggle::bench {
namespace {

using TreeMoves = std::vector<std::pair<std::size_t, std::size_t>>;  // node and new parent
constexpr std::chrono::seconds kTreeTimeout{120};

template <typename Outcome>
auto tree_result(Outcome outcome) {
  if (!outcome) throw std::runtime_error(outcome.error().text);
  return *std::move(outcome);
}

// Omits moves that would make a cycle, because Loro reports them with a costly exception.
TreeMoves random_moves(std::size_t nodes, std::size_t count) {
  Prng random(1);
  std::vector<std::size_t> parents(nodes, nodes);
  TreeMoves moves;
  while (moves.size() < count) {
    const std::size_t node = random.below(nodes);
    const std::size_t parent = random.below(nodes);
    std::size_t above = parent;
    while (above != nodes && above != node) above = parents[above];
    if (above == node) continue;
    parents[node] = parent;
    moves.emplace_back(node, parent);
  }
  return moves;
}

// Validates, plans and applies each move, and keeps its write, as Loro keeps its operation.
double time_tree_moves(std::size_t nodes, const TreeMoves& moves) {
  tree::Index index("t");
  std::vector<tree::Plan> log;
  const auto apply = [&](const tree::Call& call) {
    tree_result(tree::check_call(call));
    log.push_back(tree_result(tree::plan_edit(index, call)));
    for (const Entry& entry : log.back().writes.front()) {
      auto record = std::make_shared<Record>();
      record->value = *tree::register_written(entry.op);
      index.apply(entry.key, std::move(record));
    }
  };
  for (std::size_t i = 0; i < nodes; ++i) apply({"t", tree::NewNode{std::to_string(i)}});
  const double begin = now_micros();
  for (const auto& [node, parent] : moves)
    apply({"t", tree::MoveNode{std::to_string(node), {std::to_string(parent)}}});
  return now_micros() - begin;
}

void measure_tree_moves(Run& run, std::size_t nodes) {
  const TreeMoves moves = random_moves(nodes, run.quick ? 5'000 : 100'000);
  const auto rate = [&](double micros) { return static_cast<double>(moves.size()) * 1e6 / micros; };
  Samples rates(3);
  for (double& sample : rates) sample = rate(time_tree_moves(nodes, moves));
  Row row{fmt::format("tree.moves.{}", nodes), summarise(rates), "/s"};
  if (const char* script = std::getenv("WAGGLE_LORO_SCRIPT")) {
    const ScratchDirectory scratch;
    std::ofstream file(scratch.path("moves"));
    for (const auto& [node, parent] : moves) file << node << ' ' << parent << '\n';
    file.close();
    Child loro({"/usr/bin/env", "node", script, std::to_string(nodes), scratch.path("moves")});
    row.baseline = rate(std::stod(loro.read_line(120)));
    row.ratio = row.value.median / *row.baseline;
    row.goal = "at least 1";
    row.reached = *row.ratio >= 1;
  }
  run.report.add(std::move(row));
}

struct BenchTree {
  BenchTree(std::size_t nodes, const std::optional<IntervalConfig>& interval)
      : agent(tree_result(SwarmAgent::open({.coordinator = coordinator.endpoint(),
                                            .swarm = kSwarmName,
                                            .agent = "editor",
                                            .interval = interval}))) {
    tree_result(agent->wait_attached(kTreeTimeout));
    for (std::size_t i = 0; i < nodes; ++i) {
      const std::string parent = i < 10 ? "" : std::to_string(i / 10);
      tree_result(notes.create({std::to_string(i), {parent}, "a short note"}));
      if (i % 1'000 == 999) sync();
    }
    sync();
    if (tree_result(notes.list()).size() != nodes) throw std::runtime_error("nodes are missing");
  }
  void sync() const {
    tree_result(agent->flush(kTreeTimeout));
    tree_result(agent->catch_up(kTreeTimeout));
  }

  Coordinator coordinator{""};
  std::unique_ptr<SwarmAgent> agent;
  NodeTree notes{*agent, "notes"};
};

double tree_edit_micros(std::size_t nodes) {
  BenchTree bench(nodes, std::nullopt);
  Prng random(1);
  Samples micros(500);
  for (double& sample : micros) {
    const std::string leaf = std::to_string(nodes - 1 - random.below(nodes / 2));
    const double begin = now_micros();
    const auto ticket = bench.notes.move(leaf, {std::to_string(random.below(nodes / 2))});
    const WriteResult result = tree_result(bench.agent->wait(tree_result(ticket), kTreeTimeout));
    if (!result.ok()) throw std::runtime_error(result.text);
    sample = now_micros() - begin;
  }
  return median(micros);
}

void measure_tree_edits(Run& run) {
  const std::size_t nodes = run.quick ? 2'000 : 100'000;
  const double small = tree_edit_micros(100);
  const double large = tree_edit_micros(nodes);
  run.report.add(
      {fmt::format("tree.edit.{}", nodes), summarise({large}), "us", small, large / small});
}

double exact_cosine(const std::vector<float>& a, const std::vector<float>& b) {
  const auto dot = [](const auto& x, const auto& y) {
    return std::inner_product(x.begin(), x.end(), y.begin(), 0.0);
  };
  return dot(a, b) / std::sqrt(dot(a, a) * dot(b, b));
}

void measure_embeddings(Run& run, std::size_t dimension) {
  const std::size_t count = run.quick ? 250 : 5'000;
  BenchTree bench(count, IntervalConfig());
  std::mt19937 random(1);
  std::normal_distribution<float> normal;
  tree::Embeddings vectors;
  for (std::size_t i = 0; i < count; ++i)
    std::generate_n(std::back_inserter(vectors[std::to_string(i)]), dimension,
                    [&] { return normal(random); });
  const std::uint64_t before = tcp_bytes();
  tree_result(bench.notes.embed(vectors));
  bench.sync();
  const double bytes = static_cast<double>(tcp_bytes() - before) / static_cast<double>(2 * count);

  double worst = 0;
  double pair_error = 0;
  const std::vector<tree::Node> nodes = tree_result(bench.notes.list({.embeddings = true}));
  if (!std::ranges::all_of(nodes, &tree::Node::has_embedding))
    throw std::runtime_error("embeddings are missing");
  for (std::size_t i = 0; i < count; ++i) {
    const tree::Node& a = nodes[i];
    const tree::Node& b = nodes[(i + 1) % count];
    worst = std::max(worst, 1 - exact_cosine(vectors[a.id], a.embedding));
    pair_error += std::abs(exact_cosine(vectors[a.id], vectors[b.id]) -
                           exact_cosine(a.embedding, b.embedding)) /
                  static_cast<double>(count);
  }
  const auto floats = static_cast<double>(dimension * sizeof(float));
  run.report.add({.name = fmt::format("tree.embeddings.{}", dimension),
                  .value = summarise({bytes}),
                  .unit = "B",
                  .baseline = floats,
                  .ratio = floats / bytes,
                  .goal = "at least 3.5, errors under 0.001",
                  .reached = floats / bytes >= 3.5 && std::max(worst, pair_error) < 0.001,
                  .parts = {{"worst 1 - cosine to the original", fmt::format("{:.6f}", worst)},
                            {"mean cosine error of pairs", fmt::format("{:.6f}", pair_error)}}});
}

}  // namespace

void measure_trees(Run& run) {
  if (!run.wanted("tree")) return;
  run.report.section(
      "node trees",
      "tree.moves.N: random moves among N nodes in memory. With `./dev bench tree`, the baseline "
      "is "
      "Loro's WASM build in Node.js.\n  tree.edit.N: one acknowledged move; the baseline is a tree "
      "of 100 nodes.\n  tree.embeddings.D: TCP bytes per Gaussian vector and direction in interval "
      "mode; the baseline is bare float32.");
  try {
    if (run.wanted("tree.moves")) measure_tree_moves(run, 1'000);
    if (run.wanted("tree.moves") && !run.quick) measure_tree_moves(run, 100'000);
    if (run.wanted("tree.edit")) measure_tree_edits(run);
    for (const std::size_t dimension : {384U, 1'536U})
      if (run.wanted("tree.embeddings")) measure_embeddings(run, dimension);
  } catch (const std::exception& error) {
    run.report.failure("tree", error.what());
  }
}

}  // namespace waggle::bench
