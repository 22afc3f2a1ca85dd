#include "gateway/mcp/paging.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

#include "base/base64.h"
#include "client/request_client.h"
#include "gateway/mcp/result_pages.h"
#include "ops/input/op_fields.h"

namespace waggle::gateway::mcp {
namespace {

constexpr std::size_t kPageBytes = kResultBytesMax * 4 / 5;
constexpr char kSnapshotMark = ':';  // EPOCH@REVISION:BASE64_OF_THE_LAST_KEY
constexpr char kCommitMark = '~';    // likewise

// Where the page that starts at `begin` ends. It has at least one item if any is left.
std::size_t page_end(const Json::Array& items, std::size_t begin, std::uint64_t limit,
                     std::size_t bytes_max = kPageBytes) {
  std::size_t end = begin;
  for (std::size_t bytes = 0; end < items.size() && end - begin < limit; ++end) {
    bytes += item_bytes(items[end]);
    if (bytes > bytes_max && end > begin) break;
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

std::string epoch_of(const std::string& cursor) {
  return cursor.substr(0, cursor.find('@'));
}

// A page ends with a whole commit, unless that commit alone is too long. It is then paged by key.
void cut_delta(Arguments& page, Json::Array& changes, std::uint64_t limit, const ToolCall& call) {
  const std::optional<KeyPosition>& resumed = call.resumed;
  const Revision base = std::max(backlog_base(call.arguments.text("since")), Revision(1));
  const Epoch epoch = parse_full_cursor(page.text("to")).value_or(Cursor()).epoch;
  const auto cursor_at = [&](std::uint64_t revision) {
    return backlog_cursor({epoch, Revision(revision)}, base);
  };
  const auto splits_commit = [&](std::size_t at) {
    return at < changes.size() && change_version(changes[at]) == change_version(changes[at - 1]);
  };
  if (resumed)
    std::erase_if(changes, [&](const Json& one) {
      return change_key(one) <= resumed->last_key &&
             cursor_at(change_version(one) - 1) == resumed->cursor;
    });
  std::size_t end = page_end(changes, 0, limit);
  while (end > 1 && splits_commit(end)) --end;
  while (splits_commit(end)) ++end;
  if (page_end(changes, 0, end) < end) {
    std::ranges::sort(changes.data(), changes.data() + end, {}, change_key);
    end = page_end(changes, 0, end);
  }
  page.set("more", end < changes.size());
  if (end == changes.size()) return;
  const Json& last = changes[end - 1];
  page.set("to", splits_commit(end) ? cursor_at(change_version(last) - 1) + kCommitMark +
                                          to_base64(change_key(last))
                                    : cursor_at(change_version(last)));
  changes.resize(end);
}

// The revisions within a snapshot may have been compacted away, so it is paged by key. The last
// page gives the cursor of the first, whose changes then cover what was written between the pages.
void cut_snapshot(Arguments& page, Json::Array& changes, std::uint64_t limit,
                  const std::optional<KeyPosition>& resumed) {
  if (resumed && !resumed->in_commit && epoch_of(resumed->cursor) == epoch_of(page.text("to"))) {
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

// The lists of a result share one offset, so they end at the same position.
void cut_lists(Arguments& page, std::uint64_t offset, std::uint64_t limit) {
  const Json whole = page.json();
  std::vector<const Json::Array*> unfinished;
  for (const auto& [name, value] : whole.members())
    if (value.array() != nullptr && value.array()->size() > offset)
      unfinished.push_back(value.array());
  std::size_t end = SIZE_MAX;
  for (const Json::Array* items : unfinished)
    if (const std::size_t own = page_end(*items, offset, limit, kPageBytes / unfinished.size());
        own < items->size())
      end = std::min(end, own);
  for (const auto& [name, value] : whole.members())
    if (const Json::Array* items = value.array())
      page.set(name, Json::Array(items->data() + std::min<std::uint64_t>(offset, items->size()),
                                 items->data() + std::min(end, items->size())));
  if (end != SIZE_MAX) page.set("next_offset", end);
}

}  // namespace

Status resume_changes(ToolCall& call) {
  const std::string since = call.arguments.text("since");
  const std::size_t mark = std::min(since.find(kSnapshotMark), since.find(kCommitMark));
  if (mark == std::string::npos) return {};
  Result<std::string> key = from_base64(std::string_view(since).substr(mark + 1));
  if (!key) return wrong(R"("since": expected the `to` of an earlier result)");
  call.resumed = KeyPosition{since.substr(0, mark), *std::move(key), since[mark] == kCommitMark};
  call.arguments.set("since", call.resumed->in_commit ? Json(call.resumed->cursor) : Json(0));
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
      cut_delta(page, changes, limit, call);
    }
    page.set("changes", std::move(changes));
  } else if (!gateway_parameters(*call.operation).empty()) {
    cut_lists(page, call.paging.natural("offset"), limit);
  }
  return page.json();
}

}  // namespace waggle::gateway::mcp
