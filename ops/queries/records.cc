#include "ops/queries/records.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "protocol/storage/revision_bump.h"
#include "runtime/io/polling/fiber.h"

namespace waggle::cli {
namespace {

constexpr std::chrono::milliseconds kRevisionPollMin{20};
constexpr std::chrono::milliseconds kRevisionPollMax{1'000};

template <typename Read>
Result<QueryResult> query_at_revision(RequestClient& client, const Read& ask,
                                      std::int64_t timeout_millis) {
  using std::chrono::milliseconds;
  const auto start = std::chrono::steady_clock::now();
  const milliseconds timeout(client.left_of(timeout_millis));
  while (true) {
    Result<QueryResult> result = client.query(ask, timeout_millis);
    if (result) return result;
    const Code code = result.error().code;
    if (code != Code::kStale && !(code == Code::kNotFound && ask.at_least)) return result;
    // Waiting does not bring back a revision that a restore has lost.
    if (result.error().text == lost_revision_text(ask.at_least)) return result;
    const auto waited = std::chrono::floor<milliseconds>(std::chrono::steady_clock::now() - start);
    if (waited >= timeout) return failed(Code::kTimeout, result.error().text);
    const milliseconds backoff = std::clamp(waited / 4, kRevisionPollMin, kRevisionPollMax);
    pause_for(std::min(backoff, timeout - waited));
  }
}

}  // namespace

Result<QueryResult> get_records(RequestClient& client, const GetQuery& query,
                                std::int64_t timeout_millis) {
  Result<QueryResult> result = query_at_revision(client, query, timeout_millis);
  if (result && result->changes.empty())
    return failed(Code::kInternal, "the coordinator's reply contains no key");
  return result;
}

KeyScan requested_scan(const Arguments& arguments) {
  std::string glob = arguments.text("glob");
  const bool escaped = arguments.flag("escape") && glob.contains('\\');
  return {std::move(glob), Key(arguments.text("after")), arguments.flag("reverse"), escaped};
}

Change requested_elements(const Arguments& arguments, Change read) {
  if (!arguments.has("elements")) return read;
  return with_only_elements(std::move(read), elements_of(arguments.json()).value());
}

Status each_page(RequestClient& client, ListQuery query, std::int64_t timeout_millis,
                 const std::function<bool(const QueryResult&)>& take) {
  while (true) {
    const auto page = query_at_revision(client, query, timeout_millis);
    if (!page) return std::unexpected(page.error());
    if (!take(*page) || !page->more || page->changes.empty()) return {};
    query.after = page->changes.back().key;
  }
}

Status each_record(RequestClient& client, const std::string& glob, const ClientOptions& options,
                   const std::function<void(const Change&)>& take) {
  const Status listed =
      each_page(client, {glob, {}, 0, {}}, options.timeout_millis, [&](const QueryResult& page) {
        for (const Change& change : page.changes) take(change);
        return true;
      });
  return !listed && listed.error().code == Code::kNotFound ? Status() : listed;
}

Status each_conflict(RequestClient& client, const std::string& glob, std::int64_t timeout_millis,
                     const std::function<void(const ParkedConflict&)>& take) {
  ConflictsQuery ask{glob, {}, {}};
  while (true) {
    const Result<QueryResult> found = client.query(ask, timeout_millis);
    if (!found) return std::unexpected(found.error());
    for (const ParkedConflict& one : found->conflicts) {
      ask.after = one.id;
      take(one);
    }
    if (!found->more || found->conflicts.empty()) return {};
  }
}

Status each_receipt(RequestClient& client, ReceiptsQuery query, std::int64_t timeout_millis,
                    const std::function<bool(const ReceiptRow&)>& take) {
  while (true) {
    const Result<QueryResult> page = client.query(query, timeout_millis);
    if (!page) return std::unexpected(page.error());
    for (const ReceiptRow& row : page->receipts)
      if (!take(row)) return {};
    if (!page->more || page->receipts.empty()) return {};
    const ReceiptRow& last = page->receipts.back();
    query.after = ReceiptPlace{last.receipt.key, last.at, last.index};
  }
}

Result<FoundDocument> find_document(RequestClient& client, std::string_view what,
                                    std::string_view prefix, const std::string& id,
                                    const ClientOptions& options) {
  const Key key(fmt::format("{}{}", prefix, id));
  const Result<QueryResult> read = client.query(GetQuery{{key}, {}}, options.timeout_millis);
  if (!read) return std::unexpected(read.error());
  const RecordPtr record = read->changes.empty() ? nullptr : read->changes.front().record;
  const std::optional<Register> document = register_of(record.get());
  if (!document)
    return failed(Code::kNotFound, fmt::format("there is no {} '{}' in swarm '{}'", what,
                                               printable(id, 64), options.swarm));
  return FoundDocument{id, document->bytes, record->version.value()};
}

Result<std::vector<FoundDocument>> find_documents(RequestClient& client, std::string_view prefix,
                                                  const ClientOptions& options) {
  std::vector<FoundDocument> documents;
  Status read = each_record(client, fmt::format("{}*", prefix), options, [&](const Change& change) {
    if (const std::optional<Register> document = register_of(change.record.get()))
      documents.push_back({change.key.value().substr(prefix.size()), document->bytes,
                           change.record->version.value()});
  });
  if (!read) return std::unexpected(std::move(read.error()));
  return documents;
}

}  // namespace waggle::cli
