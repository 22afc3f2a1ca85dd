#pragma once

// What the rows of tasks and proposals share: both are JSON documents under reserved keys.

#include <initializer_list>
#include <string>
#include <string_view>

#include "ops/operation.h"

namespace waggle::cli {

// Starts a new document. `kind` is "task" or "proposal". Returns the argument of that name if it is
// given, and otherwise an object of the title, the body and the `copied` arguments. Also chooses a
// random KIND_id if there is none.
[[nodiscard]] Result<Json> draft_document(Arguments& arguments, const std::string& kind,
                                          std::initializer_list<std::string_view> copied);
// Builds the write, with the request's metadata and fencing token.
void set_document_write(Request& request, Key key, Op op);

}  // namespace waggle::cli
