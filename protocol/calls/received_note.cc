#include "protocol/calls/received_note.h"

namespace waggle {

bool Listed::covers(const Key& key) const {
  return scan.contains(key) && !(last && scan.precedes(*last, key));
}

}  // namespace waggle
