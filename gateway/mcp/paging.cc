#include "gateway/mcp/paging.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/base64.h"
#include "gateway/mcp/long_results.h"
#include "ops/op_fields.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kPageBytes = kResultBytesMax * 4 / 5;
constexpr char kSnapshotMark = ':';  // EPOCH@REVISION:BASE64_OF_THE_LAST_KEY

// Where the page that starts at `begin` ends. It has at least one item if any is left.
std::size_t page_end(const Json::Array& items, std::size_t begin, std::uint64_t limit) {
  std::size_t end = begin;
  for (std::size_t bytes = 0; end < items.size() && end - begin < limit; ++end) {
    bytes += abbreviated_item(items[end]).dump().size() + 1;
    if (bytes > kPageBytes && end > begin) break;
  }
  return end;
}

std::uint64_t change_version(const Json& change) {
  std::uint64_t version = 0;
  return change.find("version")->natural(version) ? version : 0;
}

const std::string& change_key(const Json& change) {
  return *change.find("key")->text();
}

// A cursor cannot point into a commit, so a page always ends with a whole one.
void cut_delta(Arguments& page, Json::Array& changes, std::uint64_t limit) {
  std::size_t end = page_end(changes, 0, limit);
  while (end < changes.size() && change_version(changes[end]) == change_version(changes[end - 1]))
    ++end;
  page.set("more", end < changes.size());
  if (end == changes.size()) return;
  changes.resize(end);
  const std::string to = page.text("to");
  page.set("to", fmt::format("{}@{}", to.substr(0, to.find('@')), change_version(changes.back())));
}

// The revisions within a snapshot may have been compacted away, so it is paged by key. The last
// page gives the cursor of the first, whose changes then cover what was written between the pages.
void cut_snapshot(Arguments& page, Json::Array& changes, std::uint64_t limit,
                  const std::optional<SnapshotPosition>& resumed) {
  if (resumed) {
    std::erase_if(changes, [&](const Json& one) { return change_key(one) <= resumed->last_key; });
    page.set("to", resumed->cursor);
    page.set("snapshot", false);  // true would tell the reader to discard the earlier pages
  }
  page.set("more", false);
  if (page_end(changes, 0, limit) == changes.size()) return;
  std::ranges::sort(changes, {}, change_key);
  changes.resize(page_end(changes, 0, limit));
  page.set("more", true);
  page.set("to", page.text("to") + kSnapshotMark + to_base64(change_key(changes.back())));
}

void cut_keys(Arguments& page) {
  const Json::Array& records = *page.find("records")->array();
  const std::size_t end = page_end(records, 0, records.size());
  if (end == records.size()) return;
  page.set("records", Json::Array(records.data(), records.data() + end));
  page.set("more", true);
}

void cut_lists(Arguments& page, std::uint64_t offset, std::uint64_t limit) {
  const Json whole = page.json();
  for (const auto& [name, value] : whole.members()) {
    const Json::Array* items = value.array();
    if (items == nullptr) continue;
    const std::size_t begin = std::min<std::uint64_t>(offset, items->size());
    const std::size_t end = page_end(*items, begin, limit);
    page.set(name, Json::Array(items->data() + begin, items->data() + end));
    if (end < items->size()) page.set("next_offset", end);
  }
}

}  // namespace

Status resume_snapshot(ToolCall& call) {
  const std::string since = call.arguments.text("since");
  const std::size_t mark = since.find(kSnapshotMark);
  if (mark == std::string::npos) return {};
  Result<std::string> key = from_base64(std::string_view(since).substr(mark + 1));
  if (!key) return wrong(R"("since": expected the `to` of an earlier result)");
  call.resumed = SnapshotPosition{since.substr(0, mark), *std::move(key)};
  call.arguments.set("since", 0);
  return {};
}

Json page_of(const ToolCall& call, Json result) {
  const std::uint64_t limit = call.paging.has("limit") ? call.paging.natural("limit") : kPageSize;
  Arguments page(std::move(result));
  if (call.operation->paging == Paging::kKeys) {
    cut_keys(page);
  } else if (call.operation->paging == Paging::kChanges) {
    Json::Array changes = *page.find("changes")->array();
    if (page.flag("snapshot")) {
      cut_snapshot(page, changes, limit, call.resumed);
    } else {
      cut_delta(page, changes, limit);
    }
    page.set("changes", std::move(changes));
  } else if (!gateway_parameters(*call.operation).empty()) {
    cut_lists(page, call.paging.natural("offset"), limit);
  }
  return page.json();
}

}  // namespace waggle::gateway::mcp
