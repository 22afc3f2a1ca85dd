#pragma once

#include "memory/replicated/shard_copy.h"
#include "memory/snapshot/snapshot_file.h"

namespace waggle::cluster {

// Reads a snapshot to its end, and writes its rows and `added` as a checkpoint at
// ImportSource::kSeq.
[[nodiscard]] Status dump_snapshot(SnapshotReader& reader, const LaterErasures& added,
                                   const RecordSealer& sealer, std::int64_t checkpoint,
                                   const RecordSink& sink);

}  // namespace waggle::cluster
