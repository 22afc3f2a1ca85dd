#include <utility>

#include <waggle/tree.h>

#include "bindings/cpp/convert.h"
#include "features/tree/calls.h"

namespace waggle {

Expected<WriteTicket> NodeTree::create(tree::NewNode node) {
  return agent_.edit_tree({name_, std::move(node)});
}

Expected<WriteTicket> NodeTree::update(tree::NodeUpdate change) {
  return agent_.edit_tree({name_, std::move(change)});
}

Expected<WriteTicket> NodeTree::move(std::string id, tree::Placement place) {
  return agent_.edit_tree({name_, tree::MoveNode{std::move(id), std::move(place)}});
}

Expected<WriteTicket> NodeTree::soft_delete(std::string id) {
  return agent_.edit_tree({name_, tree::SoftDelete{std::move(id)}});
}

Expected<WriteTicket> NodeTree::undelete(std::string id) {
  return agent_.edit_tree({name_, tree::Undelete{std::move(id)}});
}

Expected<WriteTicket> NodeTree::hard_delete(std::string id) {
  return agent_.edit_tree({name_, tree::HardDelete{std::move(id)}});
}

Expected<WriteTicket> NodeTree::embed(tree::Embeddings vectors, tree::EmbeddingOptions options) {
  return agent_.edit_tree({name_, tree::EmbedNodes{std::move(vectors), std::move(options)}});
}

Expected<tree::Node> NodeTree::get(std::string id) {
  if (id.empty()) return failure(StatusCode::kRejected, "the node id is empty");
  auto nodes = list({.root = std::move(id), .depth = 0, .deleted = true, .embeddings = true});
  if (!nodes) return std::unexpected(nodes.error());
  return std::move(nodes->front());
}

Expected<std::vector<tree::Node>> NodeTree::list(tree::Listing listing) {
  return agent_.read_tree({name_, std::move(listing)});
}

Expected<std::vector<tree::Node>> NodeTree::similar(tree::Search search) {
  return agent_.read_tree({name_, std::move(search)});
}

}  // namespace waggle
