// The module waggle._native. Its interface is declared in waggle/_native.pyi.

#include <cstdlib>

#include "base/glob.h"
#include "bindings/python/native/plain_calls.h"
#include "bindings/python/native/support.h"
#include "memory/forks.h"
#include "ops/input/durations.h"
#include "ops/operation.h"
#include "ops/workers/secret_masking.h"
#include "ops/worktree/guard_settings.h"
#include "protocol/calls/rounds.h"
#include "runtime/io/addresses/endpoint.h"

namespace waggle::python {
namespace {

py::dict user_settings(const std::string& coordinator) {
  using namespace pybind11::literals;
  const cli::ClientSettings settings =
      value_or_throw(cli::guard::load_library_settings(coordinator));
  return py::dict("coordinator"_a = settings.coordinator, "swarm"_a = settings.swarm,
                  "timeout_ms"_a = settings.timeout_given ? settings.timeout_millis : 0,
                  "key"_a = settings.key, "coordinator_key"_a = settings.coordinator_key,
                  "group_keys"_a = settings.group_keys);
}

// True unless the operation only reads, claims or changes state that is not durable.
bool is_lasting_work(const std::string& name) {
  const cli::Operation* const operation = cli::find_operation(name);
  if (operation == nullptr || operation->only_reads()) return false;
  const auto example =
      cli::make_request(*operation, parse_json(operation->example).value_or(Json()));
  return !example || !example->command || is_durable_write(*example->command) ||
         holds_alternative<OfferCommand>(*example->command);
}

// Python's exit handlers can neither see nor change the exit code.
void fail_at_exit() {
  on_exit(
      [](int status, void*) {
        if (status == 0) exit_now(exit_code(Code::kUnknown));
      },
      nullptr);
}

}  // namespace
}  // namespace waggle::python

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
  module.def("coordinator_or_default", &waggle::coordinator_or_default);
  module.def("user_settings", &user_settings);
  module.def("mask_secrets",
             [](const std::string& text) { return py::bytes(waggle::cli::mask_secrets(text)); });
  module.def("is_lasting_work", &is_lasting_work);
  module.def("fail_at_exit", &fail_at_exit);
  module.def("start_call", &start_call);
  bind_simulation(module);
  bind_agent(module);
  bind_chunking(module);
  bind_client(module);
  bind_coordinator(module);
  bind_memory(module);
  bind_transfers(module);
}
