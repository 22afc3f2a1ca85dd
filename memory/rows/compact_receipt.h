#pragma once

// The short stored form of a receipt. It leaves out the key, which is in the row's key, and every
// hash that can be computed from a value. In the encodings of base/bytes.h:
//
//   receipt := (0xfd rule_version(1) | 0xfe) version round(8) rule output(16) previous(32)
//              signed_time electorate merged_at count input*
//   input   := flags next_name signed_version_change signed_hlc_change [register] [crdt(1)]
//              [weight] [type(1) value] [merge_state] [content_hash(16)]

#include <string>
#include <string_view>

#include "base/status.h"
#include "protocol/writes/receipt.h"

namespace waggle {

[[nodiscard]] std::string encode_compact_receipt(const Receipt& receipt);
// A Cap'n Proto frame starts with 0x00, so the first byte tells the two forms apart.
[[nodiscard]] bool is_compact_receipt(std::string_view bytes);
// Fails with kCorrupt.
[[nodiscard]] Result<Receipt> decode_compact_receipt(Key key, std::string_view bytes);

}  // namespace waggle
