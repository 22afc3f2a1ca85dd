#pragma once

// Receipts: what a rule chose from, in a hash chain for each key, so that a choice can be explained
// and a missing or changed receipt be noticed. Written where a rule chose among two or more
// concurrent inputs or a round settled offers; operations that merge by type make none.

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/rounds/offer.h"
#include "protocol/values/record.h"
#include "protocol/writes/receipt.h"

namespace waggle {

// BLAKE2b-256 of the receipt's canonical bytes, its `previous` included.
[[nodiscard]] ChainHash hash_of(const Receipt& receipt);
// 64 hexadecimal digits.
[[nodiscard]] std::string to_hex(const ChainHash& hash);

// The version that a new receipt records, or 0 if its rule has always given the same result for
// such inputs. Raise it whenever a rule changes its results. Receipts up to 0.4.0 record none.
[[nodiscard]] std::uint8_t version_of_rule(const Receipt& receipt);

// If the inputs do not fit a frame, keeps only the committed one and a winner, without their
// values. The rule then begins with the counts, as in "abridged(90000 inputs, 60000 of 100000
// votes) quorum(510)", so that the hash covers them. REQUIRES: the output is set.
void abridge(Receipt& receipt);
[[nodiscard]] bool is_abridged(const Receipt& receipt);
// Includes the inputs that an abridged receipt leaves out.
[[nodiscard]] std::uint64_t input_count(const Receipt& receipt);

// One input of a receipt; its value is kept where it is small enough.
[[nodiscard]] ReceiptInput input_of(const AgentId& agent, Revision version, Hlc hlc,
                                    const std::optional<Register>& value, bool committed);
// What stands: the committed input.
[[nodiscard]] ReceiptInput input_of(const Record& standing);
[[nodiscard]] ReceiptInput input_without_merge_state(const Record& standing);
[[nodiscard]] ReceiptInput input_of(const AgentId& agent, const Offer& offer);

}  // namespace waggle
