#pragma once

// Converts the common kind of call without going through JSON text, which costs a pipeline a
// quarter of its time.

#include <optional>

#include "bindings/python/native/support.h"

namespace waggle::python {

// Returns what encoding and parsing the calls would, if each is a dict of strings, integers,
// booleans and None. Otherwise the result is empty.
[[nodiscard]] std::optional<Json::Array> convert_flat_calls(const py::list& calls);

}  // namespace waggle::python
