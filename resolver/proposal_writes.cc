#include "resolver/proposal_writes.h"

#include <utility>

#include "base/json/json_document.h"

namespace waggle {
namespace {

Json* member_of(Json& value, const std::string& name) {
  Json::Object* const object = value.object();
  if (object == nullptr) return nullptr;
  const auto found = object->find(name);
  return found == object->end() ? nullptr : &found->second;
}

// `holder` is a proposal or one of its options. Returns true if it changed.
bool erase_written_value(Json& holder, const Json& key) {
  Json* const writes = member_of(holder, "writes");
  if (writes == nullptr || writes->array() == nullptr) return false;
  for (Json& write : *writes->array()) {
    const Json* const name = member_of(write, "key");
    Json* const value = member_of(write, "value");
    if (name != nullptr && *name == key && value != nullptr)
      return !std::exchange(*value, {}).is_null();
  }
  return false;
}

}  // namespace

std::optional<std::string> without_written_values(std::string_view document, std::string_view key) {
  const Json name{std::string(key)};
  // The document is canonical, so most can be skipped without parsing.
  if (!document.contains(to_json(name))) return std::nullopt;
  Result<Json> proposal = parse_json_document(document);
  if (!proposal) return std::nullopt;
  bool changed = erase_written_value(*proposal, name);
  if (Json* const options = member_of(*proposal, "options");
      options != nullptr && options->array() != nullptr)
    for (Json& option : *options->array()) changed |= erase_written_value(option, name);
  return changed ? std::optional(to_json(*proposal)) : std::nullopt;
}

}  // namespace waggle
