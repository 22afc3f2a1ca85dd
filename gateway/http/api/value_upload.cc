#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/base64.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "client/conversation.h"
#include "gateway/http/api/operation_call.h"
#include "gateway/http/api/value_routes.h"
#include "ops/table/rows.h"
#include "protocol/messages/values.h"
#include "protocol/sessions/actor.h"
#include "runtime/io/random.h"

namespace waggle::gateway::http {
namespace {

constexpr const char* kWrongPartLength =
    "the body does not have the length that Content-Range states";

ContentType body_content(const RequestHead& request, const Arguments& arguments) {
  std::string media = lower_case(request.header("content-type"));
  media = media.substr(0, media.find_first_of("; "));
  const bool is_named = arguments.has("type");
  if (is_named ? arguments.text("type") == "json" : media == "application/json")
    return ContentType::kJson;
  if (is_named ? arguments.text("type") == "text" : media.starts_with("text/"))
    return ContentType::kText;
  return ContentType::kBytes;
}

// The part of a value that a request's body holds.
struct BodyRange {
  std::uint64_t first = 0;
  std::optional<std::uint64_t> end = {};
  std::uint64_t total = 0;  // 0: unknown
};

std::optional<std::uint64_t> body_length(const RequestHead& request) {
  if (request.headers.contains("waggle-upload")) return std::nullopt;  // it came ahead, in parts
  return parse_number<std::uint64_t>(request.header("content-length"));
}

OrResponse<BodyRange> body_range(const RequestHead& request) {
  const auto refuse = [](int status, const std::string& text) {
    return std::unexpected(error_response(status, text));
  };
  if (const std::string coding = lower_case(request.header("content-encoding"));
      !coding.empty() && coding != "identity")
    return refuse(415, "a value cannot have a Content-Encoding; send it uncompressed");
  if (!request.headers.contains("content-range")) return BodyRange{};
  constexpr std::string_view kUnit = "bytes ";
  const std::string header = lower_case(request.header("content-range"));
  const std::string range = header.starts_with(kUnit) ? header.substr(kUnit.size()) : "";
  const std::size_t dash = range.find('-');
  const std::size_t slash = range.find('/');
  const auto first = parse_number<std::uint64_t>(range.substr(0, dash));
  const auto last = parse_number<std::uint64_t>(range.substr(dash + 1, slash - dash - 1));
  const std::uint64_t total = parse_number<std::uint64_t>(range.substr(slash + 1)).value_or(0);
  if (dash >= slash || !first || !last || *last < *first ||
      (total <= *last && range.substr(slash + 1) != "*"))
    return refuse(400,
                  "expected 'Content-Range: bytes FIRST-LAST/SIZE', with FIRST <= LAST < SIZE");
  if (total > kLargeValueBytes || *last >= kLargeValueBytes)
    return refuse(413, "the value is larger than the limit of 1 GiB");
  const std::uint64_t length = *last + 1 - *first;
  if (body_length(request).value_or(length) != length) return refuse(400, kWrongPartLength);
  if (*last + 1 < total && (*last + 1) % kValueChunkBytes != 0)
    return refuse(400, fmt::format("each part but the last must end at a multiple of {} bytes",
                                   kValueChunkBytes));
  return BodyRange{*first, *last + 1, total};
}

Json upload_json(Stub received, std::uint64_t total) {
  Json reply = Json::object({{"size", received.size}});
  if (!received.large() || received.size < total) return reply;
  received.id = 0;  // the put of a stub with an id would copy the value
  return reply.set("hash", to_hex(received.hash))
      .set("stub", to_base64(to_register(received).bytes));
}

Response wrong_offset(const Stub& received, std::uint64_t total) {
  const std::string text = fmt::format(
      "the upload has {} bytes; continue there with Content-Range, or choose another name",
      received.size);
  return reply_response({upload_json(received, total).set("text", text), Code::kConflict});
}

// An upload that its name identifies, so that another request can continue it at any node.
// RequestClient::upload() continues only a source that it can read again from the start.
class NamedUpload {
 public:
  NamedUpload(std::unique_ptr<MessagePort> port, const Caller& caller, const Arguments& arguments,
              std::uint64_t total)
      : talk_(std::move(port), hello(caller.swarm())),
        key_(arguments.text("key")),
        token_(hash128(arguments.text("upload")).low),
        total_(total),
        timeout_millis_(caller.options.timeout_millis) {}

  // Appends the chunk if the upload has exactly `before`, and returns what it has now.
  Result<Stub> append(const Stub& before, const std::string& chunk) {
    const RequestId id(++requests_);
    Result<Stub> received;
    Conversation::Asking asking;
    asking.request = id;
    asking.build = [&] {
      return UploadRequest{talk_.session(), id, key_, token_, before, chunk, total_};
    };
    asking.take = [&](const Message& message) {
      if (const auto* result = get_if<UploadResult>(&message); result && result->request == id)
        received = result->received;
      else if (const auto* error = get_if<ErrorReply>(&message); error && error->request == id)
        received = failed(error->code, error->text);
      else
        return Conversation::Heard::kNothing;
      return Conversation::Heard::kAnswer;
    };
    const Status asked = talk_.ask(asking, Conversation::in(timeout_millis_));
    return asked ? received : std::unexpected(asked.error());
  }
  // No upload has this hash, so nothing is appended. A new upload gets the content type, and is
  // refused if it cannot fit.
  Result<Stub> received(ContentType content) { return append({content, kValueChunkBytes}, "?"); }

