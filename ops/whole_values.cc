#include "ops/whole_values.h"

#include <utility>
#include <variant>

#include <fmt/format.h>

#include "consensus/own_keys.h"
#include "crdt/value_bytes.h"
#include "ops/op_fields.h"
#include "ops/record_json.h"
#include "protocol/shape.h"

namespace waggle::cli {
namespace {

Result<Value> decode_exported(const Json& record) {
  Result<std::string> bytes = text_of(record, "encoded");
  if (bytes) bytes = from_base64(*bytes);
  if (!bytes) return std::unexpected(bytes.error());
  const auto type =
      value_type_of(static_cast<std::uint8_t>(bytes->empty() ? '\0' : bytes->front()));
  if (!type) return wrong(R"("encoded" does not hold a value of a known type)");
  Result<Value> value = decode_value(*type, std::string_view(*bytes).substr(1));
  if (!value) return value;
  // An edit of the readable members must not be ignored silently.
  Json readable;
  add_value(readable, *value);
  for (const auto& [name, member] : *readable.object())
    if (const Json* given = record.find(name);
        given != nullptr && given->canonical() != member.canonical())
      return wrong(fmt::format(
          R"("{}" differs from "encoded"; to import an edited text, JSON or bytes value, remove "encoded")",
          name));
  return value;
}

Result<Value> imported_value(const Json& record) {
  if (record.find("encoded") != nullptr) return decode_exported(record);
  Result<Register> plain = register_of(record);
  if (!plain) return std::unexpected(plain.error());
  return *std::move(plain);
}

}  // namespace

Status check_opened(const Key& key, const Register& value) {
  if (value.content != ContentType::kSealed || check_register(value.content, value.bytes))
    return {};
  return failed(Code::kDenied, fmt::format("the given group keys cannot open '{}'; leave out "
                                           "--group-key to copy the value as it is stored",
                                           key.value()));
}

Entry overwrite_entry(const Key& key, const Value& value, Metadata metadata) {
  if (const auto* plain = std::get_if<Register>(&value))
    return {key, {}, PutOp{plain->content, plain->bytes}, std::move(metadata)};
  return {key, {}, ReplaceOp{type_of(value), encode_value(value)}, std::move(metadata)};
}

Result<Reply> commit_overwrite(ClientExecutor& executor, Entry entry) {
  const Json subject = Json::object({{"key", entry.key.value()}});
  const auto* put = std::get_if<PutOp>(&entry.op);
  if (put != nullptr)
    if (const Status opened = check_opened(entry.key, {put->content, put->bytes}); !opened)
      return std::unexpected(opened.error());
  Result<Reply> reply = executor.commit({entry}, subject);
  if (!reply || put == nullptr ||
      Arguments(reply->body).text("reason") != to_text(Reason::kTypeMismatch))
    return reply;
  entry.op = ReplaceOp{ValueType::kRegister, encode_value(Register{put->content, put->bytes})};
  return executor.commit({std::move(entry)}, subject);
}

Result<Json> export_json(const Change& change) {
  const Value& value = *change.record->value;
  const auto* plain = std::get_if<Register>(&value);
  if (plain != nullptr)
    if (const Status opened = check_opened(change.key, *plain); !opened)
      return std::unexpected(opened.error());
  Json out = record_json(change);
  out.erase("exists");
  if (plain != nullptr)
    if (const Result<Register> read = register_of(out); read && *read == *plain) return out;
  out.set("encoded", to_base64(static_cast<char>(type_of(value)) + encode_value(value)));
  return out;
}

Result<Entry> import_entry(const Json& record) {
  if (record.object() == nullptr)
    return wrong(fmt::format("expected an object, got {}", record.kind()));
  const Result<std::string> key = text_of(record, "key");
  if (!key) return std::unexpected(key.error());
  if (is_own_key(*key)) return wrong("claims, tasks and proposals cannot be imported");
  const Result<Value> value = imported_value(record);
  if (!value) return std::unexpected(value.error());
  Metadata metadata;
  if (const Json* given = record.find("metadata")) {
    if (given->object() == nullptr) return wrong_type("metadata", "an object", *given);
    for (const auto& [name, text] : *given->object()) {
      if (text.text() == nullptr) return wrong_type(name, "a string", text);
      metadata[name] = *text.text();
    }
  }
  Entry entry = overwrite_entry(Key(*key), *value, std::move(metadata));
  if (const Status valid = check_entry(entry); !valid) return std::unexpected(valid.error());
  return entry;
}

}  // namespace waggle::cli
