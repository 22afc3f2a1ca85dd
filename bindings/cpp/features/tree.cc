#include "protocol/calls/tree.h"

#include <utility>

#include <waggle/tree.h>

#include "bindings/cpp/agent/swarm_agent_parts.h"
#include "bindings/cpp/conversion/convert.h"
#include "features/tree/calls.h"

namespace waggle {

NodeTree NodeTree::depends_on(std::string key, std::uint64_t version) const {
  NodeTree conditional = *this;
  conditional.dependencies_[std::move(key)] = version;
  return conditional;
}

NodeTree NodeTree::expires(std::chrono::milliseconds time) const {
  NodeTree expiring = *this;
  expiring.expires_millis_ = time.count();
  return expiring;
}

Expected<WriteTicket> NodeTree::edit(tree::Call call) {
  call.expires_millis = expires_millis_;
  for (const auto& [key, version] : dependencies_)
    call.dependencies.push_back({Key(key), Revision(version)});
  return agent_.edit_tree(std::move(call));
}

Expected<WriteTicket> NodeTree::create(tree::NewNode node) {
  return edit({name_, std::move(node)});
}

Expected<WriteTicket> NodeTree::update(tree::NodeUpdate change) {
  return edit({name_, std::move(change)});
}

Expected<WriteTicket> NodeTree::move(std::string id, tree::Placement place) {
  return edit({name_, tree::MoveNode{std::move(id), std::move(place)}});
}

Expected<WriteTicket> NodeTree::soft_delete(std::string id) {
  return edit({name_, tree::SoftDelete{std::move(id)}});
}

Expected<WriteTicket> NodeTree::undelete(std::string id) {
  return edit({name_, tree::Undelete{std::move(id)}});
}

Expected<WriteTicket> NodeTree::hard_delete(std::string id) {
  return edit({name_, tree::HardDelete{std::move(id)}});
}

Expected<WriteTicket> NodeTree::embed(tree::Embeddings vectors, tree::EmbeddingOptions options) {
  return edit({name_, tree::EmbedNodes{std::move(vectors), std::move(options)}});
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

Expected<WriteTicket> SwarmAgent::edit_tree(tree::Call call) {
  if (Status valid = tree::check_call(call); !valid) return failure_of(valid);
  return parts_->post_write(
      TreeCommand{{}, std::make_shared<const tree::Call>(std::move(call)), true});
}

Expected<std::vector<tree::Node>> SwarmAgent::read_tree(tree::Call call) {
  if (Status valid = tree::check_call(call); !valid) return failure_of(valid);
  const Expected<Delivery> answer = parts_->ask(
      TreeCommand{{}, std::make_shared<const tree::Call>(std::move(call))}, "a tree read");
  if (!answer) return std::unexpected(answer.error());
  return get_as<TreeDelivery>(*answer).answer->nodes;
}

}  // namespace waggle
