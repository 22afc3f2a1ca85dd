#pragma once

// The purges and privacy settings that a restore must not undo. Before the store commits one, it
// appends an entry to a queue in the data directory. A server with scheduled snapshots moves the
// queue to a log beside them. The commit waits for that, unless the backup disk is slow or has
// failed. A restore turns the entries that are newer than its snapshot into side rows, which the
// first start applies.
//
// An entry is a newline and the base64 of an ErasureEntry. One that a crash has cut short is
// skipped: it was either not committed, or is still queued. Repeated entries do no harm.

#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "memory/snapshot/snapshot_file.h"
#include "protocol/storage/row.h"

namespace waggle {

class RocksdbDatabase;

// How the names of the logs in a directory of snapshots begin.
inline constexpr std::string_view kErasureLogPrefix = "erasures-";

// Creates the queue of a data directory. Until then, nothing is queued. From then on, the caller
// must keep calling wait_for_erasures() and move_queued_erasures(). A process has one such caller.
[[nodiscard]] Status create_erasure_queue(const std::string& data);
// Durably queues the erasures among the rows, which are about to be committed to `database`.
[[nodiscard]] Status queue_erasures(const std::string& data, RocksdbDatabase& database,
                                    const StoreKeyPtr& key, const std::vector<Row>& rows);
[[nodiscard]] bool has_queued_erasures(const std::string& data);
// Returns once something has been queued since the last move began, or after `longest`.
void wait_for_erasures(Millis longest, const std::stop_token& stop);
// Moves all that was queued before the call to the end of `log`.
[[nodiscard]] Status move_queued_erasures(const std::string& data, const std::string& log);

// Adds the entries of the log that concern the snapshot to its `erasures`. Fails with kDenied if
// one is encrypted with none of the keys.
[[nodiscard]] Status add_later_erasures(std::string_view log, std::vector<StoreKeyPtr> keys,
                                        CheckedSnapshot& snapshot);
// The same for all logs beside `file`. Fails if one belongs to a stranger.
[[nodiscard]] Status find_later_erasures(const std::string& file,
                                         const std::vector<StoreKeyPtr>& keys,
                                         CheckedSnapshot& snapshot);

}  // namespace waggle
