#pragma once

// A register's value as the raw body of a request or response. It is streamed, so it may be large.

#include <string_view>

#include "gateway/http/api/caller.h"
#include "gateway/http/api/response_cache.h"
#include "gateway/http/transport/connection.h"
#include "gateway/http/transport/url.h"

namespace waggle::gateway::http {

inline constexpr std::string_view kValuePath = "/v1/value";
inline constexpr std::string_view kValueUploadPath = "/v1/value/upload";

// These describe the query strings of the three functions below.
[[nodiscard]] const Operation& value_get_operation();
[[nodiscard]] const Operation& value_put_operation();
[[nodiscard]] const Operation& value_upload_operation();

[[nodiscard]] Response get_value(const RequestHead& request, const Caller& caller,
                                 const Arguments& arguments);
[[nodiscard]] Response put_value(Connection& connection, const Caller& caller, Arguments arguments,
                                 ResponseCache& cache);
// Appends the body of a PUT to an upload, and reports what that has.
[[nodiscard]] Response upload_value(Connection& connection, const Caller& caller,
                                    const Arguments& arguments);

}  // namespace waggle::gateway::http
