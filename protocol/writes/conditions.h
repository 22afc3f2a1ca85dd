#pragma once

// The bytes of an entry's condition and dependencies, in the encodings of base/bytes.h:
//
//   conditions := [0x04 count { key version }*] expect
//   expect     := 0x00 | 0x01 version | 0x02 seq | 0x03
//
// 0x00, no condition, may only follow dependencies.

#include "base/bytes.h"
#include "protocol/writes/mutation.h"

namespace waggle {

void write_conditions(ByteWriter& out, const Entry& entry);
// Sets `expect` and `dependencies`, which must be empty. The caller checks the entry's shape.
void read_conditions(ByteReader& in, Entry& entry);

}  // namespace waggle