 private:
  static Hello hello(const SwarmId& swarm) {
    Hello hello;
    hello.swarm = swarm;
    hello.agent = AgentId(fmt::format("{}-{}", kClientPrefix, to_hex(random_seed())));
    hello.role = Role::kClient;
    hello.incarnations = {Incarnation(random_seed())};
    return hello;
  }

  Conversation talk_;
  const Key key_;
  const std::uint64_t token_;
  const std::uint64_t total_;
  const std::int64_t timeout_millis_;
  std::uint64_t requests_ = 0;
};

OrResponse<std::string> read_chunk(Connection& connection, const Caller& caller) {
  OrResponse<std::string> chunk = connection.read_body(kValueChunkBytes);
  if (!caller.is_revoked()) return chunk;
  return std::unexpected(error_response({Code::kDenied, "the token was revoked"}));
}

// Returns the body itself, or its stub if it is large.
OrResponse<Register> store_body(Connection& connection, const Caller& caller,
                                const Arguments& arguments, ContentType content) {
  const std::optional<std::uint64_t> size = body_length(connection.request());
  if (size > limits::kValueBytes) {
    // A client that expects "100 Continue" then sends nothing in vain.
    auto port = caller.open_port();
    if (!port) return std::unexpected(error_response(port.error()));
    if (const auto fits = NamedUpload(*std::move(port), caller, arguments, *size).received(content);
        !fits)
      return std::unexpected(error_response(fits.error()));
  }
  auto port = caller.open_port();
  if (!port) return std::unexpected(error_response(port.error()));
  const std::int64_t timeout = caller.options.timeout_millis;
  const auto client = RequestClient::over(*std::move(port), caller.swarm(), timeout);
  if (!client) return std::unexpected(error_response(client.error()));
  std::optional<Response> refusal;
  const auto next = [&]() -> Result<std::string> {
    OrResponse<std::string> chunk = read_chunk(connection, caller);
    if (chunk) return *std::move(chunk);
    refusal = std::move(chunk.error());
    return failed(Code::kRejected, "the body was refused");
  };
  Result<Register> stored =
      (*client)->store_value(Key(arguments.text("key")), {content, next, nullptr, size}, timeout);
  if (!stored) return std::unexpected(refusal.value_or(error_response(stored.error())));
  return *std::move(stored);
}

}  // namespace

const Operation& value_put_operation() {
  static const Operation kPut = [] {
    Operation row{.name = "value_put", .summary = "Write the raw body as a value of up to 1 GiB"};
    for (const Parameter& parameter : find_operation("put")->parameters)
      if (parameter.name != "value" && parameter.name != "base64" && parameter.name != "stub")
        row.parameters.push_back(parameter);
    return row;
  }();
  return kPut;
}

const Operation& value_upload_operation() {
  using enum ParameterType;
  static const Operation kUpload{
      .name = "value_upload",
      .summary = "Append to the upload of a large value, from the offset in Content-Range",
      .parameters = {Parameter{"key", kKey, "", "Key that the value is for"}.required(),
                     Parameter{"upload", kString, "", "A unique name for the upload"}.required(),
                     content_parameter()}};
  return kUpload;
}

Response put_value(Connection& connection, const Caller& caller, Arguments arguments,
                   ResponseCache& cache) {
  const RequestHead& request = connection.request();
  // Ignoring one of these would write something else than the client means to.
  if (request.headers.contains("content-range"))
    return error_response(400, fmt::format("only {} takes Content-Range", kValueUploadPath));
  if (request.headers.contains("if-match") || request.headers.contains("if-none-match"))
    return error_response(400, "give the condition as ?if_version=N or ?if_absent");
  if (const OrResponse<BodyRange> whole = body_range(request); !whole) return whole.error();
  const ContentType content = body_content(request, arguments);
  const OrResponse<Register> value = store_body(connection, caller, arguments, content);
  if (!value) return value.error();
  arguments.set("type", to_text(content));
  arguments.set(stub_of(&*value) ? "stub" : "base64", to_base64(value->bytes));
  const Operation& put = *find_operation("put");
  if (!request.headers.contains("idempotency-key"))
    return call_operation(caller, put, arguments.json());
  return call_operation_once(caller, put, arguments.json(), request.header("idempotency-key"),
                             cache);
}

Response upload_value(Connection& connection, const Caller& caller, const Arguments& arguments) {
  const RequestHead& request = connection.request();
  const OrResponse<BodyRange> range = body_range(request);
  if (!range) return range.error();
  const auto& [first, end, total] = *range;
  auto port = caller.open_port();
  if (!port) return error_response(port.error());
  NamedUpload upload(*std::move(port), caller, arguments,
                     end ? total : body_length(request).value_or(0));
  Result<Stub> received = upload.received(body_content(request, arguments));
  if (!received) return error_response(received.error());
  if (request.method != "PUT") return json_response(upload_json(*received, total));
  if (received->size != first) return wrong_offset(*received, total);
  while (true) {
    const OrResponse<std::string> chunk = read_chunk(connection, caller);
    if (!chunk) return chunk.error();
    if (end && chunk->size() != std::min<std::uint64_t>(*end - received->size, kValueChunkBytes))
      return error_response(400, kWrongPartLength);
    if (chunk->empty()) return json_response(upload_json(*received, total));
    Stub expected = *received;
    expected.extend(*chunk);
    received = upload.append(*received, *chunk);
    if (!received) return error_response(received.error());
    // Another request has appended to it, or it has expired.
    if (!received->same_value(expected)) return wrong_offset(*received, total);
  }
}

}  // namespace waggle::gateway::http
