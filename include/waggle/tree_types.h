#pragma once

// The values that <waggle/tree.h> takes and returns.

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace waggle::tree {

// Where a node goes. Without a sibling, it becomes the last child. A sibling implies the parent.
struct Placement {
  std::string parent = {};  // empty: the top level
  std::string before = {};
  std::string after = {};
};

// All embeddings of a tree have the same model and dimension, which the first one sets.
struct EmbeddingOptions {
  std::string model = {};  // empty: the tree's model
  // If set, a vector is sent only if its cosine similarity to the last one sent is below this.
  std::optional<double> threshold = {};
};

struct NewNode {
  std::string id;
  Placement place = {};
  std::string content = {};
  std::string type = {};
  std::string metadata = {};  // a JSON object
  std::vector<float> embedding = {};
  EmbeddingOptions embedding_options = {};
};

// Changes the members that are set.
struct NodeUpdate {
  std::string id;
  std::optional<std::string> content = {};  // the whole new text
  std::optional<std::string> type = {};
  std::string metadata_patch = {};  // a JSON merge patch (RFC 7396)
  std::vector<float> embedding = {};
  EmbeddingOptions embedding_options = {};
  // The text that `content` was edited from. Changes that have arrived since are then merged in
  // rather than overwritten, and an overlap fails with kConflict unless the policy merges by
  // character.
  std::optional<std::string> base = {};
};

// Vectors by node id. An empty vector removes the node's embedding.
using Embeddings = std::map<std::string, std::vector<float>>;

struct Listing {
  std::string root = {};                  // empty: the whole tree
  std::optional<std::size_t> depth = {};  // 0: only the root, or only the top level
  bool deleted = false;                   // include soft-deleted nodes
  bool embeddings = false;                // fill in Node::embedding
};

// Give either a node or a vector.
struct Search {
  std::string node = {};
  std::vector<float> embedding = {};
  std::string model = {};  // if set, it must be the tree's
  std::size_t limit = 10;
};

struct Node {
  std::string id;
  std::string parent;     // empty: the top level
  std::size_t depth = 0;  // within the listing
  std::string type;
  std::string content;
  std::string metadata;  // a JSON object
  bool deleted = false;  // it or an ancestor is soft-deleted
  bool has_embedding = false;
  std::vector<float> embedding;
  std::optional<double> similarity;  // in search results
  friend bool operator==(const Node&, const Node&) = default;
};

}  // namespace waggle::tree
