#include "cli/commands/tree.h"

#include <algorithm>

#include <fmt/format.h>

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
  std::vector<std::vector<std::string>> rows = {{"NODE", "SIMILARITY", "CONTENT"}};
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

std::string tree_reply_text(std::string_view operation, const Arguments& body) {
  if (operation == "tree_list") {
    std::string names;
    for (const Json& item : *body.find("trees")->array())
      names += printable(Arguments(item).text("tree")) + '\n';
    return names;
  }
  if (operation == "node_get") {
    if (body.flag("deleted")) say("the node is soft-deleted");
    return output_is_terminal() ? terminal_safe_lines(body.text("content")) : body.text("content");
  }
  if (!body.has("nodes")) {
    if (body.has("text")) say(body.text("text"));
    return body.text("revision") + '\n';
  }
  const Json::Array& nodes = *body.find("nodes")->array();
  const std::string name = printable(body.text("tree"));
  if (nodes.empty()) {
    say(fmt::format(
        "found no nodes in tree '{}'; see `waggle tree ls` and `waggle tree show --deleted`",
        name));
    return {};
  }
  return operation == "tree_show" ? name + '\n' + draw_nodes(nodes) : similarity_table(nodes);
}

}  // namespace

int print_tree_command(const Invocation& call) {
  Result<Reply> reply = call.executor.execute(call.request);
  if (!reply || !reply->ok()) return print_reply(reply, false);
  const Arguments body(std::move(reply->body));
  return print(tree_reply_text(call.request.operation->name, body)) ? kExitDone : kExitFailure;
}

}  // namespace waggle::cli
