#pragma once

#include <cstdint>
#include <string>

namespace waggle {

// A number of bytes for people to read: "812 B", "2.1 KiB", "256 MiB".
[[nodiscard]] std::string size_text(std::uint64_t bytes);

}  // namespace waggle
