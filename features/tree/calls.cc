#include "features/tree/calls.h"

#include <initializer_list>

#include <fmt/format.h>

#include "base/json/json_document.h"
#include "base/limits.h"
#include "base/text.h"
#include "features/tree/embedding.h"

namespace waggle::tree {
namespace {

constexpr std::size_t kNodeIdBytes = 512;
constexpr std::size_t kLabelBytes = 128;

Status first_failure(std::initializer_list<Status> checks) {
  for (const Status& check : checks)
    if (!check) return check;
  return {};
}

Status require(bool condition, std::string_view message) {
  if (condition) return {};
  return failed(Code::kRejected, std::string(message));
}

Status check_text(std::string_view what, std::string_view text, std::size_t bytes_max) {
  if (text.size() > bytes_max)
    return failed(Code::kRejected,
                  fmt::format("{} has {} bytes; the limit is {}", what, text.size(), bytes_max));
  if (!is_utf8(text)) return failed(Code::kRejected, fmt::format("{} is not UTF-8", what));
  return {};
}

Status check_node_id(std::string_view id) {
  return first_failure(
      {require(!id.empty(), "the node id is empty"), check_text("the node id", id, kNodeIdBytes)});
}

Status check_placement(const Placement& place) {
  return first_failure(
      {require(place.before.empty() || place.after.empty(), R"("before" excludes "after")"),
       check_text("the parent", place.parent, kNodeIdBytes),
       check_text("the sibling", place.before.empty() ? place.after : place.before, kNodeIdBytes)});
}

Status check_vector(const std::vector<float>& values, const EmbeddingOptions& options) {
  return first_failure(
      {values.empty() ? Status() : check_embedding(values),
       check_text("the model", options.model, kLabelBytes),
       require(!options.threshold || (*options.threshold >= -1 && *options.threshold <= 1),
               R"("threshold" must be between -1 and 1)")});
}

Status check_fields(std::string_view content, std::string_view type, std::string_view metadata) {
  return first_failure({check_text("the content", content, limits::kValueBytes),
                        check_text("the type", type, kLabelBytes),
                        metadata.empty() ? Status() : check_json_object(metadata)});
}

struct CheckAction {
  Status operator()(const NewNode& node) const {
    return first_failure({check_node_id(node.id), check_placement(node.place),
                          check_fields(node.content, node.type, node.metadata),
                          check_vector(node.embedding, node.embedding_options)});
  }
  Status operator()(const NodeUpdate& update) const {
    return first_failure(
        {check_node_id(update.id),
         require(update.content || !update.base, R"("base" requires "content")"),
         check_text("the base", update.base.value_or(""), limits::kValueBytes),
         require(update.content || update.type || !update.metadata_patch.empty() ||
                     !update.embedding.empty(),
                 R"(nothing to update; give "content", "type", "metadata" or "embedding")"),
         check_fields(update.content.value_or(""), update.type.value_or(""), update.metadata_patch),
         check_vector(update.embedding, update.embedding_options)});
  }
  Status operator()(const MoveNode& move) const {
    return first_failure({check_node_id(move.id), check_placement(move.place)});
  }
  Status operator()(const EmbedNodes& embed) const {
    for (const auto& [id, values] : embed.vectors) {
      const Status valid = first_failure({check_node_id(id), check_vector(values, embed.options)});
      if (!valid)
        return failed(Code::kRejected,
                      fmt::format("node '{}': {}", printable(id, 64), valid.error().text));
    }
    return {};
  }
  Status operator()(const Listing& listing) const {
    return check_text("the node id", listing.root, kNodeIdBytes);
  }
  Status operator()(const Search& search) const {
    return first_failure({require(search.node.empty() != search.embedding.empty(),
                                  R"(give either "node" or "embedding")"),
                          check_vector(search.embedding, {search.model})});
  }
  Status operator()(const auto& deletion) const { return check_node_id(deletion.id); }
};

}  // namespace

Status check_call(const Call& call) {
  return first_failure(
      {check_text("the tree's name", call.tree, limits::kIdBytes),
       require(!call.tree.empty() && call.tree.find_first_of("/*?\\") == std::string::npos,
               "a tree's name must not be empty or contain '/', '\\', '*' or '?'"),
       std::visit(CheckAction{}, call.action)});
}

Status check_json_object(std::string_view text) {
  const Result<Json> value = parse_json_document(text);
  if (!value) return failed(Code::kRejected, "the metadata is not JSON: " + value.error().text);
  return require(value->object() != nullptr, "the metadata must be a JSON object");
}

std::unexpected<Error> no_such_node(std::string_view tree, std::string_view id) {
  return failed(Code::kNotFound, fmt::format("there is no node '{}' in tree '{}'",
                                             printable(id, 64), printable(tree)));
}

}  // namespace waggle::tree
