#include "gateway/mcp/reception.h"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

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
  return [shown = std::move(shown), has_nodes = result.find("tree") != nullptr](const Key& key) {
    if (has_nodes) return Shown::kWhole;
    const auto found = shown.find(key);
    return found != shown.end() ? found->second : Shown::kNothing;
  };
}

Observed reads_to_keep(Observed observed, const ShownKeys& shown) {
  observed.counted = false;
  std::vector<ReceivedCommand::Item> all = std::exchange(observed.read, {});
  std::ranges::sort(all, {}, &ReceivedCommand::Item::key);
  const auto is_shown = [&](std::size_t at) {
    return at < all.size() && shown(all[at].key) != Shown::kNothing;
  };
  for (std::size_t at = 0; at < all.size(); ++at) {
    if (!is_shown(at)) all[at].record = nullptr;
    // Of the other keys, which can be many, keep those that bound the listed range.
    if (at == 0 || is_shown(at - 1) || is_shown(at) || is_shown(at + 1))
      observed.read.push_back(all[at]);
  }
  return observed;
}

}  // namespace waggle::gateway::mcp
