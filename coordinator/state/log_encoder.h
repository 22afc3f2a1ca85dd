#pragma once

// Encodes plain commits for the operation log while their records are still in the processor's
// cache. The store then only copies bytes, and the records need not outlive their commit.

#include <vector>

#include "crdt/op.h"
#include "protocol/storage/log_ops.h"
#include "protocol/storage/row.h"

namespace waggle::coord {

class LogEncoder {
 public:
  explicit LogEncoder(SwarmId swarm) : swarm_(std::move(swarm)) {}

  // Encodes `op` with the record's image. `cause` is the operation that changed `previous`, or
  // null. Returns false if the change needs a RecordRow instead.
  [[nodiscard]] bool add(oplog::LoggedOp op, const Record& record, const Record* previous,
                         const Op* cause, std::vector<Row>& rows);
  // Call before adding any other row that changes a record of the swarm.
  void flush(std::vector<Row>& rows);

 private:
  SwarmId swarm_;
  oplog::OpWriter ops_;
  ByteWriter image_;
  Revision newest_;
  std::int64_t wall_millis_ = 0;
  std::uint64_t removed_bytes_ = 0;
};

}  // namespace waggle::coord
