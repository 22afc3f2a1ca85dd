#pragma once

#include <vector>

#include "gateway/http/transport/url.h"
#include "ops/input/parameter.h"

namespace waggle::gateway::http {

// Converts a query string to JSON arguments by the parameters' types. A list repeats its name, and
// an object is given as JSON. Unknown names and unfit values are left for make_request() to report.
[[nodiscard]] Json query_arguments(const std::vector<Parameter>& parameters,
                                   const QueryString& query);

}  // namespace waggle::gateway::http
