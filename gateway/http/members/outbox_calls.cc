#include "gateway/http/members/outbox_calls.h"

#include <memory>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/json/document_fields.h"
#include "client/request_client.h"
#include "protocol/calls/writes.h"
#include "protocol/messages/queries.h"
#include "protocol/messages/session.h"
#include "runtime/io/system_clock.h"

namespace waggle::gateway::http {
namespace {

constexpr auto kOutboxNumberMax = static_cast<std::int64_t>(limits::kNumberMax);

Status read_cursor_field(const DocumentFields& fields, const char* name,
                         std::optional<Cursor>& out) {
  const Json* const given = fields.find(name);
  if (given == nullptr) return {};
  if (given->text() != nullptr) out = parse_full_cursor(*given->text());
  return out ? Status() : fields.wrong(name, "a cursor EPOCH@REVISION", *given);
}

bool is_set(const DocumentFields& fields, const char* name) {
  return fields.find(name) != nullptr && *fields.find(name) == Json(true);
}

Status read_base(const Json& given, RemoteCall::Base& base) {
  if (given.object() == nullptr) return failed(Code::kRejected, "a base must be an object");
  const DocumentFields fields("base", *given.object());
  std::optional<Cursor> seen;
  const Status read =
      fields.only({"cursor", "absent", "unread", "counted", "document"}).and_then([&] {
        return read_cursor_field(fields, "cursor", seen);
      });
  base = {seen.value_or(Cursor()), is_set(fields, "absent"), is_set(fields, "unread"),
          is_set(fields, "counted")};
  if (const Json* document = fields.find("document"))
    base.document = Register{ContentType::kJson, document->canonical()};
  return read;
}

Result<RemoteCall> read_remote_call(const Json& given) {
  if (given.object() == nullptr) return failed(Code::kRejected, R"("outbox" must be an object)");
  const DocumentFields fields("outbox", *given.object());
  RemoteCall call;
  RemoteWrite& write = call.write;
  std::string id;
  std::int64_t age = -1;
  for (const Status& read :
       {fields.only({"id", "number", "confirmed", "after", "stored", "age_ms", "lost_at", "bases"}),
        fields.read_text("id", limits::kIdBytes, id),
        fields.read_whole("number", 1, kOutboxNumberMax, write.number),
        fields.read_whole("confirmed", 0, kOutboxNumberMax, write.confirmed),
        fields.read_whole("after", 0, kOutboxNumberMax, write.after),
        fields.read_whole("age_ms", 0, kOutboxNumberMax, age),
        read_cursor_field(fields, "lost_at", call.lost_at)})
    if (!read) return std::unexpected(read.error());
  write.outbox = Incarnation(parse_hex_id(id).value_or(0));
  if (!write.outbox || write.number <= std::max(write.confirmed, write.after))
    return failed(Code::kRejected,
                  R"("outbox" needs an "id" of 16 hexadecimal digits, and a "number" )"
                  R"(above "confirmed" and "after")");
  write.stored = is_set(fields, "stored");
  if (age >= 0) call.made_at = monotonic_now() + Millis{-age};
  const Json* const bases = fields.find("bases");
  write.is_author = bases != nullptr;
  if (bases == nullptr) return call;
  if (bases->array() == nullptr) return fields.wrong("bases", "a list", *bases);
  for (const Json& base : *bases->array())
    if (const Status read = read_base(base, call.bases.emplace_back()); !read)
      return std::unexpected(read.error());
  return call;
}

// A patch of a whole document needs no read by the agent, since its base names what it replaces.
bool can_send_as_patch(const Request& request) {
  const auto* const update = request.command ? get_if<UpdateCommand>(&*request.command) : nullptr;
  const Arguments& given = request.arguments;
  return update != nullptr && !update->patch.empty() && !given.has("field") &&
         !given.has("if_version") && !given.flag("if_absent") && !given.has("if_mine");
}

Result<Request> as_patch(Json call, const AgentId& agent) {
  Result<Request> request = make_request(std::move(call.set("base", 0)), agent);
  if (request) get_as<WriteCommand>(*request->command).entries.front().base.given.reset();
  return request;
}

}  // namespace

Result<Request> make_outbox_request(Json call, const AgentId& agent) {
  Result<RemoteCall> remote = read_remote_call(*call.find("outbox"));
  if (!remote) return std::unexpected(remote.error());
  call.erase("outbox");
  const Json* const name = call.find("op");
  const Operation* const row =
      name != nullptr && name->text() != nullptr ? find_operation(*name->text()) : nullptr;
  // A repetition must report the same id.
  if (row != nullptr && !row->generated_id.empty() && call.find(row->generated_id) == nullptr)
    call.set(std::string(row->generated_id),
             to_hex(hash128(fmt::format("{} {}", remote->write.outbox.value(),
                                        remote->write.number.value()))
                        .low));
  Json kept = remote->write.is_author ? call : Json();
  Result<Request> request = make_request(std::move(call), agent);
  if (!kept.is_null() && request && can_send_as_patch(*request))
    request = as_patch(std::move(kept), agent);
  if (!request) return request;
  Command* const command = request->command ? &*request->command : nullptr;
  auto shared = std::make_shared<const RemoteCall>(*std::move(remote));
  if (auto* write = get_if<WriteCommand>(command))
    write->remote = std::move(shared);
  else if (auto* update = get_if<UpdateCommand>(command))
    update->remote = std::move(shared);
  else
    return failed(Code::kRejected, R"("outbox" is only for a write that is one durable commit)");
  return request;
}

bool takes_outbox(const Operation& operation) {
  const Result<Request> example =
      make_request(operation, *parse_json(operation.example), AgentId("example"));
  return example && example->command && is_one_of<WriteCommand, UpdateCommand>(*example->command);
}

const Operation& outbox_operation() {
  using enum ParameterType;
  static const Operation kOutbox{
      .name = "outbox",
      .summary = "Get the outcomes of an outbox's writes, and the swarm's history",
      .parameters = {Parameter{"id", kString, "", "The outbox"}.required(),
                     {"stored", kFlag, "", "As in its writes"}}};
  return kOutbox;
}

Response describe_outbox(const Caller& caller, const Arguments& arguments) {
  if (!parse_hex_id(arguments.text("id")))
    return error_response(400, R"("id": expected 16 hexadecimal digits)");
  const auto client = connect_client(caller.options);
  if (!client) return error_response(client.error());
  const Result<QueryResult> found = (*client)->query(
      InspectQuery{"remote_outbox", arguments.text("id"), arguments.flag("stored") ? "stored" : ""},
      caller.options.timeout_millis);
  if (!found && found.error().code != Code::kNotFound) return error_response(found.error());
  const Welcome& swarm = (*client)->welcome();
  Lineage epochs = swarm.lineage;
  epochs.push_back({swarm.epoch, found ? found->at.revision : swarm.head, swarm.revision_base});
  Json::Array history;
  for (const auto& [epoch, last, first] : epochs)
    history.push_back(Json::object(
        {{"epoch", to_hex(epoch.value())}, {"first", first.value()}, {"last", last.value()}}));
  Json::Array resend;
  for (const auto& [after, through] : swarm.resend)
    resend.push_back(Json::object({{"after", after.value()}, {"through", through.value()}}));
  Json reply = parse_json(found ? found->document : "{}").value_or(Json());
  return json_response(reply.set("history", std::move(history)).set("resend", std::move(resend)));
}

}  // namespace waggle::gateway::http
