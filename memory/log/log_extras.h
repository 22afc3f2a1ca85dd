#pragma once

// The part of a logged image that holds a record's metadata, receipt hash, signature and merge
// state. See docs/internals/storage.md.

#include "base/bytes.h"
#include "protocol/record.h"

namespace waggle::oplog {

// `base` is the previous record if the image may refer to it, and otherwise null.
void write_extras(ByteWriter& out, const Record& record, const Record* base);
// Returns a record that has only those parts.
[[nodiscard]] Record read_extras(ByteReader& in, const Record* base);

}  // namespace waggle::oplog
