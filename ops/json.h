#pragma once

// JSON as the front ends read and write it. Text must be UTF-8. Bytes that are not go into a field
// `base64` instead, see record_json.h.

#include "base/base64.h"
#include "base/json/json_document.h"

namespace waggle::cli {

using waggle::Json;
using waggle::json_bytes;
using waggle::parse_json;

}  // namespace waggle::cli
