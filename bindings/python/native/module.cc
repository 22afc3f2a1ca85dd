// The module waggle._native. Its interface is declared in waggle/_native.pyi.

#include "base/glob.h"
#include "bindings/python/native/plain_calls.h"
#include "bindings/python/native/support.h"
#include "ops/durations.h"

PYBIND11_MODULE(_native, module) {
  using namespace waggle::python;
  // NOLINTNEXTLINE(performance-unnecessary-value-param): pybind11 fixes the signature
  py::register_local_exception_translator([](std::exception_ptr thrown) {
    try {
      std::rethrow_exception(std::move(thrown));
    } catch (const CodedError& error) {
      const py::object type =
          py::module_::import("waggle.errors").attr("error_type")(waggle::to_text(error.code));
      PyErr_Format(type.ptr(), "%s", error.what());
    }
  });

  module.attr("version") = WAGGLE_VERSION;
  module.def("glob_match", &waggle::glob_match);
  module.def("duration_millis", [](const std::string& text) {
    return value_or_throw(waggle::cli::parse_duration(text));
  });
  module.def("start_call", &start_call);
  bind_simulation(module);
  bind_agent(module);
  bind_chunking(module);
  bind_client(module);
  bind_coordinator(module);
  bind_memory(module);
  bind_transfers(module);
}
