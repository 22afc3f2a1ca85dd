#include "gateway/http/api/query_arguments.h"

#include <algorithm>

namespace waggle::gateway::http {
namespace {

// Returns the first reading of the words that the parameter accepts.
Json typed_value(const Parameter& parameter, const Json::Array& words) {
  Json::Array parsed;
  for (const Json& word : words) parsed.push_back(parse_json(*word.text()).value_or(word));
  Json::Array readings;
  if (words.size() == 1) {
    if (parameter.type == ParameterType::kFlag && words.front().text()->empty()) return true;
    if (parameter.type == ParameterType::kJson) return json_or_text(*words.front().text());
    if (parameter.type == ParameterType::kNumbers)  // "1,2", as on the command line
      if (auto list = parse_json('[' + *words.front().text() + ']'); list && parameter.check(*list))
        return *list;
    readings = {words.front(), parsed.front()};
  }
  readings.emplace_back(words);
  readings.emplace_back(parsed);
  for (const Json& reading : readings)
    if (parameter.check(reading)) return reading;
  return readings.front();
}

}  // namespace

Json query_arguments(const std::vector<Parameter>& parameters, const QueryString& query) {
  std::map<std::string, Json::Array> grouped;
  for (const auto& [name, word] : query) grouped[name].emplace_back(word);
  Json arguments = Json::Object{};
  for (const auto& [name, words] : grouped) {
    const auto parameter = std::ranges::find(parameters, name, &Parameter::name);
    arguments.set(name,
                  parameter == parameters.end() ? words.front() : typed_value(*parameter, words));
  }
  return arguments;
}

}  // namespace waggle::gateway::http
