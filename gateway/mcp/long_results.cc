#include "gateway/mcp/long_results.h"

#include <algorithm>
#include <utility>

#include "ops/call_queue.h"
#include "runtime/io/random.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kItemFieldBytes = 1'000;
constexpr std::size_t kItemPreviewBytes = 200;
constexpr std::size_t kPreviewBytes = 4'000;
constexpr std::size_t kEnvelopeBytes = 1'000;  // for "shortened", or the fields around a part
constexpr std::size_t kKeptBytesMax = std::size_t{32} << 20;
constexpr auto kKeptFor = std::chrono::minutes(10);

bool is_inside_character(std::string_view text, std::size_t at) {
  return at < text.size() && (static_cast<unsigned char>(text[at]) & 0xc0U) == 0x80U;
}

// The longest start of `text` that takes at most `bytes` as a JSON string.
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

Json shortened(const Json& result) {
  std::vector<Json::Member> fields = copy_members(result);
  for (auto& [name, value] : fields) {
    if (value.array() == nullptr || name == "value") continue;
    Json::Array items;
    for (const Json& item : *value.array()) items.push_back(abbreviated_item(item));
    value = std::move(items);
  }
  while (object_from(fields).dump().size() > kResultBytesMax - kEnvelopeBytes) {
    const auto longest = std::ranges::max_element(fields, {}, field_bytes);
    if (longest->first.ends_with("_preview") || field_bytes(*longest) <= kPreviewBytes) {
      fields.erase(longest);
    } else {
      *longest = preview_of(*longest, kPreviewBytes);
    }
  }
  return object_from(std::move(fields));
}

}  // namespace

Json abbreviated_item(const Json& item) {
  if (item.object() == nullptr) return item;
  std::vector<Json::Member> fields = copy_members(item);
  for (Json::Member& field : fields)
    if (field.first != "key" && field_bytes(field) > kItemFieldBytes)
      field = preview_of(field, kItemPreviewBytes);
  return object_from(std::move(fields));
}

Json LongResults::fit(Json result, const std::string& owner, std::function<void()> on_last_part) {
  std::string text = result.dump();
  if (text.size() <= kResultBytesMax) return result;
  Arguments shown(shortened(result));
  shown.set("shortened", keep(std::move(text), owner, std::move(on_last_part)));
  return shown.json();
}

Json LongResults::keep(std::string text, const std::string& owner,
                       std::function<void()> on_last_part) {
  Json note = Json::object({{"bytes", text.size()}});
  if (text.size() > kKeptBytesMax / 2)
    return note.set("text", "long fields are previews; ask for fewer items to get them whole");
  const std::string id = to_hex(random_seed());
  const std::lock_guard lock(mutex_);
  bytes_ += text.size();
  kept_.push_back({id, owner, std::move(text), Clock::now() + kKeptFor, std::move(on_last_part)});
  evict();
  return note.set("result_id", id)
      .set("text", "long fields are previews; result_read returns the whole result in parts");
}

void LongResults::evict() {
  while (!kept_.empty() && (bytes_ > kKeptBytesMax || kept_.front().until < Clock::now())) {
    bytes_ -= kept_.front().text.size();
    kept_.pop_front();
  }
}

Json LongResults::read(const Arguments& arguments, const std::string& owner) {
  const std::lock_guard lock(mutex_);
  evict();
  const auto kept = std::ranges::find(kept_, arguments.text("result_id"), &Kept::id);
  if (kept == kept_.end() || kept->owner != owner)
    return failure_json({Code::kNotFound, "this result is not kept any more; read the data again"});
  const std::string_view text = kept->text;
  const std::uint64_t offset = arguments.natural("offset");
  if (offset > text.size() || is_inside_character(text, offset))
    return failure_json({Code::kRejected, R"("offset": expected the `next_offset` of a part)"});
  // The other half leaves room for notices.
  const std::string_view part = prefix_within(text.substr(offset), kResultBytesMax / 2);
  Json result = Json::object({{"part", part}});
  if (offset + part.size() < text.size()) {
    result.set("next_offset", offset + part.size());
  } else if (kept->on_last_part) {
    std::exchange(kept->on_last_part, nullptr)();
  }
  return result;
}

}  // namespace waggle::gateway::mcp
