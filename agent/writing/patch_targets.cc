#include "agent/writing/patch_targets.h"

#include <string>
#include <vector>

#include "base/hash.h"
#include "base/json/json_document.h"
#include "base/json/json_pointer.h"

namespace waggle::agent_core {
namespace {

// JSON null if the value holds no document.
Json document_in(const Value* value) {
  const auto* held = std::get_if<Register>(value);
  return held != nullptr ? parse_json_document(held->bytes).value_or(Json()) : Json();
}

bool enters_different_array(const Json* pointer, const Json* written_for, const Json* actual) {
  if (pointer == nullptr || pointer->text() == nullptr) return false;
  for (const std::string& name :
       parse_json_pointer(*pointer->text()).value_or(std::vector<std::string>())) {
    if (written_for == nullptr) return false;
    // "-" is the end of the array, wherever that is.
    if (written_for->array() != nullptr)
      return name != "-" && (actual == nullptr || *actual != *written_for);
    written_for = member_of(written_for, name);
    actual = member_of(actual, name);
  }
  return false;
}

void add_target(const Json* target, std::string& text) {
  text += (target != nullptr ? target->canonical() : "") + '\n';
}

void add_merge_targets(const Json& patch, const Json* target, std::string& text) {
  if (patch.object() == nullptr) return add_target(target, text);
  for (const auto& [name, member] : *patch.object())
    add_merge_targets(member, member_of(target, name), text);
}

// Only "replace" and "remove" take the place of an array's element.
const Json* target_of(const Json& operation, const Json* target) {
  const Json* const path = operation.find("path");
  const Json* const verb = operation.find("op");
  if (path == nullptr || path->text() == nullptr || verb == nullptr || *verb == "test")
    return nullptr;
  const auto names = parse_json_pointer(*path->text()).value_or(std::vector<std::string>());
  for (const std::string& name : names) {
    if (target == nullptr || target->array() == nullptr) {
      target = member_of(target, name);
      continue;
    }
    const bool inserts = &name == &names.back() && *verb != "replace" && *verb != "remove";
    const std::size_t index = to_array_index(name).value_or(SIZE_MAX);
    target = !inserts && index < target->array()->size() ? &(*target->array())[index] : nullptr;
  }
  return target;
}

}  // namespace

bool positions_differ(std::string_view patch, const Value* written_for, const Value* actual) {
  const Result<Json> operations = parse_json_document(patch);
  if (!operations || operations->array() == nullptr) return false;
  const Json before = document_in(written_for);
  const Json now = document_in(actual);
  for (const Json& operation : *operations->array())
    for (const char* name : {"path", "from"})
      if (enters_different_array(member_of(&operation, name), &before, &now)) return true;
  return false;
}

std::uint64_t hash_of_targets(std::string_view patch, const Value* document) {
  const Json changes = parse_json_document(patch).value_or(Json());
  const Json whole = changes.is_null() ? Json() : document_in(document);
  std::string text;
  if (changes.object() != nullptr) add_merge_targets(changes, &whole, text);
  if (changes.array() != nullptr)
    for (const Json& operation : *changes.array()) add_target(target_of(operation, &whole), text);
  return hash128(text).low | 1U;
}

}  // namespace waggle::agent_core
