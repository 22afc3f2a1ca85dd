#include "protocol/received_note.h"

#include "base/glob.h"

namespace waggle {

bool Listed::covers(const Key& key) const {
  return key > after && (!last || key <= *last) && (glob.empty() || glob_match(glob, key.value()));
}

}  // namespace waggle
