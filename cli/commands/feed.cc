#include "cli/commands/feed.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/glob.h"
#include "cli/process/output.h"

namespace waggle::cli {

bool feed_selects(const std::string& filter, const Key& key) {
  return key.value().starts_with(filter) || glob_match(filter, key.value());
}

std::vector<FeedItem> feed_order(std::vector<Change> changes, const Cursor& from, const Cursor& to,
                                 const std::string& prefix) {
  std::erase_if(changes, [&](const Change& change) { return !feed_selects(prefix, change.key); });
  std::stable_sort(changes.begin(), changes.end(), [](const Change& a, const Change& b) {
    return a.record->version < b.record->version;
  });
  std::vector<FeedItem> items;
  items.reserve(changes.size());
  Cursor behind = from.epoch == to.epoch ? from : Cursor{to.epoch, Revision(0)};
  for (std::size_t i = 0; i < changes.size(); ++i) {
    const Revision version = changes[i].record->version;
    const bool commit_ends = i + 1 == changes.size() || changes[i + 1].record->version != version;
    if (commit_ends && version > behind.revision) behind = {to.epoch, version};
    items.push_back({std::move(changes[i]), behind});
  }
  return items;
}

void warn_of_pattern(const std::string& prefix) {
  if (!has_wildcard(prefix)) return;
  const std::string_view meant = glob_prefix(prefix);
  say(fmt::format("--prefix '{}' is matched literally, not as a glob; did you mean --prefix '{}'?",
                  printable(prefix, 128), printable(meant, 128)));
}

}  // namespace waggle::cli
