#pragma once

// A compressed wrapper around a whole frame, in the encodings of base/bytes.h:
//
//   frame := "WGZ1" size string(packed) padding
//
// A plain frame starts with four zero bytes, so the two cannot be confused. Padding keeps the ratio
// at most 32:1, which bounds the work that a peer can cause per byte it sends.

#include <cstddef>
#include <string>
#include <string_view>

#include "base/packing.h"
#include "base/status.h"

namespace waggle {

// Returns the frame unchanged unless compression saves at least 30%.
[[nodiscard]] std::string compress_frame(std::string frame, Packing packing);
[[nodiscard]] bool is_compressed_frame(std::string_view frame);
// The size of the plain frame. REQUIRES: the frame is plain, or expand_frame() accepts it.
[[nodiscard]] std::size_t expanded_size(std::string_view frame);
// REQUIRES: is_compressed_frame(). Fails with kRejected.
[[nodiscard]] Result<std::string> expand_frame(std::string_view frame);

}  // namespace waggle
