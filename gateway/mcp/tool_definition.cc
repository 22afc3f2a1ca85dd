// Builds a tool's description and JSON schemas from its rows of the operation table.

#include <algorithm>
#include <array>
#include <map>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "gateway/mcp/tools.h"
#include "ops/table/replies/reply_schema.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::array kJsonTypes{"string", "number", "boolean", "object", "array", "null"};

// The details of a failure and of a write's delivery, which would be repeated in most tools.
constexpr std::array<std::string_view, 10> kUnlistedFields{
    "code",   "text",  "reason",      "conflict", "committed",
    "parked", "level", "incarnation", "seq",      "pending"};

// Only a worker loop, which always releases its task, has a use for these.
constexpr std::array<std::string_view, 2> kUnlistedParameters{"keep_place", "survive_rejoin"};

std::vector<Parameter> tool_parameters(const Operation& action) {
  std::vector<Parameter> parameters = action.parameters;
  std::erase_if(parameters, [](const Parameter& one) {
    return one.is_cli_only || std::ranges::count(kUnlistedParameters, one.name) > 0;
  });
  for (const Parameter& added : gateway_parameters(action)) parameters.push_back(added);
  return parameters;
}

std::string tool_description(const Tool& tool) {
  std::string text(tool.description);
  if (tool.is_generic || tool.actions.size() == 1) return text;
  for (const Operation* action : tool.actions) {
    std::vector<std::string> names;
    for (const Parameter& parameter : tool_parameters(*action))
      names.push_back(fmt::format("{}{}", parameter.name, parameter.is_required ? "" : "?"));
    text += fmt::format("\n{}({}): {}", action->name, fmt::join(names, ","), action->summary);
  }
  return text;
}

void add_once(Json::Array& list, const Json& item) {
  if (std::ranges::count(list, item) == 0) list.push_back(item);
}

// Adds the JSON types that a schema allows. `root` holds the definitions that it refers to.
void collect_types(const Json& schema, Json::Array& types, const Json& root = {}) {
  const Json* type = schema.find("type");
  if (const Json* reference = schema.find("$ref")) {
    const std::string& path = *reference->text();
    collect_types(*root.find("$defs")->find(path.substr(path.rfind('/') + 1)), types, root);
  } else if (const Json* choices = schema.find("anyOf")) {
    for (const Json& choice : *choices->array()) collect_types(choice, types, root);
  } else if (type == nullptr) {
    for (const char* any : kJsonTypes) add_once(types, any);
  } else if (type->array() == nullptr) {
    add_once(types, *type);
  } else {
    for (const Json& one : *type->array()) add_once(types, one);
  }
}

Json type_keyword(Json::Array types) {
  if (std::ranges::count(types, Json("number")) > 0) std::erase(types, Json("integer"));
  return types.size() == 1 ? types.front() : Json(std::move(types));
}

Json parameter_schema(const Parameter& parameter) {
  Arguments schema(parameter.schema());
  // A client that fills in defaults would also send them to actions that lack the parameter.
  schema.erase("default");
  // These would only take up context, since a refusal explains them.
  for (const char* bound : {"minimum", "minItems", "minLength"}) schema.erase(bound);
  if (parameter.name == "entries") {
    schema.set("description",
               R"(Writes to different keys, each like a call: {"action":"put",...})");
  } else if (parameter.name == "writes") {
    Json item =
        *parse_json(R"({"type":"object","required":["key","value"],"additionalProperties":false})");
    const Json::Array any(kJsonTypes.begin(), kJsonTypes.end());
    item.set("properties", Json::object({{"key", Json::object({{"type", "string"}})},
                                         {"value", Json::object({{"type", any}})},
                                         {"if_version", Json::object({{"type", "integer"}})}}));
    schema.set("items", std::move(item));
  }
  return schema.json();
}

