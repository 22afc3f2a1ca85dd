#pragma once

#include "base/json/json_document.h"
#include "crdt/amount.h"

namespace waggle {

// A JSON number with all digits of the amount.
[[nodiscard]] inline Json amount_json(Amount amount) {
  if (!amount.is_whole()) return *parse_json(to_text(amount));
  return amount.fits_signed() ? Json(amount.whole()) : Json(amount.natural());
}

}  // namespace waggle
