#include "ops/queries/key_browser.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "ops/json/record_json.h"
#include "ops/queries/history.h"

namespace waggle::cli {
namespace {

constexpr std::size_t kKeyPreviewBytes = 120;
constexpr std::string_view kLastCodePoint = "\xF4\x8F\xBF\xBF";

Json key_preview_json(const Change& change) {
  const Record& record = *change.record;
  return Json::object({{"key", change.key.value()},
                       {"type", type_word(*record.value)},
                       {"version", record.version.value()},
                       {"preview", preview(*record.value, kKeyPreviewBytes)}});
}

class KeyPage {
 public:
  explicit KeyPage(const Arguments& arguments)
      : prefix_(arguments.text("prefix")),
        glob_(arguments.text("glob")),
        limit_(static_cast<std::uint32_t>(arguments.natural("limit"))),
        last_(arguments.text("after")) {}

  [[nodiscard]] ListQuery next_query() const {
    // A '*' in the prefix matches any byte here, and add() filters.
    std::string glob = prefix_.substr(0, limits::kKeyBytes - 1);
    std::ranges::replace(glob, '*', '?');
    std::string after = last_;
    const std::string folder = folder_of(last_);
    if (!folder.empty() && folder.size() + kLastCodePoint.size() <= limits::kKeyBytes)
      after = std::max(last_, folder + std::string(kLastCodePoint));
    return {glob + (glob_.empty() ? "*" : glob_), Key(after), limit_ + 1, {}};
  }

  // Returns false if the key belongs on the next page.
  bool add(const Change& change) {
    const std::string& key = change.key.value();
    const std::string folder = folder_of(key);
    if (key.starts_with(prefix_) && (folder.empty() || folder != folder_of(last_))) {
      if (items_.size() == limit_) return false;
      items_.push_back(folder.empty() ? key_preview_json(change)
                                      : Json::object({{"key", folder}, {"type", "folder"}}));
    }
    last_ = key;
    return true;
  }

  [[nodiscard]] Reply finish(bool more) {
    Reply reply{};
    reply.body.set("items", std::move(items_));
    if (more) reply.body.set("next", last_);
    return reply;
  }

 private:
  // Empty if the key is listed by itself.
  [[nodiscard]] std::string folder_of(const std::string& key) const {
    if (!glob_.empty() || !key.starts_with(prefix_)) return {};
    const std::size_t slash = key.find('/', prefix_.size());
    return slash == std::string::npos ? "" : key.substr(0, slash + 1);
  }

  std::string prefix_;
  std::string glob_;
  std::uint32_t limit_;
  std::string last_;
  Json::Array items_;
};

// The key's last `limit` operations in (since, until].
Result<NewestFirst> last_operations(ClientExecutor& executor, const Key& key, Revision since,
                                    Revision until, std::size_t limit) {
  NewestFirst found;
  const auto read =
      read_log(executor, LogQuery{.key = key, .since = since, .from_oldest = true, .until = until},
               0, [&](const std::vector<LogOperation>& operations) {
                 found.insert(found.begin(), operations.rbegin(), operations.rend());
                 found.resize(std::min(found.size(), limit));
                 return true;
               });
  if (!read) return std::unexpected(read.error());
  return found;
}

// The operation that wrote `version`, and those of the versions before it, back to the key's
// creation. Starts at the current version if `version` is 0.
Result<NewestFirst> follow_parents(ClientExecutor& executor, const Key& key, Revision version,
                                   std::size_t limit) {
  if (!version) {
    const Result<QueryResult> current = executor.query(GetQuery{{key}, {}});
    if (!current) return std::unexpected(current.error());
    for (const Change& change : current->changes)
      if (change.record && !change.record->ephemeral) version = change.record->version;
  }
  NewestFirst chain;
  while (version && chain.size() < limit) {
    auto found = last_operations(executor, key, Revision(version.value() - 1), version, 1);
    if (!found) return found;
    if (found->empty()) break;
    version = chain.emplace_back(std::move(found->front())).parent;
  }
  return chain;
}

}  // namespace

Result<Reply> call_key_page(ClientExecutor& executor, const Request& request) {
  KeyPage page(request.arguments);
  while (true) {
    const Result<QueryResult> listed = executor.query(page.next_query());
    if (!listed) return std::unexpected(listed.error());
    for (const Change& change : listed->changes)
      if (!page.add(change)) return page.finish(true);
    if (!listed->more || listed->changes.empty()) return page.finish(false);
  }
}

Result<Reply> call_key_history(ClientExecutor& executor, const Request& request) {
  const Arguments& arguments = request.arguments;
  const Key key(arguments.text("key"));
  const Revision newest(arguments.natural("version"));
  const std::size_t limit = arguments.natural("limit");
  Result<NewestFirst> found = arguments.flag("scan")
                                  ? last_operations(executor, key, {}, newest, limit + 1)
                                  : follow_parents(executor, key, newest, limit + 1);
  if (!found) return std::unexpected(found.error());
  Reply reply{};
  if (found->size() > limit) {
    reply.body.set("next", found->back().revision.value());
    found->pop_back();
  }
  Json::Array items;
  for (const LogOperation& operation : *found) items.push_back(operation_json(operation));
  reply.body.set("items", std::move(items));
  if (found->empty() || !arguments.flag("values")) return reply;
  const Status read =
      each_version(executor, {{key, found->front().parent}, {key, found->front().revision}},
                   [&](std::size_t index, const RecordPtr& record) {
                     reply.body.set(index == 0 ? "before" : "after", record_json({key, record}));
                     return Status();
                   });
  if (!read) return std::unexpected(read.error());
  return reply;
}

}  // namespace waggle::cli
