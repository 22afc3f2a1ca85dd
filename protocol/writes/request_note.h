#pragma once

// A client can leave a note for a later client with the same id, such as the response to a request
// that may be retried. A note is a put of text to kRequestNoteKey. It changes no key: the text
// becomes the text of the write's outcome, which is durable and is returned when the write is
// repeated. It is kept as long as the client's other outcomes, or until a key is purged.

#include <cstddef>

namespace waggle {

// No claim can have this key.
inline constexpr const char* kRequestNoteKey = "~claim/~note";
// A longer note is cut. So is a shorter one if the swarm has stored many long notes recently.
inline constexpr std::size_t kRequestNoteBytes = std::size_t{64} << 10;

}  // namespace waggle
