#include "protocol/storage/row.h"

#include "base/bytes.h"

namespace waggle {

// DO NOT CHANGE: the result is stored. A string of 15 bytes needs no allocation.
std::string hashed_row_key(std::string_view name) {
  const Hash128 hash = hash128(name);
  ByteWriter out;
  out.fixed64(hash.high);
  out.fixed64(hash.low);
  return std::string(out.view().substr(0, 15));
}

}  // namespace waggle
