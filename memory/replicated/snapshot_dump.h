#pragma once

#include <vector>

#include "memory/replicated/shard_copy.h"
#include "memory/snapshot/snapshot_format.h"
#include "protocol/row.h"

namespace waggle::cluster {

// Reads a snapshot to its end, and writes its rows and `added` as a checkpoint at
// ImportSource::kSeq.
[[nodiscard]] Status dump_snapshot(SnapshotReader& reader, const std::vector<AuxRow>& added,
                                   const RecordSealer& sealer, std::int64_t checkpoint,
                                   const RecordSink& sink);

}  // namespace waggle::cluster
