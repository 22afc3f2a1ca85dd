#include "ops/tree/replies.h"

#include <utility>

namespace waggle::cli {
namespace {

Json node_json(const tree::Node& node) {
  Json out;
  out.set("node", node.id).set("parent", node.parent.empty() ? Json() : Json(node.parent));
  out.set("content", node.content);
  out.set("metadata", parse_json(node.metadata).value_or(Json::Object{}));
  out.set("deleted", node.deleted).set("has_embedding", node.has_embedding);
  if (!node.type.empty()) out.set("type", node.type);
  if (!node.embedding.empty())
    out.set("embedding", Json::Array(node.embedding.begin(), node.embedding.end()));
  if (node.similarity) out.set("similarity", *node.similarity);
  return out;
}

}  // namespace

Json tree_answer_json(const Operation& operation, const Arguments& arguments,
                      const tree::Answer& answer) {
  Json body = Json::object({{"tree", arguments.text("tree")}});
  if (operation.returns_node) return body.add_all(node_json(answer.nodes.front()));
  Json::Array nodes;
  nodes.reserve(answer.nodes.size());
  for (const tree::Node& node : answer.nodes) {
    nodes.push_back(node_json(node));
    if (!node.similarity) nodes.back().set("depth", std::uint64_t{node.depth});
  }
  body.set("nodes", std::move(nodes));
  return body;
}

}  // namespace waggle::cli
