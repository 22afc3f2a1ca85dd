#include "bindings/python/native/support.h"

#include <cstdio>
#include <cstdlib>

#include <pthread.h>

namespace waggle::python {
namespace {

unsigned fork_count = 0;
bool store_opened = false;
bool store_threads_lost = false;

}  // namespace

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

ProcessBound::ProcessBound() : forks_(fork_count) {}

bool ProcessBound::inherited() const {
  return forks_ != fork_count;
}

void ProcessBound::check_process() const {
  if (inherited())
    throw CodedError(Code::kUnavailable,
                     "this object was inherited through fork(); open a new one in the child");
}

void install_fork_handler() {
  pthread_atfork(nullptr, nullptr, [] {
    ++fork_count;
    store_threads_lost = store_opened;
  });
  // RocksDB's static destructors would wait forever for threads that only the parent has.
  py::module_::import("atexit").attr("register")(py::cpp_function([] {
    if (!store_threads_lost) return;
    on_exit(
        [](int status, void*) {
          (void)std::fflush(nullptr);
          _exit(status);
        },
        nullptr);
  }));
}

void prepare_store(const std::string& directory) {
  if (directory.empty()) return;
  if (store_threads_lost)
    throw CodedError(Code::kUnsupported,
                     "a forked child cannot open a data directory after its parent has opened one; "
                     "use multiprocessing's 'spawn' start method");
  store_opened = true;
}

}  // namespace waggle::python
