#pragma once

// The stored form of a round's report. It lists only the first keys, and omits the texts that can
// quote an offer, because its value may be purged later.

#include <string>
#include <string_view>

#include "protocol/messages/rounds.h"

namespace waggle::coord {

[[nodiscard]] std::string encode_report(const SyncReport& report);
// Null if the bytes are damaged.
[[nodiscard]] MessagePtr decode_report(std::string_view bytes);

}  // namespace waggle::coord
