
#include <algorithm>

#include <fmt/format.h>

#include "cli/commands/operation_command.h"
#include "cli/process/output.h"
#include "ops/presence/values.h"

namespace waggle::cli {
namespace {

// Deeper nodes show their depth as a number, which keeps the output linear in size.
constexpr std::size_t kMaxDrawnDepth = 40;

std::string content_preview(const Arguments& node) {
  const std::string content = node.text("content");
  return printable(content.substr(0, content.find_first_of("\r\n")), 60);
}

std::string node_label(const Arguments& node) {
  std::string label = printable(node.text("node"));
  if (node.has("type")) label += fmt::format(" [{}]", printable(node.text("type")));
  if (node.flag("deleted")) label += " (deleted)";
  if (const std::string preview = content_preview(node); !preview.empty()) label += "  " + preview;
  return label;
}

// Works from the last node up, because a line depends on which siblings follow it.
std::string draw_nodes(const Json::Array& nodes) {
  std::vector<std::string> lines(nodes.size());
  std::vector<bool> continues;
  for (std::size_t i = nodes.size(); i-- > 0;) {
    const Arguments node(nodes[i]);
    const std::size_t depth = node.natural("depth");
    continues.resize(depth + 1);
    for (std::size_t level = 0; level < std::min(depth, kMaxDrawnDepth); ++level)
      lines[i] += continues[level] ? "│   " : "    ";
    if (depth > kMaxDrawnDepth) lines[i] += fmt::format("(depth {}) ", depth);
    lines[i] += (continues[depth] ? "├── " : "└── ") + node_label(node) + '\n';
    continues[depth] = true;
  }
  std::string drawing;
  for (const std::string& line : lines) drawing += line;
  return drawing;
}

std::string similarity_table(const Json::Array& nodes) {
  TableRows rows = {{"NODE", "SIMILARITY", "CONTENT"}};
  for (const Json& item : nodes) {
    const Arguments node(item);
    rows.push_back({printable(node.text("node")),
                    fmt::format("{:.3f}", *number_from(node, "similarity")),
                    content_preview(node)});
  }
  return table(rows);
}

std::string terminal_safe_lines(std::string_view text) {
  std::string safe;
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    safe += printable(line) + '\n';
    text.remove_prefix(std::min(line.size() + 1, text.size()));
  }
  return safe;
}

int report_no_nodes(const Arguments& reply) {
  say(fmt::format(
      "found no nodes in tree '{}'; see `waggle tree ls` and `waggle tree show --deleted`",
      printable(reply.text("tree"))));
  return kExitDone;
}

}  // namespace

int print_tree_names(const Invocation&, const Arguments& reply) {
  std::string names;
  for (const Arguments& tree : items_of(reply, "trees"))
    names += printable(tree.text("tree")) + '\n';
  return print(names) ? kExitDone : kExitFailure;
}

int print_tree(const Invocation&, const Arguments& reply) {
  const Json::Array& nodes = *reply.find("nodes")->array();
  if (nodes.empty()) return report_no_nodes(reply);
  return print(printable(reply.text("tree")) + '\n' + draw_nodes(nodes)) ? kExitDone : kExitFailure;
}

int print_similar_nodes(const Invocation&, const Arguments& reply) {
  const Json::Array& nodes = *reply.find("nodes")->array();
  if (nodes.empty()) return report_no_nodes(reply);
  return print(similarity_table(nodes)) ? kExitDone : kExitFailure;
}

int print_node(const Invocation&, const Arguments& reply) {
  if (reply.flag("deleted")) say("the node is soft-deleted");
  const std::string content = reply.text("content");
  return print(output_is_terminal() ? terminal_safe_lines(content) : content) ? kExitDone
                                                                              : kExitFailure;
}

int print_node_edit(const Invocation&, const Arguments& reply) {
  if (reply.has("text")) say(reply.text("text"));
  return print_line(reply.text("revision")) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
