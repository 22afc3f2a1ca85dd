#pragma once

// Errors, the GIL and fork(), for all parts of the native module. Most values cross the boundary as
// JSON text, and C++ threads never touch Python objects.

#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

#include <pybind11/pybind11.h>
#include <pybind11/stl.h>
#include <unistd.h>

#include "memory/forks.h"
#include "ops/input/arguments.h"

namespace waggle::cli {
struct ClientOptions;
}  // namespace waggle::cli

namespace waggle::python {

namespace py = pybind11;
using cli::Arguments;

// Becomes the exception of waggle.errors that belongs to the code.
struct CodedError : std::runtime_error {
  CodedError(Code cause, const std::string& text) : std::runtime_error(text), code(cause) {}
  Code code;
};

// Accepts a Result or the public API's Expected.
template <typename T, typename E>
T value_or_throw(std::expected<T, E> result) {
  if (!result) throw CodedError(static_cast<Code>(result.error().code), result.error().text);
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

[[nodiscard]] Arguments parse_options(const std::string& text);
// Reads the address, swarm, timeout and keys from an agent's or a client's options.
[[nodiscard]] cli::ClientOptions client_options(const Arguments& given);

// Like py::gil_scoped_release, but safe in a daemon thread while the interpreter exits.
class WithoutGil {
 public:
  WithoutGil() = default;
  ~WithoutGil() { acquire(); }
  WithoutGil(const WithoutGil&) = delete;
  WithoutGil& operator=(const WithoutGil&) = delete;

  // Runs Python's signal handlers. True if one raised an exception, which is then pending.
  bool interrupted();
  // Runs `call` with the GIL. False if a Python exception is pending, from it or from before.
  bool run(const std::function<void()>& call);

 private:
  void acquire();
  PyThreadState* thread_ = PyEval_SaveThread();
};

// The base of objects that own threads. A forked child has the object but not the threads.
class ProcessBound : public ForkCheck {
 public:
  // Throws in a forked child.
  void check_process() const;
};

struct DeleteUnlessInherited {
  template <typename T>
  void operator()(T* object) const {
    if (object->inherited()) return;
    const WithoutGil released;
    delete object;
  }
};
template <typename T>
using BoundClass = py::class_<T, std::unique_ptr<T, DeleteUnlessInherited>>;

// Call before opening a store. Throws if RocksDB's thread pool was lost in a fork.
void prepare_store(const std::string& directory);

void bind_agent(py::module_& module);
void bind_chunking(py::module_& module);
void bind_client(py::module_& module);
void bind_coordinator(py::module_& module);
void bind_memory(py::module_& module);
void bind_simulation(py::module_& module);
void bind_transfers(py::module_& module);

}  // namespace waggle::python
