#pragma once

// Streams a large value between Python and an AgentRuntime or RequestClient. The calling thread
// does the work, and holds the GIL only while it calls Python. An exception there ends the
// transfer.

#include <string>

#include "bindings/python/native/support.h"
#include "client/value_stream.h"

namespace waggle::python {

// True if the call, or an entry of its group, puts a value that may be too large for a message.
[[nodiscard]] bool has_large_value(const Json& call);

// These borrow their arguments. `file` is a Reader of waggle/_transfers.py.
[[nodiscard]] ValueSource python_source(const py::object& file, WithoutGil& released);
[[nodiscard]] ValueSink python_sink(const py::function& write, WithoutGil& released);

// Throws for a sealed value that would be read as ciphertext.
[[nodiscard]] Stub parse_stub(const std::string& text, bool has_group_keys);
// Throws a pending Python exception, or else the result's error.
template <typename T>
T transferred(Result<T> result) {
  if (PyErr_Occurred() != nullptr) throw py::error_already_set();
  return value_or_throw(std::move(result));
}
// The arguments of the put, as JSON text.
[[nodiscard]] std::string put_arguments(const Register& stored);

}  // namespace waggle::python
