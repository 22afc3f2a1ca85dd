#pragma once

// The files of web/, embedded in the program.

#include <span>
#include <string_view>

namespace waggle::gateway {

struct Asset {
  std::string_view path;  // in the URL, such as "/" or "/app.js"
  std::string_view content_type;
  std::string_view body;
};

[[nodiscard]] std::span<const Asset> dashboard_assets();

}  // namespace waggle::gateway
