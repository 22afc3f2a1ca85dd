#pragma once

#include "base/json/json_document.h"
#include "gateway/namespace.h"

namespace waggle::gateway::http {

// The OpenAPI 3.1 description of the server, generated from the operation table.
[[nodiscard]] const Json& openapi_document();

}  // namespace waggle::gateway::http
