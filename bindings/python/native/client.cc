// A blocking client without a replica. One thread uses it at a time.

#include <atomic>
#include <optional>

#include "bindings/python/native/support.h"
#include "bindings/python/native/transfers.h"
#include "ops/executor/agent_events.h"
#include "ops/executor/call_queue.h"
#include "ops/executor/client_executor.h"
#include "ops/executor/listed_records.h"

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
    return transferred(interruptible([&](WithoutGil&) -> Result<std::string> {
      Json parsed = value_or_throw(parse_json(call));
      if (Result<cli::Request> request = cli::make_request(parsed);
          request && request->operation->paging != cli::Paging::kNone)
        return list(*request);
      std::string result;
      executor_->run(std::move(parsed),
                     [&](const cli::Reply& reply) { result = cli::result_json(reply).dump(); });
      return result;
    }));
  }

  std::string store(const std::string& key, const py::object& file) {
    return put_arguments(transferred(interruptible([&](WithoutGil& released) {
      return client_->store_value(Key(key), python_source(file, released), timeout_millis());
    })));
  }

  std::string_view read(const std::string& key, std::uint64_t /*version*/, const std::string& text,
                        const py::function& write) {
    const Stub stub = parse_stub(text, client_->sealing().keys() != nullptr);
    return to_text(transferred(interruptible([&](WithoutGil& released) {
      return client_->read_value(Key(key), stub, python_sink(write, released), timeout_millis());
    })));
  }

  // Ends a call that runs in another thread.
  void stop() { stopped_ = true; }

 private:
  std::string list(cli::Request& request) {
    const cli::ListedRecords records(request);
    const Result<cli::Reply> reply = executor_->execute(request);
    std::string text = cli::result_json(reply ? *reply : cli::error_reply(reply.error())).dump();
    if (reply && reply->ok()) records.complete(text);
    return text;
  }

  template <typename Call>
  std::invoke_result_t<Call, WithoutGil&> interruptible(const Call& call) {
    check_process();
    WithoutGil released;
    client_->stop_when([&] { return stopped_ || released.interrupted(); });
    auto result = call(released);
    client_->stop_when([] { return false; });
    return result;
  }

  [[nodiscard]] std::int64_t timeout_millis() const { return executor_->options().timeout_millis; }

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
      .def("store", &NativeClient::store)
      .def("read", &NativeClient::read)
      .def("stop", &NativeClient::stop);
}

}  // namespace waggle::python
