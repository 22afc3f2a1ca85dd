#include "ops/json/whole_values.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "base/base64.h"
#include "base/json/json_document.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "crdt/stub.h"
#include "crdt/value_bytes.h"
#include "ops/input/op_fields.h"
#include "ops/json/record_json.h"
#include "protocol/keys/keyspace.h"
#include "protocol/writes/shape.h"

namespace waggle::cli {
namespace {

// Leaves room for the request that carries the record to an import.
constexpr std::size_t kExportNestingMax = kJsonNestingMax - 8;

constexpr std::array<std::string_view, 8> kImportMembers = {
    "key", "type", "value", "base64", "encoded", "metadata", "absent", "sealed_for"};
// These say where a line of `state export` or `tail` came from.
constexpr std::array<std::string_view, 6> kOriginMembers = {"version", "writer", "committed_at",
                                                            "event",   "source", "cursor"};

Status check_import_members(const Json& record, const Value& value) {
  Json readable;
  for (const auto& [name, member] : record.members()) {
    if (std::ranges::count(kImportMembers, name) + std::ranges::count(kOriginMembers, name) > 0 ||
        name == "exists" || (name == "op" && member == Json("put")))
      continue;
    if (readable.is_null()) add_value(readable, value);
    if (readable.find(name) == nullptr)
      return wrong(fmt::format(
          R"(unknown field "{}"; an import takes "key", "value" or "base64", "type" and "metadata")",
          printable(name, 64)));
  }
  const Json* const exists = record.find("exists");
  if (exists == nullptr || *exists == Json(true)) return {};
  return wrong(R"("exists" must be true; an import does not delete keys)");
}

Result<Metadata> imported_metadata(const Json& record) {
  Metadata metadata;
  const Json* const given = record.find("metadata");
  if (given == nullptr) return metadata;
  if (given->object() == nullptr) return wrong_type("metadata", "an object", *given);
  for (const auto& [name, text] : given->members()) {
    if (text.text() == nullptr) return wrong_type(name, "a string", text);
    metadata[name] = *text.text();
  }
  return metadata;
}

Json sealed_for(std::string_view swarm, const Key& key) {
  return Json::object({{"swarm", swarm}, {"key", key.value()}});
}

// A ciphertext opens only under the names that it was sealed for.
Status check_sealed_for(const Json& record, std::string_view swarm, const Key& key) {
  const Json* const place = record.find("sealed_for");
  if (place == nullptr || *place == sealed_for(swarm, key)) return {};
  return wrong(fmt::format(
      "the value was sealed for {}, so it could never be opened as '{}' in swarm '{}'; give "
      "--group-key to both the export and the import",
      printable(place->dump(), 256), printable(key.value(), 128), swarm));
}

// A line without a version is a new key.
Result<Expect> exported_version(const Json& record) {
  std::uint64_t version = 0;
  if (const Json* given = record.find("version");
      given != nullptr && (!given->natural(version) || version > limits::kNumberMax))
    return wrong_type("version", "a whole number", *given);
  return ExpectVersion{Revision(version)};
}

Status add_absent_keys(const Json& absent, const Key& main, const Expect& expect,
                       std::vector<Entry>& entries) {
  if (absent.array() == nullptr) return wrong_type("absent", "a list of keys", absent);
  const std::vector<Key> parts = object_keys(main);
  for (const Json& name : *absent.array()) {
    const Key key(name.text() != nullptr ? *name.text() : std::string());
    if (parts.front() != main ||
        std::ranges::find(parts.begin() + 1, parts.end(), key) == parts.end())
      return wrong(R"("absent" may list only other keys of the same tree node)");
    entries.push_back({key, expect, DeleteOp{}, {}});
  }
  return {};
}

// Version 0.3.0 exported the fields that share a name in another order.
Json::Array by_name(const Json& fields) {
  Json::Array sorted = *fields.array();
  const auto text = [](const Json& field, const char* name) {
    return field.find(name) != nullptr ? field.find(name)->dump() : "";
  };
  std::ranges::stable_sort(sorted, {},
                           [&](const Json& one) { return text(one, "name") + text(one, "type"); });
  return sorted;
}

// Most languages read a fraction as a double, so an export comes back with fewer digits.
bool equal_as_read(std::string_view name, const Json& given, const Json& exported) {
  const auto same = [](const Json& a, const Json& b) { return equal_as_read({}, a, b); };
  if (given.is_number() && exported.is_number() && exported.number()->text.contains('.'))
    return parse_number<double>(given.number()->text) ==
           parse_number<double>(exported.number()->text);
  if (given.array() != nullptr && exported.array() != nullptr)
    return std::ranges::equal(*given.array(), *exported.array(), same) ||
           (name == "fields" && std::ranges::equal(by_name(given), by_name(exported), same));
  if (given.object() == nullptr || exported.object() == nullptr) return given == exported;
  return std::ranges::equal(*given.object(), *exported.object(), [](const auto& a, const auto& b) {
    return a.first == b.first && equal_as_read(a.first, a.second, b.second);
  });
}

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
  const Json readable = value_json(*value);
  for (const auto& [name, member] : readable.members())
    if (const Json* given = record.find(name);
        given != nullptr && !equal_as_read(name, *given, member))
      return wrong(fmt::format(
          R"("{}" differs from "encoded"; to import an edited text, JSON or bytes value, remove "encoded")",
          name));
  return value;
}

Result<Value> imported_value(const Json& record) {
  if (record.find("encoded") != nullptr) return decode_exported(record);
  if (record.find("hash") != nullptr)
    return wrong(
        "the record lacks its value; a large value needs the pieces that `waggle state export` "
        "writes, and `waggle state import`");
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
  if (const auto* plain = std::get_if<Register>(&value); plain && !is_own_key(key.value()))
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
  if (put->content == ContentType::kDetached) {
    reply->message += "; delete the key first, because a large value cannot replace a CRDT";
    return reply;
  }
  entry.op = ReplaceOp{ValueType::kRegister, encode_value(Register{put->content, put->bytes})};
  return executor.commit({std::move(entry)}, subject);
}

Result<Json> export_json(const Change& change, std::string_view swarm) {
  const Value& value = *change.record->value;
  const auto* plain = std::get_if<Register>(&value);
  if (plain != nullptr)
    if (const Status opened = check_opened(change.key, *plain); !opened)
      return std::unexpected(opened.error());
  Json out = record_json(change);
  out.erase("exists");
  const std::optional<Stub> stub = stub_of(plain);
  if (plain != nullptr && (stub ? stub->content : plain->content) == ContentType::kSealed)
    out.set("sealed_for", sealed_for(swarm, change.key));
  if (stub) return out;
  if (nesting_of(out) > kExportNestingMax) {
    const Json readable = value_json(value);
    for (const auto& [name, member] : readable.members())
      if (name != "type") out.erase(name);
  } else if (plain != nullptr) {
    if (const Result<Register> read = register_of(out); read && *read == *plain) return out;
  }
  out.set("encoded", to_base64(static_cast<char>(type_of(value)) + encode_value(value)));
  return out;
}

Status add_import_entries(const Json& record, const ImportTarget& target,
                          std::vector<Entry>& entries) {
  if (record.object() == nullptr)
    return wrong(fmt::format("expected an object, got {}", record.kind()));
  const Result<std::string> name = text_of(record, "key");
  if (!name) return std::unexpected(name.error());
  const Key key(*name);
  if (Status portable = check_portable(key, "imported"); !portable) return portable;
  if (Status opens = check_sealed_for(record, target.swarm, key); !opens) return opens;
  const Result<Expect> expect = target.if_version ? exported_version(record) : Expect();
  if (!expect) return std::unexpected(expect.error());
  const Result<Value> value = imported_value(record);
  if (!value) return std::unexpected(value.error());
  if (Status known = check_import_members(record, *value); !known) return known;
  Result<Metadata> metadata = imported_metadata(record);
  if (!metadata) return std::unexpected(metadata.error());
  entries.push_back(overwrite_entry(key, *value, *std::move(metadata)));
  entries.back().expect = *expect;
  if (Status valid = check_entry(entries.back()); !valid) return valid;
  const Json* const absent = record.find("absent");
  if (absent == nullptr) return {};
  return add_absent_keys(*absent, key, target.if_version ? ExpectVersion{} : Expect(), entries);
}

}  // namespace waggle::cli
