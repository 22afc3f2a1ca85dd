#pragma once

// Makes and converts the common kinds of call without running Python code or writing JSON text.

#include <optional>

#include "bindings/python/native/support.h"

namespace waggle::python {

// Makes the call for a method's arguments. It leaves out "self", and None except as "value".
// Returns it with a flag that says whether it is final: it has only strings, integers, booleans and
// None, and no argument that `converted` or `durations` names.
[[nodiscard]] py::tuple start_call(const py::object& op, const py::dict& arguments,
                                   const py::frozenset& converted, const py::iterable& durations);

// Returns what encoding and parsing the calls would, if they consist of dicts, lists, strings,
// numbers, booleans and None. The result is empty if they need the encoder, or if it would fail.
[[nodiscard]] std::optional<Json::Array> convert_plain_calls(const py::list& calls);

}  // namespace waggle::python
