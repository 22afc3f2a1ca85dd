// Builds a tool's description and JSON schemas from its rows of the operation table.

#include <algorithm>
#include <map>
#include <string>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "gateway/mcp/tools.h"

namespace waggle::cli::mcp {
namespace {

std::vector<Parameter> tool_parameters(const Operation& action) {
  std::vector<Parameter> parameters = action.parameters;
  std::erase_if(parameters, [](const Parameter& one) { return one.is_cli_only; });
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

// Some model APIs refuse a union at the top of a schema, so the actions share one flat object.
Json merged_properties(const Tool& tool) {
  std::map<std::string_view, Json::Array> variants;
  for (const Operation* action : tool.actions) {
    for (const Parameter& parameter : tool_parameters(*action)) {
      Json schema = parameter.schema();
      // A client that fills in defaults would also send them to actions that lack the parameter.
      schema.erase("default");
      Json::Array& known = variants[parameter.name];
      if (std::ranges::find(known, schema) == known.end()) known.push_back(schema);
    }
  }
  Json properties = Json::Object{};
  for (const auto& [name, schemas] : variants)
    properties.set(std::string(name),
                   schemas.size() == 1 ? schemas.front() : Json::object({{"anyOf", schemas}}));
  return properties;
}

Json input_schema(const Tool& tool) {
  Json properties = Json::Object{};
  Json required = Json::Array{};
  if (tool.actions.size() == 1) {
    required = *arguments_schema(*tool.actions.front()).find("required");
  } else {
    Json names;
    for (const Operation* action : tool.actions) names.push(action->name);
    properties.set("action", Json::object({{"type", "string"}, {"enum", names}}));
    required.push("action");
  }
  properties.add_all(
      tool.is_generic
          ? *parse_json(R"({"arguments":{"type":"object"},"describe":{"type":"boolean"}})")
          : merged_properties(tool));
  return Json::object({{"type", "object"}, {"properties", properties}, {"required", required}});
}

Json output_schema(const Tool& tool) {
  Json properties = *parse_json(R"({"ok":{"type":"boolean"}})");
  for (const auto& [name, type] : *tool.outputs.object())
    properties.set(name, Json::object({{"type", type}}));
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

}  // namespace waggle::cli::mcp
