#include "agent/writing/patch_positions.h"

#include <string>
#include <vector>

#include "base/json/json_document.h"
#include "base/json/json_pointer.h"

namespace waggle::agent_core {
namespace {

// JSON null if the value holds no document.
Json document_in(const Value* value) {
  const auto* held = std::get_if<Register>(value);
  return held != nullptr ? parse_json_document(held->bytes).value_or(Json()) : Json();
}

const Json* member_of(const Json* parent, const std::string& name) {
  return parent != nullptr ? parent->find(name) : nullptr;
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

}  // namespace waggle::agent_core
