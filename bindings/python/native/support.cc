#include "bindings/python/native/support.h"

namespace waggle::python {

Arguments parse_options(const std::string& text) {
  return Arguments(value_or_throw(parse_json(text)));
}

void WithoutGil::acquire() {
  try {
    PyEval_RestoreThread(thread_);
  } catch (...) {
    // Python ends daemon threads here with pthread_exit(). Unwinding would abort the process.
    while (true) pause();
  }
}

bool WithoutGil::interrupted() {
  return !run([] { (void)PyErr_CheckSignals(); });
}

bool WithoutGil::run(const std::function<void()>& call) {
  acquire();
  try {
    if (PyErr_Occurred() == nullptr) call();
  } catch (py::error_already_set& error) {
    error.restore();
  } catch (const py::builtin_exception& error) {
    error.set_error();
  }
  const bool succeeded = PyErr_Occurred() == nullptr;
  thread_ = PyEval_SaveThread();
  return succeeded;
}

void ProcessBound::check_process() const {
  if (inherited())
    throw CodedError(Code::kUnavailable,
                     "this object was inherited through fork(); open a new one in the child");
}

void prepare_store(const std::string& directory) {
  if (const Status usable = check_can_open_store(directory); !usable)
    throw CodedError(usable.error().code, usable.error().text);
}

}  // namespace waggle::python
