#include "tests/sim/tree_edits.h"

#include <memory>
#include <utility>

#include <fmt/format.h>

namespace waggle::sim {
namespace {

const tree::Node& any_node(Prng& random, const std::vector<tree::Node>& listed) {
  return listed[random.below(listed.size())];
}

tree::Placement random_placement(Prng& random, const std::vector<tree::Node>& listed) {
  if (listed.empty() || random.chance(1, 5)) return {};
  if (random.chance(1, 3)) return {.before = any_node(random, listed).id};
  return {.parent = any_node(random, listed).id};
}

}  // namespace

TreeCommand tree_command(RequestId request, TreeAction action) {
  const auto call = std::make_shared<const tree::Call>(tree::Call{"t", std::move(action)});
  return {request, call, call->is_edit()};
}

std::string random_lines(Prng& random, int count) {
  std::string text;
  for (int i = 0; i < count; ++i) text += fmt::format("{:x} {:x}\n", random.next(), random.next());
  return text;
}

TreeEdit random_tree_edit(Prng& random, const std::vector<tree::Node>& listed,
                          std::uint64_t number) {
  const std::string fresh = std::to_string(number);
  const std::string line = fmt::format("<{}>\n", number);
  const std::uint64_t draw = random.below(100);
  if (listed.size() < 4 || draw < 6)
    return {tree::NewNode{fresh, random_placement(random, listed), line + random_lines(random, 17)},
            fresh, line};
  const tree::Node& node = any_node(random, listed);
  if (draw < 36) return {tree::MoveNode{node.id, random_placement(random, listed)}};
  if (draw < 40) return {tree::SoftDelete{node.id}};
  if (node.deleted) return {tree::Undelete{node.id}};
  if (draw < 43) return {tree::NodeUpdate{.id = node.id, .type = fresh}};
  if (draw < 53)
    return {tree::NodeUpdate{.id = node.id,
                             .metadata_patch = fmt::format(R"({{"{}":{}}})", draw % 3, fresh)}};
  if (draw < 58) return {tree::EmbedNodes{{{node.id, {1, static_cast<float>(draw) - 55}}}, {}}};
  if (draw < 61) return {tree::HardDelete{node.id}};
  std::string text = node.content;
  text.insert(text.rfind('\n', random.below(text.size() + 1)) + 1, line);
  return {tree::NodeUpdate{.id = node.id, .content = text, .base = node.content}, node.id, line};
}

std::set<std::string> subtree_of(const std::vector<tree::Node>& listed, const std::string& root) {
  std::set<std::string> subtree;
  for (const tree::Node& node : listed)
    if (node.id == root || subtree.contains(node.parent)) subtree.insert(node.id);
  return subtree;
}

}  // namespace waggle::sim
