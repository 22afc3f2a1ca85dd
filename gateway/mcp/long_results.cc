#include "gateway/mcp/long_results.h"

#include <algorithm>
#include <utility>

#include "ops/executor/call_queue.h"
#include "runtime/io/random.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kKeptResultBytesMax = std::size_t{16} << 20;
constexpr std::size_t kKeptBytesMax = std::size_t{64} << 20;  // of texts and pages together
constexpr auto kKeptFor = std::chrono::minutes(10);

}  // namespace

Json LongResults::fit(Json result, const std::string& owner, ReadHandler on_read) {
  std::string text = result.dump();
  if (text.size() <= kResultBytesMax) return result;
  std::vector<Json> pages = split_into_pages(result);
  Json note = Json::object({{"bytes", text.size()}});
  if (text.size() > kKeptResultBytesMax) {
    note.set("text", "the result is incomplete, and too long to keep; ask for fewer items");
    return pages.front().set("shortened", std::move(note));
  }
  Kept kept{to_hex(random_seed()), owner, std::move(text), {}, Clock::now() + kKeptFor,
            std::move(on_read)};
  for (const Json& page : pages) kept.pages.push_back(page.dump());
  note.set("result_id", kept.id);
  if (pages.size() > 1) {
    note.set("next_page", 2);
    note.set("text",
             "the lists continue; before you use a cursor of this result, call result_read with "
             "`next_page` as `page`");
  } else {
    note.set("text", "long fields are previews; result_read returns the whole result in parts");
  }
  const MutexLock lock(mutex_);
  bytes_ += kept.bytes();
  kept_.push_back(std::move(kept));
  evict();
  return pages.front().set("shortened", std::move(note));
}

void LongResults::evict() {
  while (!kept_.empty() && (bytes_ > kKeptBytesMax || kept_.front().until < Clock::now())) {
    bytes_ -= kept_.front().bytes();
    kept_.pop_front();
  }
}

Json LongResults::read(const Arguments& arguments, const std::string& owner) {
  const MutexLock lock(mutex_);
  evict();
  const auto kept = std::ranges::find(kept_, arguments.text("result_id"), &Kept::id);
  if (kept == kept_.end() || kept->owner != owner)
    return failure_json({Code::kNotFound, "this result is not kept any more; read the data again"});
  return arguments.has("page") ? kept->read_page(arguments.natural("page"))
                               : kept->read_part(arguments.natural("offset"));
}

std::size_t LongResults::Kept::bytes() const {
  std::size_t sum = text.size();
  for (const std::string& page : pages) sum += page.size();
  return sum;
}

Json LongResults::Kept::read_page(std::uint64_t number) const {
  if (number > pages.size())
    return failure_json({Code::kRejected, R"("page": expected the `next_page` of a page)"});
  Result<Json> page = parse_json(pages[number - 1]);
  if (!page)
    return failure_json(
        {Code::kRejected, R"(this page is nested too deeply; omit "page" to read the text)"});
  if (on_read) on_read(&*page);
  if (number < pages.size()) page->set("next_page", number + 1);
  return *std::move(page);
}

Json LongResults::Kept::read_part(std::uint64_t offset) {
  if (offset > text.size() || is_inside_character(text, offset))
    return failure_json({Code::kRejected, R"("offset": expected the `next_offset` of a part)"});
  // The other half leaves room for notices.
  const std::string_view part =
      prefix_within(std::string_view(text).substr(offset), kResultBytesMax / 2);
  Json result = Json::object({{"part", part}});
  if (offset + part.size() < text.size()) {
    result.set("next_offset", offset + part.size());
  } else if (on_read) {
    std::exchange(on_read, nullptr)(nullptr);
  }
  return result;
}

}  // namespace waggle::gateway::mcp
