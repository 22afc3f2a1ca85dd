#include "gateway/mcp/result_pages.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kItemFieldBytes = 1'000;
constexpr std::size_t kItemPreviewBytes = 200;
constexpr std::size_t kPreviewBytes = 4'000;
constexpr std::size_t kContentBytesMax = kResultBytesMax - 1'000;
constexpr std::size_t kItemBytesMax = kContentBytesMax - 1'000;
// A part of a stored value could be written back as the whole, and notices must not wait.
constexpr std::array<std::string_view, 6> kUnpagedFields{"value", "values", "fields",
                                                         "body",  "result", "notices"};

Json::Member preview_of(const Json::Member& field, std::size_t bytes) {
  const auto& [name, value] = field;
  const std::string text = value.text() != nullptr ? *value.text() : value.dump();
  return {name + "_preview", prefix_within(text, bytes)};
}

std::size_t field_bytes(const Json::Member& field) {
  return field.first.size() + field.second.dump().size();
}

std::vector<Json::Member> copy_members(const Json& object) {
  const std::vector<Json::MemberView> members = object.members();
  return {members.begin(), members.end()};
}

Json object_from(std::vector<Json::Member> fields) {
  Json object = Json::Object{};
  for (auto& [name, value] : fields) object.set(std::move(name), std::move(value));
  return object;
}

Json abbreviated_item(const Json& item) {
  if (item.object() == nullptr) return item;
  std::vector<Json::Member> fields = copy_members(item);
  for (Json::Member& field : fields)
    if (field.first != "key" && field_bytes(field) > kItemFieldBytes)
      field = preview_of(field, kItemPreviewBytes);
  return object_from(std::move(fields));
}

Json shortened(const Json& result, std::size_t bytes_max) {
  if (result.dump().size() <= bytes_max) return result;
  std::vector<Json::Member> fields = copy_members(result);
  for (auto& [name, value] : fields) {
    if (value.array() == nullptr || name == "value") continue;
    Json::Array items;
    for (const Json& item : *value.array()) items.push_back(abbreviated_item(item));
    value = std::move(items);
  }
  while (object_from(fields).dump().size() > bytes_max) {
    const auto longest = std::ranges::max_element(fields, {}, field_bytes);
    if (longest->first.ends_with("_preview") || field_bytes(*longest) <= kPreviewBytes) {
      fields.erase(longest);
    } else {
      *longest = preview_of(*longest, kPreviewBytes);
    }
  }
  return object_from(std::move(fields));
}

Json fitted_item(const Json& item) {
  if (item.object() == nullptr || item.dump().size() <= kItemBytesMax) return item;
  return shortened(abbreviated_item(item), kItemBytesMax);
}

bool is_paged_list(const std::string& name, const Json& value) {
  const auto can_fit = [](const Json& item) {
    return item.object() != nullptr || item.dump().size() <= kItemBytesMax;
  };
  return value.array() != nullptr && std::ranges::count(kUnpagedFields, name) == 0 &&
         value.dump().size() > kItemFieldBytes && std::ranges::all_of(*value.array(), can_fit);
}

}  // namespace

std::size_t item_bytes(const Json& item) {
  return fitted_item(item).dump().size() + 1;
}

std::vector<Json> split_into_pages(const Json& result) {
  Json first = Json::Object{};
  for (const auto& [name, value] : result.members())
    first.set(name, is_paged_list(name, value) ? Json(Json::Array()) : value);
  std::vector<Json> pages{shortened(first, kContentBytesMax)};
  std::size_t used = pages.front().dump().size();
  for (const auto& [name, value] : result.members()) {
    if (pages.front().find(name) == nullptr || !is_paged_list(name, value)) continue;
    Json::Array items;
    for (const Json& whole : *value.array()) {
      Json item = fitted_item(whole);
      const std::size_t bytes = item.dump().size() + 1;
      if (used + bytes > kContentBytesMax) {
        pages.back().set(name, std::exchange(items, {}));
        pages.emplace_back();
        used = 0;
      }
      used += bytes;
      items.push_back(std::move(item));
    }
    pages.back().set(name, std::move(items));
  }
  if (pages.size() > 1 && pages.front().find("more") != nullptr) pages.front().set("more", true);
  return pages;
}

bool is_inside_character(std::string_view text, std::size_t at) {
  return at < text.size() && (static_cast<unsigned char>(text[at]) & 0xc0U) == 0x80U;
}

std::string_view prefix_within(std::string_view text, std::size_t bytes) {
  std::size_t end = 0;
  for (std::size_t used = 0; end < text.size(); ++end) {
    const auto byte = static_cast<unsigned char>(text[end]);
    const bool is_control = byte < 0x20U || byte == 0x7fU;
    const std::size_t plain = byte == '"' || byte == '\\' ? 2 : 1;
    used += is_control ? 6 : plain;
    if (used > bytes) break;
  }
  while (end > 0 && is_inside_character(text, end)) --end;
  return text.substr(0, end);
}

}  // namespace waggle::gateway::mcp
