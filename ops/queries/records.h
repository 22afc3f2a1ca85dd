#pragma once

// Coordinator queries that page through results or wait for a revision.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "ops/executor/client_executor.h"

namespace waggle::cli {

// The keys that the arguments of "list" select.
[[nodiscard]] KeyScan requested_scan(const Arguments& arguments);

// A record that "get" has read, narrowed to its argument "elements".
[[nodiscard]] Change requested_elements(const Arguments& arguments, Change read);

// Reads keys, waiting up to the timeout for the revision `at_least`.
[[nodiscard]] Result<QueryResult> get_records(RequestClient& client, const GetQuery& query,
                                              std::int64_t timeout_millis);
// Passes each page of a listing to `take` until it returns false. Waits like get_records().
[[nodiscard]] Status each_page(RequestClient& client, ListQuery query, std::int64_t timeout_millis,
                               const std::function<bool(const QueryResult&)>& take);
// Visits the live records that match. A swarm that does not exist has none.
[[nodiscard]] Status each_record(RequestClient& client, const std::string& glob,
                                 const ClientOptions& options,
                                 const std::function<void(const Change&)>& take);
// Visits the parked conflicts whose keys match. An empty glob matches all.
[[nodiscard]] Status each_conflict(RequestClient& client, const std::string& glob,
                                   std::int64_t timeout_millis,
                                   const std::function<void(const ParkedConflict&)>& take);

// Visits receipts in the store's order until `take` returns false.
[[nodiscard]] Status each_receipt(RequestClient& client, ReceiptsQuery query,
                                  std::int64_t timeout_millis,
                                  const std::function<bool(const ReceiptRow&)>& take);

// A task or proposal as stored.
struct FoundDocument {
  std::string id;
  std::string text;
  std::uint64_t version = 0;
};
// `what` names the kind of document in the kNotFound error.
[[nodiscard]] Result<FoundDocument> find_document(RequestClient& client, std::string_view what,
                                                  std::string_view prefix, const std::string& id,
                                                  const ClientOptions& options);
[[nodiscard]] Result<std::vector<FoundDocument>> find_documents(RequestClient& client,
                                                                std::string_view prefix,
                                                                const ClientOptions& options);

}  // namespace waggle::cli
