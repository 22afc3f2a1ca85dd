#pragma once

// The part of a logged image that holds a record's metadata, receipt hash, signature, merge state
// and the dates of its parts.
//
//   extras := 0x00 | 0x03 flags(1) count { name text }* [receipt_hash(32) receipts] [choice]
//             [signature(64)] [merge_state] [dates]
//
// Store format 3 wrote 0x01 or, for an unchanged merge state, 0x02, followed by a record without a
// value. Both are still read.

#include "base/bytes.h"
#include "protocol/values/record.h"

namespace waggle::oplog {

// `base` is the previous record if the image may refer to it, and otherwise null.
void write_extras(ByteWriter& out, const Record& record, const Record* base);
// Returns a record that has only those parts.
[[nodiscard]] Record read_extras(ByteReader& in, const Record* base);

}  // namespace waggle::oplog
