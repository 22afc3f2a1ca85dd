// A blocking client without a replica. One thread uses it at a time.

#include <atomic>
#include <optional>

#include "bindings/python/native/support.h"
#include "ops/call_queue.h"
#include "ops/client_executor.h"

namespace waggle::python {
namespace {

class NativeClient : public ProcessBound {
 public:
  explicit NativeClient(const std::string& text) {
    const cli::ClientOptions options = client_options(parse_options(text));
    const WithoutGil released;
    client_ = value_or_throw(cli::connect_client(options));
    executor_.emplace(*client_, options);
  }

  std::string run(const std::string& call) {
    check_process();
    std::string result;
    {
      WithoutGil released;
      client_->stop_when([&] { return stopped_ || released.interrupted(); });
      executor_->run(value_or_throw(parse_json(call)),
                     [&](const cli::Reply& reply) { result = cli::result_json(reply).dump(); });
      client_->stop_when([] { return false; });
    }
    if (PyErr_Occurred() != nullptr) throw py::error_already_set();
    return result;
  }

  // Ends a call that runs in another thread.
  void stop() { stopped_ = true; }

 private:
  std::unique_ptr<RequestClient> client_;
  std::optional<cli::ClientExecutor> executor_;
  std::atomic<bool> stopped_ = false;
};

}  // namespace

cli::ClientOptions client_options(const Arguments& given) {
  cli::ClientOptions options{given.text("coordinator"), given.text("swarm")};
  if (given.has("timeout_ms")) options.timeout_millis = given.integer("timeout_ms");
  options.transfers.timeout_measures_silence = given.flag("timeout_measures_silence");
  options.key = given.text("key");
  options.coordinator_key = given.text("coordinator_key");
  options.group_keys = given.texts("group_keys");
  return options;
}

void bind_client(py::module_& module) {
  BoundClass<NativeClient>(module, "Client")
      .def(py::init<const std::string&>())
      .def("run", &NativeClient::run)
      .def("stop", &NativeClient::stop);
}

}  // namespace waggle::python
