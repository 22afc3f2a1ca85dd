#pragma once

// The purges and privacy settings that a restore must not undo. Before the store commits one, it
// appends an entry to a queue in the data directory. A server with scheduled snapshots moves the
// queue to a log beside them, so no commit waits for the backup disk. A restore turns the entries
// that are newer than its snapshot into side rows, which the first start applies.
//
// An entry is a newline and the base64 of an ErasureEntry. One that a crash has cut short is
// skipped: it was either not committed, or is still queued. Repeated entries do no harm.

#include <string>
#include <string_view>
#include <vector>

#include "memory/snapshot/snapshot_file.h"
#include "protocol/row.h"

namespace waggle {

class RocksdbDatabase;

// How the names of the logs in a directory of snapshots begin.
inline constexpr std::string_view kErasureLogPrefix = "erasures-";

// Creates the queue of a data directory. Until then, nothing is queued.
[[nodiscard]] Status create_erasure_queue(const std::string& data);
// Durably queues the erasures among the rows, which are about to be committed to `database`.
[[nodiscard]] Status queue_erasures(const std::string& data, RocksdbDatabase& database,
                                    const StoreKeyPtr& key, const std::vector<Row>& rows);
[[nodiscard]] bool has_queued_erasures(const std::string& data);
// Moves all that was queued before the call to the end of `log`. REQUIRES: one caller at a time.
[[nodiscard]] Status move_queued_erasures(const std::string& data, const std::string& log);

// The rows for those entries of the log that concern the snapshot. Fails with kDenied if one is
// encrypted with none of the keys.
[[nodiscard]] Result<std::vector<AuxRow>> later_erasures(std::string_view log,
                                                         const RowAudit& snapshot,
                                                         std::vector<StoreKeyPtr> keys);
// Sets `snapshot.erasures` from the logs beside `file`. Fails if one belongs to a stranger.
[[nodiscard]] Status find_later_erasures(const std::string& file,
                                         const std::vector<StoreKeyPtr>& keys,
                                         CheckedSnapshot& snapshot);

}  // namespace waggle
