// Builds a tool's description and JSON schemas from its rows of the operation table. The schemas
// keep to what the APIs of OpenAI, Anthropic and Google all accept: one type in each schema,
// "items" in each array, and no keyword beside "anyOf".

#include <algorithm>
#include <map>
#include <string>

#include <fmt/format.h>

#include "gateway/mcp/tools.h"
#include "ops/table/replies/reply_schema.h"

namespace waggle::gateway::mcp {
namespace {

std::string tool_description(const Tool& tool) {
  std::string text(tool.description);
  for (const Operation* action : tool.actions)
    for (const std::string_view line : tool.usage)
      if (line.starts_with(fmt::format("{}(", action->name))) text += fmt::format(" {};", line);
  if (text.ends_with(';')) text.pop_back();
  return text;
}

void add_once(Json::Array& list, const Json& item) {
  if (std::ranges::count(list, item) == 0) list.push_back(item);
}

// Any value lists all types, because some clients send an untyped argument as a string.
Json::Array allowed_types(const Json& schema) {
  const Json* type = schema.find("type");
  if (type == nullptr) return {"string", "number", "boolean", "object", "array", "null"};
  return type->array() != nullptr ? *type->array() : Json::Array{*type};
}

Json merged_schema(const Json::Array& variants);

// The part of merged_schema() for the values of one type.
Json merged_branch(const Json& type, const Json::Array& variants) {
  Json::Array words;
  Json::Array items;
  bool any_word = false;
  bool any_item = false;
  for (const Json& variant : variants) {
    if (std::ranges::count(allowed_types(variant), type) == 0) continue;
    any_word = any_word || variant.find("enum") == nullptr;
    any_item = any_item || variant.find("items") == nullptr;
    if (!any_item) items.push_back(*variant.find("items"));
    if (any_word) continue;
    for (const Json& word : *variant.find("enum")->array()) add_once(words, word);
  }
  Json branch = Json::object({{"type", type}});
  if (!any_word) branch.set("enum", std::move(words));
  if (type == Json("array"))
    branch.set("items", any_item ? Json(Json::Object{}) : merged_schema(items));
  return branch;
}

// Allows what any variant allows. Other constraints would only take up context, since a refusal
// explains them.
Json merged_schema(const Json::Array& variants) {
  Json::Array types;
  for (const Json& variant : variants)
    for (const Json& type : allowed_types(variant)) add_once(types, type);
  if (std::ranges::count(types, Json("number")) > 0) std::erase(types, Json("integer"));
  Json::Array branches;
  for (const Json& type : types) branches.push_back(merged_branch(type, variants));
  return branches.size() == 1 ? branches.front() : Json::object({{"anyOf", branches}});
}

// Some model APIs refuse a union at the top of a schema, so the actions share one flat object.
Json merged_properties(const Tool& tool) {
  std::map<std::string_view, Json::Array> variants;
  for (const Operation* action : tool.actions)
    for (const Parameter& parameter : action_parameters(*action))
      variants[parameter.name].push_back(parameter.schema());
  Json properties = Json::Object{};
  for (auto& [name, schemas] : variants) {
    if (std::ranges::count(kWaitParameters, name) > 0)
      schemas.push_back(Json::object({{"type", "number"}}));
    properties.set(std::string(name), merged_schema(schemas));
  }
  return properties;
}

// Only "action" is required, because a call with "describe" has no other arguments.
Json input_schema(const Tool& tool) {
  Json schema = Json::object({{"type", "object"}});
  Json properties = Json::Object{};
  if (tool.actions.size() > 1) {
    Json names;
    for (const Operation* action : tool.actions) names.push(action->name);
    properties.set("action", Json::object({{"type", "string"}, {"enum", names}}));
    schema.set("required", Json::Array{Json("action")});
  }
  if (!tool.is_generic) properties.add_all(merged_properties(tool));
  for (const Parameter& parameter : own_parameters(tool))
    properties.set(std::string(parameter.name), parameter.schema());
  return schema.set("properties", std::move(properties)).set("additionalProperties", false);
}

}  // namespace

Json tool_definition(const Tool& tool) {
  const bool reads = std::ranges::all_of(
      tool.actions, [](const Operation* action) { return action->effect == Effect::kRead; });
  return Json::object(
      {{"name", tool.name},
       {"description", tool_description(tool)},
       {"inputSchema", input_schema(tool)},
       {"outputSchema", Json::object({{"type", "object"}})},
       {"annotations", Json::object({{"readOnlyHint", reads}, {"openWorldHint", false}})}});
}

Json describe_action(const Operation& action) {
  Operation extended = action;
  extended.parameters = action_parameters(action);
  for (Parameter& parameter : extended.parameters) {
    if (parameter.name == "entries")
      parameter.help = R"(Writes to different keys, each like a call: {"action":"put",...})";
    if (parameter.name == "writes")
      parameter.help =
          R"(Values to write on success, each with "key", "value" and optionally "if_version")";
  }
  Json returns = Json::Object{};
  const Json reply = reply_schema(action);
  for (const auto& [name, field] : reply.find("properties")->members())
    returns.set(name, Arguments(field).text("description"));
  return Json::object({{"summary", action.summary},
                       {"schema", arguments_schema(extended)},
                       {"example", *parse_json(action.example)},
                       {"returns", std::move(returns)}});
}

}  // namespace waggle::gateway::mcp