// One schema for a name that several actions use. It always has a type, because some clients send
// an untyped argument as a string. It keeps only the constraints that hold for every action.
Json merged_schema(const Json::Array& variants) {
  Json::Array types;
  Json::Array descriptions;
  Json::Array words;
  Json items = Json::Object{};
  for (const Json& variant : variants) {
    collect_types(variant, types);
    add_once(descriptions, *variant.find("description"));
    if (const Json* own = variant.find("items")) items = *own;
    if (const Json* own = variant.find("enum"))
      for (const Json& word : *own->array()) add_once(words, word);
  }
  Arguments merged(Json::object({{"type", type_keyword(types)}}));
  for (const auto& [keyword, value] : variants.front().members()) {
    const auto shares = [&](const Json& other) {
      return other.find(keyword) != nullptr && *other.find(keyword) == value;
    };
    if (keyword != "type" && std::ranges::all_of(variants, shares)) merged.set(keyword, value);
  }
  if (std::ranges::all_of(variants, [](const Json& one) { return one.find("enum") != nullptr; }))
    merged.set("enum", std::move(words));
  // Some model APIs refuse an array without "items".
  if (std::ranges::count(types, Json("array")) > 0) merged.set("items", std::move(items));
  std::string description;
  for (const Json& one : descriptions)
    if (!description.contains(*one.text()))
      description += (description.empty() ? "" : ". Or: ") + *one.text();
  merged.set("description", description);
  return merged.json();
}

// Some model APIs refuse a union at the top of a schema, so the actions share one flat object.
Json merged_properties(const Tool& tool) {
  std::map<std::string_view, Json::Array> variants;
  for (const Operation* action : tool.actions)
    for (const Parameter& parameter : tool_parameters(*action))
      variants[parameter.name].push_back(parameter_schema(parameter));
  Json properties = Json::Object{};
  for (const auto& [name, schemas] : variants)
    properties.set(std::string(name), merged_schema(schemas));
  return properties;
}

Json input_schema(const Tool& tool) {
  Json properties = Json::Object{};
  Json required = Json::Array{};
  if (tool.actions.size() == 1) {
    for (const Parameter& parameter : tool_parameters(*tool.actions.front()))
      if (parameter.is_required) required.push(parameter.name);
  } else {
    Json names;
    for (const Operation* action : tool.actions) names.push(action->name);
    properties.set("action", Json::object({{"type", "string"}, {"enum", names}}));
    required.push("action");
  }
  if (tool.is_generic) {
    for (const Parameter& parameter : generic_parameters())
      properties.set(std::string(parameter.name), parameter.schema());
  } else {
    properties.add_all(merged_properties(tool));
  }
  return Json::object({{"type", "object"},
                       {"properties", properties},
                       {"required", required},
                       {"additionalProperties", false}});
}

// The schemas of the fields that the gateway adds to an operation's reply.
Json added_fields(const Operation& action) {
  const auto typed = [](const char* type) { return Json::object({{"type", type}}); };
  if (&action == &result_read_operation())
    return Json::object({{"part", typed("string")}, {"next_offset", typed("integer")}});
  Json fields = Json::Object{};
  if (action.lists_agents) fields.set("you", typed("string"));
  if (action.paging == Paging::kChanges) return fields.set("more", typed("boolean"));
  if (!gateway_parameters(action).empty()) fields.set("next_offset", typed("integer"));
  return fields;
}

// Only the top-level fields and their types, to spare the model's context. Any of them may be
// missing from a failed or shortened result.
Json output_schema(const Tool& tool) {
  std::map<std::string, Json::Array> types{{"ok", {Json("boolean")}}};
  for (const Operation* action : tool.is_generic ? std::vector<const Operation*>() : tool.actions) {
    const Json reply = reply_schema(*action);
    for (const Json& fields : {*reply.find("properties"), added_fields(*action)})
      for (const auto& [name, field] : fields.members()) collect_types(field, types[name], reply);
  }
  Json properties = Json::Object{};
  for (const auto& [name, allowed] : types)
    if (allowed.size() < kJsonTypes.size() && std::ranges::count(kUnlistedFields, name) == 0)
      properties.set(name, Json::object({{"type", type_keyword(allowed)}}));
  return Json::object(
      {{"type", "object"}, {"properties", properties}, {"required", Json::Array{Json("ok")}}});
}

}  // namespace

Json tool_definition(const Tool& tool) {
  const bool reads = std::ranges::all_of(
      tool.actions, [](const Operation* action) { return action->effect == Effect::kRead; });
  return Json::object(
      {{"name", tool.name},
       {"description", tool_description(tool)},
       {"inputSchema", input_schema(tool)},
       {"outputSchema", output_schema(tool)},
       {"annotations", Json::object({{"readOnlyHint", reads}, {"openWorldHint", false}})}});
}

}  // namespace waggle::gateway::mcp
