#pragma once

// A tree of nodes that agents edit concurrently, also offline; see docs/features/trees.md.
//
//   NodeTree notes(*agent, "notes");
//   notes.create({.id = "inbox"});
//   notes.create({.id = "milk", .place = {.parent = "inbox"}, .content = "Buy milk"});
//   auto nodes = notes.list();
//
// Thread-safe. An edit returns a ticket at once, and later reads of this agent include it. Its
// result, such as kNotFound or a conflict, goes to SwarmAgent::wait() and AgentEvents::on_settled.
// Reads use the replica, and cannot be made from a callback. A new agent has no replica until
// SwarmAgent::wait_attached() succeeds.

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <waggle/agent.h>
#include <waggle/tree_types.h>

namespace waggle {

class NodeTree {
 public:
  // The agent must outlive this object. A tree exists as soon as it has a node.
  NodeTree(SwarmAgent& agent, std::string name) : agent_(agent), name_(std::move(name)) {}

  // Returns a copy whose edits commit only if that key has this version, where 0 means absent. Such
  // an edit is atomic, and reads include it only once it has committed.
  [[nodiscard]] NodeTree depends_on(std::string key, std::uint64_t version) const;
  // Returns a copy whose edits expire like a WriteGroup.
  [[nodiscard]] NodeTree expires(std::chrono::milliseconds time) const;

  Expected<WriteTicket> create(tree::NewNode node);
  Expected<WriteTicket> update(tree::NodeUpdate change);
  Expected<WriteTicket> move(std::string id, tree::Placement place);
  // Hides a node and its descendants until undelete().
  Expected<WriteTicket> soft_delete(std::string id);
  Expected<WriteTicket> undelete(std::string id);
  // Removes a node and its descendants, unless they were changed concurrently.
  Expected<WriteTicket> hard_delete(std::string id);
  Expected<WriteTicket> embed(tree::Embeddings vectors, tree::EmbeddingOptions options = {});

  // Also finds a soft-deleted node.
  [[nodiscard]] Expected<tree::Node> get(std::string id);
  // Depth first, with siblings in order.
  [[nodiscard]] Expected<std::vector<tree::Node>> list(tree::Listing listing = {});
  // By cosine similarity, the nearest first.
  [[nodiscard]] Expected<std::vector<tree::Node>> similar(tree::Search search);

 private:
  Expected<WriteTicket> edit(tree::Call call);

  SwarmAgent& agent_;
  std::string name_;
  std::map<std::string, std::uint64_t> dependencies_;
  std::optional<std::int64_t> expires_millis_;
};

}  // namespace waggle
