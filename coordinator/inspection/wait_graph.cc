#include "coordinator/inspection/wait_graph.h"

#include <algorithm>
#include <cstddef>
#include <unordered_map>
#include <unordered_set>
#include <utility>

namespace waggle::coord::inspection {
namespace {

constexpr std::size_t kMaxNodesInCircles = 100'000;

}  // namespace

WaitNode& WaitGraph::define(WaitNode::Kind kind, std::string_view name,
                            std::function<void(WaitNode&)> expand) {
  return defined_.emplace_back(
      WaitNode{.kind = kind, .name = std::string(name), .expand = std::move(expand)});
}

void WaitGraph::reach(WaitNode& node) {
  if (!node.expand) return;
  nodes_.push_back(&node);
  pending_.emplace_back([&node, expand = std::exchange(node.expand, {})] { expand(node); });
}

void WaitGraph::link(WaitNode& from, WaitNode& to) {
  from.on.push_back(&to);
  to.waiters.push_back(&from);
  reach(to);
}

void WaitGraph::start_at(WaitNode& node) {
  starts_.push_back(&node);
  for (reach(node); !pending_.empty(); pending_.pop_front()) pending_.front()();
}

std::set<const WaitNode*> WaitGraph::able_to_move() const {
  WaitChain able;
  std::unordered_map<const WaitNode*, std::size_t> missing;
  for (const WaitNode* node : nodes_) {
    if (node->on.empty() || node->has_way_out)
      able.push_back(node);
    else
      missing[node] = node->any ? 1 : node->on.size();
  }
  for (std::size_t next = 0; next < able.size(); ++next)
    for (const WaitNode* waiter : able[next]->waiters) {
      std::size_t& left = missing[waiter];
      if (left == 1) able.push_back(waiter);
      if (left > 0) --left;
    }
  return {able.begin(), able.end()};
}

// A depth-first search with its own stack, because a chain of tasks can be long.
std::vector<WaitChain> WaitGraph::circles() const {
  std::vector<WaitChain> found;
  std::size_t size = 0;
  std::set<const WaitNode*> done = able_to_move();
  std::unordered_map<const WaitNode*, std::size_t> next_edge;
  for (const WaitNode* start : nodes_) {
    if (done.contains(start)) continue;
    for (WaitChain path{start}; !path.empty() && size < kMaxNodesInCircles;) {
      const std::size_t edge = next_edge[path.back()]++;
      if (edge == path.back()->on.size()) {
        done.insert(path.back());
        path.pop_back();
        continue;
      }
      const WaitNode* next = path.back()->on[edge];
      if (done.contains(next)) continue;
      if (next_edge.contains(next)) {
        found.emplace_back(std::ranges::find(path, next), path.end());
        size += path.size();
      } else {
        path.push_back(next);
      }
    }
  }
  return found;
}

WaitChain reachable(const WaitChain& from, std::vector<WaitNode*> WaitNode::* edges,
                    const std::function<bool(const WaitNode&)>& passes) {
  WaitChain found;
  std::unordered_set<const WaitNode*> seen;
  const auto visit = [&](const WaitNode* node) {
    for (const WaitNode* next : node->*edges)
      if (seen.insert(next).second) found.push_back(next);
  };
  std::ranges::for_each(from, visit);
  for (std::size_t next = 0; next < found.size(); ++next)
    if (!passes || passes(*found[next])) visit(found[next]);
  return found;
}

WaitChain follow(const WaitNode& from, std::vector<WaitNode*> WaitNode::* edges) {
  WaitChain chain;
  std::unordered_set<const WaitNode*> seen;
  for (const WaitNode* node = &from; seen.insert(node).second;) {
    chain.push_back(node);
    if (!(node->*edges).empty()) node = std::ranges::min(node->*edges, {}, &WaitNode::moved);
  }
  return chain;
}

}  // namespace waggle::coord::inspection
