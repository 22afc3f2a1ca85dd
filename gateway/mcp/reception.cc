#include "gateway/mcp/reception.h"

#include <algorithm>
#include <map>
#include <utility>

namespace waggle::gateway::mcp {
namespace {

void add_shown_key(const Json& item, std::map<Key, Shown>& shown) {
  const Json* const key = item.find("key");
  if (key == nullptr || key->text() == nullptr) return;
  const auto is_preview = [](const auto& field) {
    return field.first.ends_with("_preview") && field.first != "metadata_preview";
  };
  bool previewed = std::ranges::any_of(*item.object(), is_preview);
  if (const Json* fields = item.find("fields"); fields != nullptr && fields->array() != nullptr)
    for (const Json& field : *fields->array())
      previewed = previewed ||
                  (field.object() != nullptr && std::ranges::any_of(*field.object(), is_preview));
  shown[Key(*key->text())] = previewed ? Shown::kPreview : Shown::kWhole;
}

}  // namespace

ShownKeys keys_shown_in(const Json& result) {
  std::map<Key, Shown> shown;
  add_shown_key(result, shown);
  for (const char* name : {"records", "changes"})
    if (const Json* list = result.find(name); list != nullptr && list->array() != nullptr)
      for (const Json& item : *list->array()) add_shown_key(item, shown);
  return [shown = std::move(shown)](const Key& key) {
    const auto found = shown.find(key);
    return found != shown.end() ? found->second : Shown::kNothing;
  };
}

}  // namespace waggle::gateway::mcp
