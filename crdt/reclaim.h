#pragma once

#include <variant>

#include "crdt/op.h"

namespace waggle {

// True if the operation frees another agent's reserve in a bounded counter, also inside a map.
[[nodiscard]] inline bool reclaims_reserve(const Op& op) {
  if (const auto* field = std::get_if<FieldOp>(&op)) return reclaims_reserve(field->op->op);
  const auto* escrow = std::get_if<EscrowOp>(&op);
  return escrow != nullptr && escrow->verb == EscrowVerb::kReclaim;
}

}  // namespace waggle
