#pragma once

#include "ops/json.h"

namespace waggle::cli::http {

// The OpenAPI 3.1 description of the server, generated from the operation table.
[[nodiscard]] const Json& openapi_document();

}  // namespace waggle::cli::http
