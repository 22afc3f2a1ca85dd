// Operations on node trees.

#include <cmath>
#include <limits>
#include <memory>
#include <utility>

#include "base/text.h"
#include "features/tree/calls.h"
#include "ops/input/op_fields.h"
#include "ops/presence/values.h"
#include "ops/table/rows.h"
#include "ops/tree/client_calls.h"
#include "protocol/calls/tree.h"

namespace waggle::cli {
namespace {

Status set_tree_command(Request& request, decltype(tree::Call::action) action) {
  tree::Call call{request.arguments.text("tree"), std::move(action)};
  if (Status added = add_dependencies(request.arguments, call.dependencies); !added) return added;
  if (Status read = read_expiry(request.arguments, call.expires_millis); !read) return read;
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
  return {arguments.text("model"), number_from(arguments, "threshold")};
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

struct TreeParameters {
  using enum ParameterType;
  Parameter tree = Parameter{"tree", kKey, "TREE", "Name of the tree"}.required();
  Parameter node = Parameter{"node", kKey, "NODE", "Node id, unique in the tree"}.required();
  Parameter parent{"parent", kValue, "--parent NODE", "Parent node; none means the top level"};
  Parameter before{"before", kKey, "--before NODE", "Place it before this sibling, not last"};
  Parameter after{"after", kKey, "--after NODE", "Place it after this sibling, not last"};
  Parameter content =
      Parameter{"content", kString, "--content TEXT", "The node's whole text"}.may_be_empty();
  Parameter file =
      Parameter{"file", kString, "--file FILE", "Read the text from a file; - is standard input"}
          .cli_only();
  Parameter type =
      Parameter{"type", kString, "--type NAME", "Node type, such as task or folder"}.may_be_empty();
  Parameter embedding{"embedding", kNumbers, "--embedding X,Y,...", "Embedding vector"};
  Parameter model{"model", kString, "--model NAME", "Embedding model; by default the tree's"};
  Parameter threshold{"threshold", kNumber, "--threshold N",
                      "Skip a vector at least this similar to the last one sent, such as 0.95"};
};

std::vector<Operation> node_edit_rows(const TreeParameters& shared) {
  using enum ParameterType;
  constexpr std::string_view kPatchHelp = "JSON merge patch for the metadata; null removes a field";
  return {
      {.name = "node_create",
       .command = "tree create",
       .summary = "Create a node",
       .parameters = {shared.tree, shared.node, shared.parent, shared.before, shared.after,
                      shared.content, shared.file, shared.type,
                      Parameter{"metadata", kJson, "--metadata JSON", "Metadata, as a JSON object"},
                      shared.embedding, shared.model},
       .example = R"({"tree":"notes","node":"tea","parent":"inbox","content":"Buy tea"})",
       .cli_example = "notes tea --parent inbox --content 'Buy tea'",
       .build = build_node_create},
      {.name = "node_update",
       .command = "tree update",
       .summary = "Change a node's content, type, metadata or embedding",
       .parameters = {shared.tree, shared.node, shared.content, shared.file, shared.type,
                      Parameter{"metadata", kJson, "--metadata JSON", kPatchHelp}, shared.embedding,
                      shared.model, shared.threshold,
                      Parameter{"base", kString, "--base TEXT",
                                "The text that was edited; changes made since are merged in"}
                          .may_be_empty()},
       .example = R"({"tree":"notes","node":"milk","content":"Buy oat milk"})",
       .cli_example = "notes milk --content 'Buy oat milk'",
       .build = build_node_update},
      {.name = "node_move",
       .command = "tree move",
       .summary = "Move a node with its descendants",
       .parameters = {shared.tree, shared.node, shared.parent, shared.before, shared.after},
       .example = R"({"tree":"notes","node":"milk","parent":"inbox"})",
       .cli_example = "notes milk --parent inbox",
       .build = build_node_move},
      {.name = "node_metadata",
       .command = "tree metadata",
       .summary = "Change fields of a node's metadata",
       .parameters = {shared.tree, shared.node,
                      Parameter{"metadata", kJson, "JSON", kPatchHelp}.required()},
       .example = R"({"tree":"notes","node":"milk","metadata":{"done":true}})",
       .cli_example = R"(notes milk '{"done":true}')",
       .build = build_node_update},
      {.name = "node_delete",
       .command = "tree rm",
       .summary = "Delete a node with its descendants",
       .parameters = {shared.tree, shared.node,
                      Parameter{"hard", kFlag, "--hard", "Remove them instead of hiding them"}},
       .example = R"({"tree":"notes","node":"milk"})",
       .cli_example = "notes milk",
       .build = build_node_delete},
      {.name = "node_undelete",
       .command = "tree undelete",
       .summary = "Restore a soft-deleted node",
       .parameters = {shared.tree, shared.node},
       .example = R"({"tree":"notes","node":"milk"})",
       .cli_example = "notes milk",
       .build = build_node_undelete},
      {.name = "node_embed",
       .command = "tree embed",
       .summary = "Set the embeddings of one or more nodes",
       .parameters = {shared.tree, Parameter{"node", kKey, "NODE", "Node id, for a single vector"},
                      shared.embedding,
                      Parameter{"embeddings", kDocument, "--batch FILE",
                                "JSON object of vectors by node id; null removes an embedding"},
                      shared.model, shared.threshold},
       .example = R"({"tree":"notes","embeddings":{"milk":[0.1,0.9,0.2]}})",
       .cli_example = "notes milk --embedding 0.1,0.9,0.2",
       .build = build_node_embed},
  };
}

std::vector<Operation> tree_read_rows(const TreeParameters& shared) {
  using enum ParameterType;
  return {
      {.name = "tree_show",
       .command = "tree show",
       .summary = "List a tree's nodes, depth first",
       .parameters = {shared.tree,
                      {"node", kKey, "NODE", "Only this node and its descendants"},
                      {"depth", kNatural, "--depth N", "Descend at most N levels"},
                      {"deleted", kFlag, "--deleted", "Include soft-deleted nodes"}},
       .example = R"({"tree":"notes"})",
       .cli_example = "notes",
       .build = build_tree_show,
       .call = call_tree},
      {.name = "node_get",
       .command = "tree get",
       .summary = "Read one node",
       .parameters = {shared.tree, shared.node},
       .example = R"({"tree":"notes","node":"milk"})",
       .cli_example = "notes milk",
       .cli_help = "Prints the content. --json prints all fields.",
       .build = build_node_get,
       .call = call_tree,
       .returns_node = true},
      {.name = "tree_similar",
       .command = "tree similar",
       .summary = "Find the nodes with the most similar embeddings",
       .parameters =
           {shared.tree, Parameter{"node", kKey, "NODE", "Compare with this node"},
            shared.embedding, shared.model,
            Parameter{"limit", kPositive, "--limit N", "Maximum number of nodes"}.defaults_to(10)},
       .example = R"({"tree":"notes","embedding":[0.1,0.8,0.3],"limit":5})",
       .cli_example = "notes milk --limit 5",
       .build = build_tree_similar,
       .call = call_tree},
      {.name = "tree_list",
       .command = "tree ls",
       .summary = "List the swarm's trees",
       .call = call_tree_list,
       .touches = touches::trees,
       .paged_by_offset = true},
  };
}

}  // namespace

std::vector<Operation> tree_rows() {
  const TreeParameters shared;
  std::vector<Operation> rows = tree_read_rows(shared);
  for (Operation& row : node_edit_rows(shared)) {
    row.effect = Effect::kWrite;
    row.parameters.push_back(token_parameter());
    row.parameters.push_back(dependencies_parameter());
    row.parameters.push_back(expires_parameter());
    row.call = call_tree;
    rows.push_back(std::move(row));
  }
  return rows;
}

}  // namespace waggle::cli
