#include "ops/tree/builders.h"

#include <cmath>
#include <limits>
#include <memory>
#include <utility>

#include "base/text.h"
#include "features/tree/calls.h"
#include "ops/presence/values.h"
#include "protocol/calls/tree.h"

namespace waggle::cli {
namespace {

Status set_tree_command(Request& request, decltype(tree::Call::action) action) {
  tree::Call call{request.arguments.text("tree"), std::move(action)};
  if (Status valid = tree::check_call(call); !valid) return valid;
  const bool is_edit = call.is_edit();
  request.command = TreeCommand{{},
                                std::make_shared<const tree::Call>(std::move(call)),
                                is_edit,
                                FenceToken(request.arguments.natural("token"))};
  return {};
}

Result<tree::Placement> placement_from(const Arguments& arguments) {
  tree::Placement place{{}, arguments.text("before"), arguments.text("after")};
  const Json* const parent = arguments.find("parent");
  if (parent == nullptr || parent->is_null()) return place;
  if (parent->text() == nullptr || parent->text()->empty())
    return failed(Code::kRejected, R"("parent": expected a node id, or null for the top level)");
  place.parent = *parent->text();
  return place;
}

std::vector<float> embedding_from(const Arguments& arguments) {
  using Limits = std::numeric_limits<float>;
  std::vector<float> values;
  for (const double value : numbers_from(arguments, "embedding"))
    values.push_back(std::abs(value) <= Limits::max() ? static_cast<float>(value)
                                                      : Limits::infinity());
  return values;
}

tree::EmbeddingOptions embedding_options_from(const Arguments& arguments) {
  tree::EmbeddingOptions options{arguments.text("model")};
  options.threshold = number_from(arguments, "threshold").value_or(options.threshold);
  return options;
}

std::string metadata_from(const Arguments& arguments) {
  const Json* const metadata = arguments.find("metadata");
  return metadata != nullptr ? metadata->dump() : std::string();
}

std::optional<std::string> text_if_given(const Arguments& arguments, std::string_view name) {
  if (!arguments.has(name)) return std::nullopt;
  return arguments.text(name);
}

Result<tree::Embeddings> embeddings_from(const Json& by_node) {
  const Parameter numbers{"embedding", ParameterType::kNumbers, "", ""};
  tree::Embeddings vectors;
  for (const auto& [id, values] : by_node.members()) {
    std::vector<float>& vector = vectors[id];
    if (values.is_null()) continue;
    if (const Status valid = numbers.check(values); !valid)
      return failed(Code::kRejected, "node '" + printable(id, 64) + "': " + valid.error().text);
    vector = embedding_from(Arguments(Json::object({{"embedding", values}})));
  }
  return vectors;
}

}  // namespace

Status build_node_create(Request& request) {
  const Arguments& given = request.arguments;
  Result<tree::Placement> place = placement_from(given);
  if (!place) return std::unexpected(place.error());
  return set_tree_command(
      request, tree::NewNode{given.text("node"), *std::move(place), given.text("content"),
                             given.text("type"), metadata_from(given), embedding_from(given),
                             embedding_options_from(given)});
}

Status build_node_update(Request& request) {
  const Arguments& given = request.arguments;
  return set_tree_command(
      request,
      tree::NodeUpdate{given.text("node"), text_if_given(given, "content"),
                       text_if_given(given, "type"), metadata_from(given), embedding_from(given),
                       embedding_options_from(given), text_if_given(given, "base")});
}

Status build_node_move(Request& request) {
  Result<tree::Placement> place = placement_from(request.arguments);
  if (!place) return std::unexpected(place.error());
  return set_tree_command(request,
                          tree::MoveNode{request.arguments.text("node"), *std::move(place)});
}

Status build_node_delete(Request& request) {
  const std::string id = request.arguments.text("node");
  if (request.arguments.flag("hard")) return set_tree_command(request, tree::HardDelete{id});
  return set_tree_command(request, tree::SoftDelete{id});
}

Status build_node_undelete(Request& request) {
  return set_tree_command(request, tree::Undelete{request.arguments.text("node")});
}

Status build_node_embed(Request& request) {
  const Arguments& given = request.arguments;
  const Json* const batch = given.find("embeddings");
  if (given.has("node") != given.has("embedding") || given.has("node") == (batch != nullptr))
    return failed(Code::kRejected, R"(give either "node" and "embedding", or "embeddings")");
  Result<tree::Embeddings> vectors = tree::Embeddings{{given.text("node"), embedding_from(given)}};
  if (batch != nullptr) vectors = embeddings_from(*batch);
  if (!vectors) return std::unexpected(vectors.error());
  return set_tree_command(request,
                          tree::EmbedNodes{*std::move(vectors), embedding_options_from(given)});
}

Status build_node_get(Request& request) {
  return set_tree_command(
      request,
      tree::Listing{
          .root = request.arguments.text("node"), .depth = 0, .deleted = true, .embeddings = true});
}

Status build_tree_show(Request& request) {
  const Arguments& given = request.arguments;
  tree::Listing listing{.root = given.text("node"), .deleted = given.flag("deleted")};
  if (given.has("depth")) listing.depth = given.natural("depth");
  return set_tree_command(request, std::move(listing));
}

Status build_tree_similar(Request& request) {
  const Arguments& given = request.arguments;
  return set_tree_command(request, tree::Search{given.text("node"), embedding_from(given),
                                                given.text("model"), given.natural("limit")});
}

}  // namespace waggle::cli
