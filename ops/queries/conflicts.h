#pragma once

// Reads parked conflicts, and the receipts of conflicts that were resolved.

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json/json_document.h"
#include "client/request_client.h"

namespace waggle::cli {

// Accepts "C12" or "12".
[[nodiscard]] Result<ConflictId> parse_conflict_id(std::string_view text);
[[nodiscard]] Result<ParkedConflict> find_conflict(RequestClient& client, std::string_view name,
                                                   std::int64_t timeout_millis);
// The key's version when the conflict was parked; 0 if the key was absent.
[[nodiscard]] Revision parked_version(const ParkedConflict& conflict);
[[nodiscard]] Json conflict_json(const ParkedConflict& conflict);

// The receipts of one key, or of all keys if `key` is empty. A key without any gives kNotFound.
[[nodiscard]] Status visit_receipts(RequestClient& client, const std::string& key,
                                    std::int64_t timeout_millis,
                                    const std::function<bool(const ReceiptRow&)>& take);
[[nodiscard]] Result<std::vector<ReceiptRow>> list_receipts(RequestClient& client,
                                                            const std::string& key,
                                                            std::int64_t timeout_millis);
// Decrypts sealed inputs for display. The result can no longer be verified.
[[nodiscard]] ReceiptRow unsealed(ReceiptRow row, const Sealing& sealing);
[[nodiscard]] Json receipt_json(const ReceiptRow& row);

}  // namespace waggle::cli
