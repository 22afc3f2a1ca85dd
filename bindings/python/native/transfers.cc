#include "bindings/python/native/transfers.h"

#include <algorithm>

#include "base/base64.h"
#include "ops/input/op_fields.h"

namespace waggle::python {
namespace {

// Leaves room for sealing.
constexpr std::size_t kPlainPutBytes = limits::kValueBytes - 1'024;
constexpr std::size_t kJsonEscapeBytes = 6;

bool is_op(const Json& call, std::string_view name) {
  const Json* const op = call.find("op");
  return op != nullptr && op->text() != nullptr && *op->text() == name;
}

// An exception stays pending until transferred().
Status call_python(WithoutGil& released, const std::function<void()>& call) {
  return released.run(call) ? Status() : failed(Code::kUnavailable, "interrupted");
}

std::optional<Register> large_value(const Json& call) {
  if (!is_op(call, "put") || json_bytes(call) < kPlainPutBytes / kJsonEscapeBytes)
    return std::nullopt;
  for (const char* name : {"field", "beside", "ephemeral"})
    if (call.find(name) != nullptr && *call.find(name) != Json(false)) return std::nullopt;
  Result<Register> value = cli::register_of(call);
  if (!value || value->bytes.size() <= kPlainPutBytes) return std::nullopt;
  return *std::move(value);
}

}  // namespace

bool has_large_value(const Json& call) {
  const Json* const entries = is_op(call, "group") ? call.find("entries") : nullptr;
  if (entries == nullptr || entries->array() == nullptr) return large_value(call).has_value();
  return std::ranges::any_of(*entries->array(), has_large_value);
}

ValueSource python_source(const py::object& file, WithoutGil& released) {
  ValueSource source;
  source.next = [&]() -> Result<std::string> {
    std::string chunk;
    Status read = call_python(
        released, [&] { chunk = file.attr("read")(kValueChunkBytes).cast<std::string>(); });
    if (!read) return std::unexpected(std::move(read.error()));
    return chunk;
  };
  released.run([&] {
    const auto type = file.attr("content").cast<std::string>();
    if (type == "text") source.content = ContentType::kText;
    if (type == "json") source.content = ContentType::kJson;
    source.size = file.attr("size").cast<std::optional<std::uint64_t>>();
    if (!file.attr("start").is_none())
      source.rewind = [&] { return call_python(released, [&] { file.attr("rewind")(); }); };
  });
  return source;
}

ValueSink python_sink(const py::function& write, WithoutGil& released) {
  return [&](std::string_view bytes) {
    return call_python(released, [&] { write(py::bytes(bytes.data(), bytes.size())); });
  };
}

Stub parse_stub(const std::string& text, bool has_group_keys) {
  const std::optional<Stub> stub = waggle::parse_stub(text);
  if (!stub) throw CodedError(Code::kRejected, "the stub is malformed");
  if (stub->content == ContentType::kSealed && !has_group_keys)
    throw CodedError(Code::kDenied, "the value is sealed (no_key); pass its key in group_keys");
  return *stub;
}

std::string put_arguments(const Register& stored) {
  if (stub_of(&stored)) return Json::object({{"stub", to_base64(stored.bytes)}}).dump();
  return Json::object({{"base64", to_base64(stored.bytes)}, {"type", to_text(stored.content)}})
      .dump();
}

void bind_transfers(py::module_& module) {
  module.def("large_value", [](const std::string& call) -> py::object {
    const std::optional<Register> value = large_value(value_or_throw(parse_json(call)));
    if (!value) return py::none();
    return py::make_tuple(to_text(value->content), py::bytes(value->bytes));
  });
  module.def("register_bytes", [](const std::string& record) {
    return py::bytes(value_or_throw(cli::register_of(value_or_throw(parse_json(record)))).bytes);
  });
}

}  // namespace waggle::python
