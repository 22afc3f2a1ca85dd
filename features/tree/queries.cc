#include "features/tree/queries.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "base/text.h"

namespace waggle::tree {
namespace {

Node describe_node(const Slot& slot) {
  Node node;
  node.id = slot.id;
  node.parent = slot.parent_id();
  node.type = slot.bytes(Field::kType);
  node.content = slot.bytes(Field::kText);
  node.metadata = slot.has(Field::kMeta) ? slot.bytes(Field::kMeta) : "{}";
  node.has_embedding = slot.has(Field::kVector);
  return node;
}

void list_subtree(const Index& index, const Slot& top, const Listing& listing, Answer& answer) {
  const bool whole_tree = listing.root.empty();
  // For each depth on the current path, whether an ancestor is deleted.
  std::vector<bool> hidden = {!whole_tree && index.deleted_at(&top) != nullptr};
  walk(top, [&](const Slot& slot, std::size_t depth) {
    const bool deleted = hidden[depth] || slot.has(Field::kTrash);
    if (deleted && !listing.deleted) return false;
    hidden.resize(depth + 1);
    hidden.push_back(deleted);
    Node& node = answer.nodes.emplace_back(describe_node(slot));
    node.depth = depth;
    node.deleted = deleted;
    if (whole_tree && depth == 0) node.parent.clear();
    if (listing.embeddings && !index.vector_of(slot).empty())
      node.embedding = dequantize(slot.bytes(Field::kVector));
    return depth != listing.depth;
  });
}

Result<Answer> list_nodes(const Index& index, const Listing& listing) {
  Answer answer;
  if (listing.root.empty()) {
    for (const Slot* top : index.top_level()) list_subtree(index, *top, listing, answer);
    return answer;
  }
  if (const Slot* top = index.find(listing.root)) list_subtree(index, *top, listing, answer);
  if (answer.nodes.empty()) return no_such_node(index.name(), listing.root);
  return answer;
}

Result<std::vector<float>> search_vector(const Index& index, const Search& search) {
  if (search.node.empty()) return search.embedding;
  const Slot* const node = index.find(search.node);
  if (node == nullptr) return no_such_node(index.name(), search.node);
  const std::string_view vector = index.vector_of(*node);
  if (vector.empty())
    return failed(Code::kNotFound,
                  fmt::format("node '{}' has no embedding", printable(search.node, 64)));
  return dequantize(vector);
}

Result<Answer> find_similar(const Index& index, const Search& search) {
  const Result<std::vector<float>> wanted = search_vector(index, search);
  if (!wanted) return std::unexpected(wanted.error());
  if (!index.model()) return Answer();
  const Model given{search.model.empty() ? index.model()->name : search.model, wanted->size()};
  if (const Status same = check_same_model(*index.model(), given); !same)
    return std::unexpected(same.error());

  using Match = std::pair<double, const Slot*>;
  std::vector<Match> matches;
  for (const Slot* top : index.top_level()) {
    walk(*top, [&](const Slot& node, std::size_t /*depth*/) {
      if (node.has(Field::kTrash)) return false;
      if (const auto vector = index.vector_of(node); !vector.empty() && node.id != search.node)
        matches.emplace_back(cosine_similarity(*wanted, vector), &node);
      return true;
    });
  }
  const std::size_t count = std::min(search.limit, matches.size());
  std::ranges::partial_sort(
      matches, matches.begin() + static_cast<std::ptrdiff_t>(count), {},
      [](const Match& match) { return std::tuple(-match.first, match.second->id); });
  matches.resize(count);
  Answer answer;
  for (const auto& [similarity, node] : matches)
    answer.nodes.emplace_back(describe_node(*node)).similarity = similarity;
  return answer;
}

}  // namespace

Result<Answer> run_query(const Index& index, const Call& call) {
  if (const auto* search = std::get_if<Search>(&call.action)) return find_similar(index, *search);
  return list_nodes(index, std::get<Listing>(call.action));
}

}  // namespace waggle::tree
