#pragma once

// The short stored form of a receipt, as defined in docs/internals/storage.md. It leaves out the
// key, which is in the row's key, and every hash that can be computed from a value.

#include <string>
#include <string_view>

#include "base/status.h"
#include "protocol/receipt.h"

namespace waggle {

// REQUIRES: no rule version. Version 0.4.0 could not read this form with one more field.
[[nodiscard]] std::string encode_compact_receipt(const Receipt& receipt);
// A Cap'n Proto frame starts with 0x00, so the first byte tells the two forms apart.
[[nodiscard]] bool is_compact_receipt(std::string_view bytes);
// Fails with kCorrupt.
[[nodiscard]] Result<Receipt> decode_compact_receipt(Key key, std::string_view bytes);

}  // namespace waggle
